"""Collect the warnings about a workload's policy, and locate each in the document that sets the field.

A policy is merged from several documents, so a warning about it has to be traced back to the one to edit.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.merge import MergedPolicy, PolicyDocument
from gitops_rollout.api.policy.parsing import RevisionRollout, RolloutPolicy
from gitops_rollout.api.policy.policy import Policy, ReplicasFrom
from gitops_rollout.api.policy.skipped_steps import describe_losses
from gitops_rollout.api.problems import Problem
from gitops_rollout.planner.phases.notes import (
    NO_AFFINITY_MESSAGE,
    STEPS_COLLAPSE_MESSAGE,
    unsupported_affinity_fields,
)
from gitops_rollout.planner.phases.source_spec import image_updates
from gitops_rollout.source.lint.capacity import capacity_warnings
from gitops_rollout.source.lint.checks import LintContext, check_warnings, document_warnings
from gitops_rollout.source.lint.steps import StepForecast, step_warnings, why_one_step
from gitops_rollout.source.lint.timeouts import warn_of_dropped_timeouts
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import workload_ref


def unsupported_policy_warnings(policy: Policy, kind: Kind, controls: Object) -> Iterator[Problem]:
    """Warn about settings that the running controller cannot honour under the strategy of `kind`."""
    *skipped, last = policy.steps
    if skipped and (why := why_one_step(kind, controls)):
        message = (
            STEPS_COLLAPSE_MESSAGE.format(why)
            if kind.splits
            else f"its steps become one gate, `{last.name}`: {why}"
        )
        yield Problem(path="steps", code="STEPS_NOT_KEPT", message=message + describe_losses(skipped, last))
    for path in unsupported_affinity_fields(policy, kind):
        yield Problem(path=path, code="AFFINITY_NOT_KEPT", message=NO_AFFINITY_MESSAGE)
    if policy.replicas_from is ReplicasFrom.CLUSTER and (risk := kind.guarantees(controls).autoscaling_risk):
        yield Problem(path="replicasFrom", code="AUTOSCALER_LIMITS", message=risk)


def find_field_origins(
    merged_policy: MergedPolicy,
    revision_rollout: RevisionRollout | None,
    rollout_policies: Mapping[str, RolloutPolicy],
) -> dict[str, PolicyDocument]:
    """Map each explicitly set field of a merged policy to the document that it comes from."""
    documents_by_field: dict[str, PolicyDocument] = {}
    for origin in merged_policy.origins:
        # An origin reads `RolloutPolicy standard (policyRef)`, `RevisionRollout chat` or `built-in`.
        match origin.origin.split():
            case ["RolloutPolicy", name, *_]:
                documents_by_field[origin.field] = rollout_policies[name]
            case ["RevisionRollout", *_] if revision_rollout is not None:
                documents_by_field[origin.field] = revision_rollout
    return documents_by_field


def field_of(warning: Problem) -> str:
    """Return the top-level policy field that a warning is about."""
    return re.split(r"[.\[]", warning.path.removeprefix("spec."))[0]


def lint_document(document: PolicyDocument) -> Iterator[Problem]:
    """Yield the warnings about a document that hold for any workload."""
    for warning in document_warnings(document.fields) if document.fields is not None else ():
        yield warning.within(document.file, document.document).under("spec")


def lint_workload(
    forecast: StepForecast,
    documents_by_field: Mapping[str, PolicyDocument],
    *,
    has_metrics: bool | None,
    observes: bool = True,
    documents: Sequence[PolicyDocument] = (),
) -> Iterator[Problem]:
    """Yield all warnings about a workload's policy; `has_metrics` is None where no settings are known.

    `documents` are those that the policy is merged from, by precedence.
    """
    spec = forecast.spec
    fields = documents_by_field["steps"].fields if "steps" in documents_by_field else None
    steps = fields.steps if fields is not None else ()
    context = LintContext(
        proof_known=has_metrics is not None or "proof" in documents_by_field,
        has_metrics=has_metrics,
        steps_with_own_checks=frozenset(step.name for step in steps if step.is_written("checks")),
        lacks_cluster=has_metrics is not None and not observes,
    )
    for warning in (
        *unsupported_policy_warnings(forecast.policy, forecast.kind, spec.controls),
        *image_updates.warn_of_policy(forecast.kind, forecast.policy, spec),
        *step_warnings(forecast),
        *capacity_warnings(forecast),
        *check_warnings(forecast, context),
        *warn_of_dropped_timeouts(documents),
    ):
        named = replace(warning, message=f"{workload_ref(spec.key)}: {warning.message}")
        document = documents_by_field.get(field_of(warning))
        # No document sets the field, so it has its default: point at the workload's spec.
        if document is None and field_of(warning) in ("steps", "checks", "capacity"):
            continue  # they are derived, so nobody has asked for what they cannot do
        if document is None:
            yield replace(named, file=spec.file, document=spec.document, path="")
        else:
            yield named.within(document.file, document.document).under("spec")
    # Add each document's own warnings, but only for the fields that this workload takes from it.
    for field in ("checks", "steps"):
        warnings = lint_document(documents_by_field[field]) if field in documents_by_field else ()
        yield from (warning for warning in warnings if warning.path.startswith(f"spec.{field}"))
