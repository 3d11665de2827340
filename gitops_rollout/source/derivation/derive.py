"""Derive the policy for a workload's next revision. Passes, `init`, `diff` and `validate` all come here."""

import hashlib
import json
from dataclasses import dataclass, replace

from gitops_rollout.api.policy.derivation import Derivation
from gitops_rollout.api.policy.gateway import ROUTE_GROUPS, SERVICE_ROUTE
from gitops_rollout.api.policy.merge import LAST_POLICY_STAYS, MergedPolicy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.source.derivation.canary import Canary
from gitops_rollout.source.derivation.objections import find_objections
from gitops_rollout.source.derivation.options import list_options
from gitops_rollout.source.derivation.subject import Subject
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.workloads.autoscalers.targets import API_VERSIONS
from gitops_rollout.workloads.routes.kthena.objects import MODEL_SERVER

_BASIS_FIELDS = ("strategy", "steps", "soak", "gate", "checks", "capacity", "proof", "replicasFrom", "route")
_DECIDING_KINDS = (*ROUTE_GROUPS, SERVICE_ROUTE, MODEL_SERVER, *API_VERSIONS)


@dataclass(frozen=True, slots=True)
class DerivedPolicy:
    """The chosen rollout of one workload."""

    canary: Canary
    merged: MergedPolicy
    objections: tuple[str, ...] = ()
    """The reasons why better rollouts are not possible."""
    hold: str = ""
    """The objection to this one, if there was no better."""


def derive_policy(subject: Subject, *, complete: bool = True) -> DerivedPolicy:
    """Take the first option that nothing speaks against, or else the first valid one.

    If none is valid, the result has the problems of the last, which asks for the least.
    """
    basis = describe_basis(subject)
    objections: list[str] = []
    fallback = refused = None
    for canary in list_options(subject):
        derivation = Derivation(canary.to_fields(subject), basis, complete)
        merged = subject.source.policy_with(subject.key, derivation, subject.default_policy)
        result = DerivedPolicy(canary, merged, tuple(dict.fromkeys(objections)))
        if canary.route is not None and canary.route.rivals and fallback is None:
            return _refuse(subject, result, _ask_for_route(canary.route.rivals))
        if merged.problems:
            objections.append(merged.problems[0].message)
            refused = result
            continue
        if not subject.starts_rollout:
            return result
        if objection := next(find_objections(subject, canary, merged), ""):
            objections.append(objection)
            # It will be held, and once the user has removed the cause, another option may be better.
            held = replace(merged, derivation=replace(derivation, basis=""))
            fallback = fallback or replace(result, merged=held, hold=objection)
        elif canary.lacks_room and "capacity" not in subject.written and _finishes_by_itself(subject):
            fallback = fallback or result
        else:
            return _hold_if_hidden(subject, result)
    if fallback is not None:
        return _hold_if_hidden(subject, fallback)
    assert refused is not None  # noqa: S101  # there is always an option
    return _explain_refusal(subject, refused)


def preview_policy(source: Source, key: WorkloadKey, default: str | None) -> MergedPolicy:
    """Derive a policy without a cluster.

    Commands ask several times in a row, and again later. So the last policy is kept, and of the others only
    the choice, which is much smaller.
    """
    latest: dict[tuple[WorkloadKey, str | None], MergedPolicy] = source.remember(preview_policy, dict)
    if (merged := latest.get((key, default))) is None:
        merged = _derive_preview(source, key, default)
        latest.clear()
        latest[key, default] = merged
    return merged


def _derive_preview(source: Source, key: WorkloadKey, default: str | None) -> MergedPolicy:
    if (key, default) in source.memo:
        return source.policy_with(key, source.memo[key, default], default)
    if key not in source.specs or key.kind not in source.kinds:
        return source.policy_with(key, None, default)
    merged = derive_policy(Subject(source, key, default)).merged
    if not merged.problems:
        source.memo[key, default] = merged.derivation
    return merged


def describe_basis(subject: Subject) -> str:
    """Return a digest of the written fields and the settings on which the derived ones depend."""
    source = subject.source
    written = [
        {name: document.written[name] for name in (*_BASIS_FIELDS, "gateway") if name in document.written}
        for document in source.list_documents(subject.key, subject.default_policy)
    ]
    has_autoscaler = any(autoscaler.is_written for autoscaler in subject.autoscalers)
    inputs = [[*filter(None, written)], source.defaults_to_cluster_proof, source.has_metrics, has_autoscaler]
    return hashlib.sha256(json.dumps(inputs, sort_keys=True).encode()).hexdigest()[:16]


def find_hidden(subject: Subject) -> list[str]:
    """Return the broken files that may have a route or an autoscaler of the workload."""
    source, namespace = subject.source, subject.key.namespace
    suspects = (suspect for suspect in source.suspects if suspect.may_be(_DECIDING_KINDS, namespace))
    own = (subject.key.name, *map(str, subject.earlier_fields.values()))
    return sorted(
        {
            suspect.file
            for suspect in suspects
            if not suspect.outline.names or any(a in b or b in a for a in suspect.outline.names for b in own)
        }
    )


def _finishes_by_itself(subject: Subject) -> bool:
    return any(subject.kind.count_unavailable(subject.spec).values())


def _ask_for_route(rivals: tuple[str, ...]) -> Problem:
    message = (
        f"{first_few(rivals)} lead to its pods. In its RevisionRollout, name those that follow a rollout, "
        f"such as `route: {rivals[0]}` or `route: [{', '.join(rivals[:2])}]`, or write `route: []`"
    )
    return Problem(code="POLICY_INVALID", message=message)


def _hold_if_hidden(subject: Subject, result: DerivedPolicy) -> DerivedPolicy:
    if result.canary.route is not None or "route" in subject.written or not (files := find_hidden(subject)):
        return result
    message = f"{first_few(files)} cannot be read, and may have its route; {LAST_POLICY_STAYS}"
    return _refuse(subject, result, Problem(code="POLICY_UNKNOWN", message=message))


def _refuse(subject: Subject, result: DerivedPolicy, problem: Problem) -> DerivedPolicy:
    rollout = subject.source.policies.revision_rollouts.get(subject.key)
    located = problem.within(subject.spec.file, subject.spec.document)
    if rollout is not None:
        located = problem.within(rollout.file, rollout.document)
    return replace(result, merged=replace(result.merged, problems=(located,), warnings=()))


def _explain_refusal(subject: Subject, refused: DerivedPolicy) -> DerivedPolicy:
    """If no strategy is written and steps cannot be kept, the cause is the one that rules out Parallel."""
    first, *others = refused.merged.problems
    if first.code != "STEPS_NOT_KEPT" or "strategy" in subject.written or not refused.objections:
        return refused
    message = f"the steps need strategy Parallel, but {refused.objections[-1]}. Or write steps: [100%]"
    problems = (replace(first, message=message), *others)
    return replace(refused, merged=replace(refused.merged, problems=problems))
