"""Warn about a model server whose pods are Ready, and so get requests, while it still loads its model.

Only a ModelServing can have one: Dynamo's operator gives frontends and workers a readiness probe by default.
"""

from collections.abc import Iterator

from gitops_rollout.api.json_values import Json, at, sequence
from gitops_rollout.api.metrics.engines import Engine, infer_engine
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import Spec
from gitops_rollout.workloads.accelerators import uses_accelerator
from gitops_rollout.workloads.modelserving import schema as modelserving
from gitops_rollout.workloads.modelserving.manifest import ServingManifest
from gitops_rollout.workloads.modelserving.revision.canonical_form import role_name
from gitops_rollout.workloads.registry import kind_named, workload_ref


def warn_of_missing_probe(spec: Spec) -> Iterator[Problem]:
    """Warn if a role runs a model server without a probe."""
    if advice := describe_missing_probe(spec):
        message = f"{workload_ref(spec.key)}: {advice}"
        yield Problem(file=spec.file, document=spec.document, code="NO_READINESS_PROBE", message=message)


def describe_missing_probe(spec: Spec) -> str:
    """Name the roles that lack a probe, and the edit; empty if there are none."""
    roles = ServingManifest(spec.text).roles() if spec.key.kind == modelserving.KIND else ()
    kind = kind_named(spec.key.kind)
    templates = {role_name(role): role.get("entryTemplate") for _, role in roles}
    templates |= kind.pod_templates(spec.text) if kind is not None else {}
    names = [name for name, template in templates.items() if _lacks_probe(template)]
    if not names:
        return ""
    path = "/" if infer_engine(spec.text) is Engine.OLLAMA else "/health"
    return (
        f"pods of {' and '.join(names)} have no readiness probe, so they get requests while the model loads. "
        f"With your next change, add `readinessProbe: {{httpGet: {{path: {path}, port: PORT}}}}` "
        "to the engine"
    )


def list_engine_containers(template: Json) -> list[Json]:
    """Prefer the containers with GPUs: a sidecar may name the engine too, but does not load the model."""
    containers = sequence(at(template, "spec", "containers"))
    return list(filter(uses_accelerator, containers)) or list(filter(infer_engine, containers))


def _lacks_probe(template: Json) -> bool:
    """Look only at the entry pod, which has the HTTP server. A startup probe delays readiness too."""
    servers = list_engine_containers(template)
    return bool(servers) and not any(
        at(container, probe) for container in servers for probe in ("readinessProbe", "startupProbe")
    )
