"""Validate a Deployment as the API server would, and the policy that rolls it out."""

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from difflib import get_close_matches

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text, with_at
from gitops_rollout.api.policy.policy import Policy, Proof, ReplicasFrom
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.canonical import canonicalize
from gitops_rollout.api.semantics.go_types import TypeRef
from gitops_rollout.api.semantics.paths import strip_indices
from gitops_rollout.api.workload import Spec
from gitops_rollout.workloads.autoscalers.counts import NEEDS_CLUSTER
from gitops_rollout.workloads.deployment import manifest
from gitops_rollout.workloads.observation.pod_labels import PodLabels
from gitops_rollout.workloads.protocol import CheckResult
from gitops_rollout.workloads.validation import pod_creation, pod_templates
from gitops_rollout.workloads.validation.names import LABEL_LENGTH, check_object_identity, workload_stem
from gitops_rollout.workloads.validation.pod_templates import CONTAINER_FIELDS, PodTemplate
from gitops_rollout.workloads.validation.policy_rules import check_unused_settings
from gitops_rollout.workloads.validation.upstream import UpstreamRules, webhook_problem
from gitops_rollout.workloads.validation.validator import Validator
from gitops_rollout.workloads.values import is_negative, problem, read_count, without


@dataclass(frozen=True, slots=True)
class _Document:
    value: Object
    known_fields: tuple[str, ...]

    @property
    def name(self) -> str:
        return text(at(self.value, "metadata", "name"))

    @property
    def template(self) -> PodTemplate:
        return PodTemplate("spec.template", manifest.template_of(self.value), in_use=True)


def check_deployment(
    value: Object, default_namespace: str, known_fields: tuple[str, ...], upstream: UpstreamRules
) -> CheckResult:
    validator: Validator[_Document] = Validator(
        kind=manifest.KIND,
        noun="a Deployment",
        api_versions=(manifest.API_VERSION,),
        error_rules=(
            _check_identity,
            _check_selector,
            _check_controls,
            _check_update_limits,
            _check_pods,
            _check_spelling,
        ),
        warning_rules=(_warn_of_pods,),
        source_text=manifest.source_text,
        controls_of=manifest.controls_of,
        schema_rule=lambda _: iter(()),
        known_fields=known_fields,
        upstream=upstream,
    )
    value, ignored = _without_ignored_policies(value)
    typed = canonicalize(without(value, ("status",)), manifest.OBJECT, manifest.type_table())
    checked = validator.check(_Document(value, known_fields), value, typed, default_namespace)
    warnings = (*checked.warnings, *ignored)
    spec = checked.spec and replace(checked.spec, warnings=warnings)
    return replace(checked, spec=spec, warnings=warnings)


def _without_ignored_policies(value: Object) -> tuple[Object, list[Problem]]:
    """Drop an init container's unknown `restartPolicy`. Kubernetes 1.34 does so too, so such objects run."""
    warnings = []
    for index, container in enumerate(sequence(at(manifest.template_of(value), "spec", "initContainers"))):
        if text(at(container, "restartPolicy")) not in ("", "Always", "OnFailure", "Never"):
            path = ("spec", "template", "spec", "initContainers", index)
            value = with_at(value, path, without(mapping(container), ("restartPolicy",)))
            message = "this is no restart policy, so it is left out; remove it, or write Always for a sidecar"
            warnings.append(
                problem(f"spec.template.spec.initContainers[{index}].restartPolicy", "NO_EFFECT", message)
            )
    return value, warnings


def _check_identity(document: _Document) -> Iterator[Problem]:
    # The name becomes a label's value and the start of a Service's name.
    yield from check_object_identity(document.value, "a Deployment", document.name.replace(".", "-"))
    if len(document.name) > LABEL_LENGTH:
        yield problem(
            "metadata.name", "NAME_TOO_LONG", f"a workload's name has at most {LABEL_LENGTH} characters"
        )


def _check_selector(document: _Document) -> Iterator[Problem]:
    selector = mapping(at(document.value, "spec", "selector"))
    labels = mapping(at(document.template.value, "metadata", "labels"))
    if not selector.get("matchLabels") and not selector.get("matchExpressions"):
        yield problem("spec.selector", "REQUIRED", "write the labels of its pods under matchLabels")
    elif not PodLabels(labels).may_match(selector):
        message = "it does not match spec.template.metadata.labels; write the same labels in both"
        yield problem("spec.selector", "SELECTOR_MISMATCH", message)


def _check_controls(document: _Document) -> Iterator[Problem]:
    spec = mapping(document.value.get("spec"))
    for name in manifest.CONTROLS:
        if is_negative(spec.get(name)):
            yield problem(f"spec.{name}", "RANGE", "write a number that is not negative")
    strategy = mapping(spec.get("strategy"))
    if strategy.get("type") not in (None, "", "RollingUpdate", "Recreate"):
        yield problem("spec.strategy.type", "ENUM", "write RollingUpdate or Recreate")
    if strategy.get("type") == "Recreate" and strategy.get("rollingUpdate") is not None:
        yield problem("spec.strategy.rollingUpdate", "STRATEGY", "Recreate does not allow it; remove it")


def _check_update_limits(document: _Document) -> Iterator[Problem]:
    spec = mapping(document.value.get("spec"))
    deadline = read_count(spec.get("progressDeadlineSeconds"), 600)
    if deadline <= read_count(spec.get("minReadySeconds"), 0):
        message = f"it is {deadline}, but must be greater than minReadySeconds; raise it"
        yield problem("spec.progressDeadlineSeconds", "RANGE", message)
    path = "spec.strategy.rollingUpdate"
    limits = {name: at(spec, "strategy", "rollingUpdate", name) for name in ("maxSurge", "maxUnavailable")}
    for name, limit in limits.items():
        if is_negative(limit) or (isinstance(limit, str) and not re.fullmatch("[0-9]{1,9}%", limit)):
            yield problem(f"{path}.{name}", "FORMAT", "write a count without quotes, or a percentage")
        elif name == "maxUnavailable" and isinstance(limit, str) and int(limit[:-1]) > 100:
            yield problem(f"{path}.{name}", "RANGE", "write at most 100%")
    if all(limit in (0, "0%") for limit in limits.values()):
        yield problem(path, "RANGE", "maxSurge and maxUnavailable cannot both be 0; raise one")


def _check_spelling(document: _Document) -> Iterator[Problem]:
    """Refuse an unknown field that is one slip from a known one, or directly in `spec`.

    Any other may be from a newer Kubernetes, which adds fields to pods in most releases.
    """
    for path, known in _find_misspelt(document.value.get("spec"), manifest.SPEC, "spec"):
        if strip_indices(path) not in document.known_fields:
            remedy = f"write {known}" if known else "remove it, or list it in the setting knownFields"
            yield webhook_problem(path, "UNKNOWN_FIELD", f"unknown field; {remedy}")


def _find_misspelt(value: Json, type_: TypeRef, path: str) -> Iterator[tuple[str, str]]:
    if isinstance(type_, str):
        return
    shape, element = type_
    if shape == "*":
        yield from _find_misspelt(value, element, path)
    for index, member in enumerate(sequence(value) if shape == "[]" else ()):
        yield from _find_misspelt(member, element, f"{path}[{index}]")
    for name, member in mapping(value).items() if shape == "struct" else ():
        fields = manifest.type_table()[str(element)]
        if name in fields:
            yield from _find_misspelt(member, fields[name], f"{path}.{name}")
        elif member is not None and (intended := _find_intended(name, fields)):
            yield f"{path}.{name}", intended
        elif member is not None and path == "spec" and name != "podReplacementPolicy":
            yield f"{path}.{name}", ""


def _find_intended(name: str, fields: Iterable[str]) -> str:
    similar = {known.lower(): known for known in fields if _is_one_slip(name.lower(), known.lower())}
    # In a name as short as `nfs`, one letter makes another word.
    return next((similar[match] for match in get_close_matches(name.lower(), similar, 1, 0.8)), "")


def _is_one_slip(written: str, known: str) -> bool:
    """Return whether at most one letter is added, dropped, replaced, or swapped with the next."""
    while written and written[:1] == known[:1]:
        written = written[1:]
        known = known[1:]
    swapped = written[1::-1] + written[2:]
    return known in (written[1:], swapped) or known[1:] in (written, written[1:])


def _check_pods(document: _Document) -> Iterator[Problem]:
    template = document.template
    containers = tuple(template.containers("initContainers", "containers"))
    yield from pod_templates.check_containers([template])
    yield from pod_templates.check_volumes([template])
    yield from pod_templates.check_image_names(containers)
    yield from pod_templates.check_ports(containers)
    labels = at(template.value, "metadata", "labels")
    yield from pod_templates.check_pod_labels(f"{template.path}.metadata.labels", labels)
    yield from pod_creation.check_images_present(containers)
    pod = pod_creation.PodToCreate(f"{template.path}.spec", template.spec, containers)
    yield from pod_creation.check_pod_creation(pod)
    if template.spec.get("restartPolicy") in ("OnFailure", "Never"):
        yield problem(f"{pod.path}.restartPolicy", "ENUM", "a Deployment allows only Always; remove it")


def _warn_of_pods(document: _Document) -> Iterator[Problem]:
    yield from pod_templates.warn_duplicate_env(document.template.containers(*CONTAINER_FIELDS))
    yield from pod_templates.warn_service_account_conflict([document.template])


def check_policy(spec: Spec, policy: Policy) -> Iterator[Problem]:
    """Yield the settings that a Deployment cannot follow."""
    name = spec.key.name
    gang = read_count(at(spec.text, "spec", *manifest.GANG_MINIMUM), 1)
    if policy.strategy not in (Strategy.PARALLEL, Strategy.RECREATE):
        message = "a Deployment supports the strategies Parallel and Recreate; write one of them"
        yield problem("strategy", "POLICY_INVALID", message)
    elif policy.strategy is Strategy.PARALLEL and gang > 1:
        message = (
            f"Kubernetes refuses a step with fewer replicas than the gang's minCount, {gang}. Remove "
            "minCount, which then follows the replicas, or write strategy: Recreate"
        )
        yield problem("strategy", "POLICY_INVALID", message)
    if workload_stem(name) is not None:
        yield problem(
            "workload", "POLICY_INVALID", f"only a rollout may choose a name like {name}; rename it"
        )
    if policy.replicas_from is ReplicasFrom.CLUSTER and policy.proof is not Proof.CLUSTER:
        yield problem("replicasFrom", "POLICY_INVALID", NEEDS_CLUSTER)
    yield from check_unused_settings(policy, is_parallel=True)
