"""Warn about pods that would cut their requests when a step stops them.

A step stops some pods of a revision that still gets traffic, so no drain can protect them. A ModelServer, an
InferencePool and a Service cannot leave out single pods, but all stop sending to a pod once it is deleted.
From then on, only the pod itself can keep its requests alive.
"""

import re
from collections.abc import Iterator

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import Spec
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.source.lint.steps import StepForecast
from gitops_rollout.workloads.changes.model_weights import list_programs
from gitops_rollout.workloads.dynamograph.manifest import GraphManifest
from gitops_rollout.workloads.modelserving import schema as modelserving
from gitops_rollout.workloads.modelserving.manifest import ServingManifest
from gitops_rollout.workloads.modelserving.revision.canonical_form import role_name, worker_count
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import list_exporters, workload_ref
from gitops_rollout.workloads.values import read_count

_KUBERNETES_GRACE, _DYNAMO_GRACE = 30, 60
"""The default `terminationGracePeriodSeconds`."""
_MIGRATION = re.compile("DYN_MIGRATION_LIMIT|--migration-limit")
_EDIT = (
    "add `lifecycle: {preStop: {sleep: {seconds: 60}}}` to the serving container and "
    "`terminationGracePeriodSeconds: 90` to the pod, or as long as your longest answer takes"
)
_VLLM_EDIT = (
    ". If your vLLM has `--shutdown-timeout=60`, use that with a sleep of 10 seconds, which frees the GPUs "
    "after the last answer"
)
_SHORT_SLEEP = 15
"""A sleep of up to this many seconds is taken to wait for the gateway, not for an answer."""
_SLEEP_COMMAND = re.compile(r"((/bin/)?(ba)?sh -c )?(/usr)?(/bin/)?sleep (?P<seconds>\d{1,9})")


def warn_of_abrupt_stop(kind: Kind, policy: Policy, spec: Spec) -> Iterator[Problem]:
    """Warn if a routed rollout stops serving pods that do not wait for their requests."""
    if advice := describe_abrupt_stop(kind, policy, spec):
        message = f"{workload_ref(spec.key)}: {advice}"
        yield Problem(file=spec.file, document=spec.document, code="STOPS_ABRUPTLY", message=message)


def describe_abrupt_stop(kind: Kind, policy: Policy, spec: Spec) -> str:
    """Name the components that would cut requests, and the edit; empty if there are none."""
    if policy.gateway is None or not _stops_serving_pods(
        StepForecast(policy, kind.under(policy.strategy), spec)
    ):
        return ""
    abrupt = {
        name: template
        for name, template, grace in _serving_templates(kind, spec)
        if not _waits(template, grace)
    }
    if not abrupt:
        return ""
    has_vllm = any(_list_shutdown_timeouts(template) for template in abrupt.values())
    return (
        f"steps stop pods of {' and '.join(abrupt)} while they serve, which cuts their requests. "
        f"With your next change, {_EDIT}{_VLLM_EDIT if has_vllm else ''}"
    )


def describe_missing_migration(kind: Kind, policy: Policy, spec: Spec) -> str:
    """Name the frontends that would not retry a request to a stopping worker; empty if there are none."""
    if kind.kind == modelserving.KIND or policy.gateway is None:
        return ""
    graph = GraphManifest(spec.text)
    names = [
        component.name
        for component in graph.components()
        if component.type == "frontend"
        and not _MIGRATION.search(str([component.as_written, graph.spec.get(graph.env_field)]))
    ]
    if not names or not _stops_serving_pods(StepForecast(policy, kind.under(policy.strategy), spec)):
        return ""
    return (
        "steps stop workers while they serve, and a request that reaches one fails with 503. "
        f"With your next change, set `DYN_MIGRATION_LIMIT=3` on {' and '.join(names)}"
    )


def _stops_serving_pods(forecast: StepForecast) -> bool:
    """Return whether stable loses replicas before it has lost all of its traffic."""
    shares_object = not strategy_traits(forecast.kind).object_per_revision
    if shares_object or forecast.policy.capacity.max_surge is not None:
        return True
    if forecast.policy.capacity.keep_stable:
        return False
    largest = max(forecast.counts.values(), default=100)
    weights = (weight or 0 for weight in forecast.weight_by_taken_step.values())
    return any(weight < 100 <= largest * weight for weight in weights)


def _serving_templates(kind: Kind, spec: Spec) -> Iterator[tuple[str, Object, int]]:
    """Yield each component that holds requests, with a pod template and its default grace period."""
    if kind.kind == modelserving.KIND:
        exporters = dict(list_exporters(kind, spec.text, spec.key.name))
        for _, role in ServingManifest(spec.text).roles():
            if exporters[role_name(role)].serves_requests:
                for field in modelserving.TEMPLATE_FIELDS[: 2 if worker_count(role) else 1]:
                    yield role_name(role), mapping(role.get(field)), _KUBERNETES_GRACE
        return
    for name, template in kind.pod_templates(spec.text).items():
        yield name, template, _KUBERNETES_GRACE
    # Dynamo's workers finish their requests by themselves. A frontend waits for only 5 seconds.
    for component in GraphManifest(spec.text).components():
        if component.type == "frontend":
            yield component.name, component.template, _DYNAMO_GRACE


def _waits(template: Object, default_grace: int) -> bool:
    """Return whether a pod has a preStop hook, and the time to finish its requests during or after it."""
    grace = read_count(at(template, "spec", "terminationGracePeriodSeconds"), default_grace)
    timeout = max(_list_shutdown_timeouts(template), default=None)
    for container in sequence(at(template, "spec", "containers")):
        if not (hook := at(container, "lifecycle", "preStop")):
            continue
        sleep = _read_sleep(hook)
        is_too_short = timeout == 0 and sleep is not None and sleep <= _SHORT_SLEEP
        if not is_too_short and grace >= (sleep or 1) + (timeout or 0):
            return True
    return False


def _read_sleep(hook: Json) -> int | None:
    """Return the seconds of a hook that only sleeps."""
    if found := _SLEEP_COMMAND.fullmatch(" ".join(map(text, sequence(at(hook, "exec", "command"))))):
        return int(found["seconds"])
    return read_count(at(hook, "sleep", "seconds"), 0) or None


def _list_shutdown_timeouts(template: Object) -> list[int]:
    """Return the seconds for which each vLLM server finishes its requests after SIGTERM; by default none."""
    timeouts = []
    for program in list_programs(at(template, "spec", "containers")):
        seconds, *_ = (*program.values("--shutdown-timeout"), "0")
        if program.engine is Engine.VLLM and program.shows_all_flags and re.fullmatch(r"\d{1,9}", seconds):
            timeouts.append(int(seconds))
    return timeouts
