"""Find the policies, freezes and settings that have no effect on the source as a whole. No I/O.

`lint.policy` looks at one workload at a time. The warnings here need all of them: a field that every user of
a shared policy ignores (`lint.fields`), and names that match nothing. A pass calls `lint_source`, which
loads hardly any spec. `validate` and `doctor` call `audit_source`, which adds the slower and stricter checks.
"""

from collections.abc import Iterator, Sequence
from datetime import datetime
from difflib import get_close_matches
from functools import cache

from gitops_rollout.api.json_values import Json
from gitops_rollout.api.policy.merge import PolicyDocument, PolicySelection, select_documents
from gitops_rollout.api.policy.parsing import POLICY_ANNOTATION, RevisionRollout
from gitops_rollout.api.policy.probe_requests import find_references
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.paths import strip_indices
from gitops_rollout.api.settings.lint import SETTING_INEFFECTIVE
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.source.counterparts import COUNTERPART_ANNOTATION, NamedCounterparts
from gitops_rollout.source.lint.fields import FIELD_INEFFECTIVE, PolicyUse, lint_fields
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.workloads.registry import list_spec_schemas, workload_ref
from gitops_rollout.workloads.validation.unused_relaxations import why_unused

POLICY_UNUSED = "POLICY_UNUSED"


def lint_source(source: Source, pipeline: Pipeline | None, *, is_complete: bool = True) -> list[Problem]:
    """Return the warnings that are cheap enough for every pass.

    `pipeline` is None without settings. `is_complete` is false if other files may belong to the source.
    """
    return [*_lint(source, pipeline, is_complete=is_complete, reports_spare_policies=False)]


def audit_source(source: Source, pipeline: Pipeline | None, *, is_complete: bool = True) -> list[Problem]:
    """Return the warnings of `lint_source`, those about the settings, and those that need every spec."""
    if pipeline is None:
        return lint_source(source, None, is_complete=is_complete)
    return [
        *pipeline.origin.warnings,
        *_lint(source, pipeline, is_complete=is_complete, reports_spare_policies=True),
        *(_unused_known_fields(source, pipeline) if is_complete and _is_fully_read(source) else ()),
        *(_unused_relaxed_rules(source, pipeline) if is_complete and not source.partly_unreadable else ()),
    ]


def lint_ended_freezes(source: Source, now: datetime) -> Iterator[Problem]:
    """Warn about freezes that are over, which may be a typo in the year."""
    for freeze in source.policies.freezes:
        if freeze.end is not None and freeze.end <= now:
            message = f"it ended on {freeze.end.date()}; correct the date, or remove the Freeze"
            yield Problem(freeze.file, freeze.document, "spec.until", FIELD_INEFFECTIVE, message)


def _lint(
    source: Source, pipeline: Pipeline | None, *, is_complete: bool, reports_spare_policies: bool
) -> Iterator[Problem]:
    default = pipeline.default_policy if pipeline else None
    uses = _policy_uses(source, pipeline)
    # A workload that is refused or unreadable may be the one that uses a field of a shared policy.
    in_doubt = source.policies.rollout_policies.values() if source.partly_unreadable or source.refused else ()
    yield from lint_fields(
        (use for use in uses if use.documents),
        lambda key: bool(source.policy(key, default).problems),
        in_doubt,
    )
    yield from _counterpart_warnings(source, pipeline)
    if is_complete and _is_fully_read(source):
        yield from _unused_policies(source, uses, pipeline, reports_spare=reports_spare_policies)
        yield from _unmatched_freezes(source) if source.specs else ()
        yield from _unused_probe_requests(source)


def _is_fully_read(source: Source) -> bool:
    """Return whether there are objects, and all are known. If not, a name may match an unread one."""
    return bool(source.specs or source.passthrough) and not source.partly_unreadable and not source.refused


def _policy_uses(source: Source, pipeline: Pipeline | None) -> list[PolicyUse]:
    """Group the workloads by kind and policy documents, so that a large fleet needs few merges."""
    policies = source.policies
    if not policies.rollout_policies and not policies.revision_rollouts:
        return []
    default, observed = (pipeline.default_policy, pipeline.observes) if pipeline else (None, None)
    by_folder = any(policy.for_folder for policy in policies.rollout_policies.values())
    groups: dict[tuple[object, ...], tuple[PolicySelection, list[WorkloadKey]]] = {}
    for key in source.specs:
        file, rollout = source.specs.file(key), policies.revision_rollouts.get(key)
        annotation = source.annotations.get(key, {}).get(POLICY_ANNOTATION)
        group = (key.kind, id(rollout), annotation, by_folder and file.rpartition("/")[0])
        if group not in groups:
            groups[group] = (PolicySelection(file, rollout, annotation, default), [])
        groups[group][1].append(key)
    return [
        PolicyUse(
            keys,
            source.kinds[keys[0].kind],
            select_documents(selection, policies.rollout_policies),
            observed,
            source.specs.__getitem__,
            lambda key: source.policy(key, default).policy,
        )
        for selection, keys in groups.values()
    ]


def _unused_policies(
    source: Source, uses: Sequence[PolicyUse], pipeline: Pipeline | None, *, reports_spare: bool
) -> Iterator[Problem]:
    """Warn about RolloutPolicies that apply to no workload.

    Teams keep spare policies, so unless `reports_spare` is set, one is reported only if it is meant for a
    folder, or if some workload has no policy at all.
    """
    if any(rollout.fields is None for rollout in source.policies.revision_rollouts.values()):
        return  # its policyRef is unknown
    used = {
        document.name
        for use in uses
        for document in use.documents
        if not isinstance(document, RevisionRollout)
    }
    bare = sorted(workload_ref(key) for use in uses if not use.documents for key in use.workloads)
    consequence = f", and {first_few(bare)} has no policy" if bare else ""
    as_default = "defaultPolicy" if pipeline else "defaultPolicy (then pass --config)"
    for name, policy in sorted(source.policies.rollout_policies.items()):
        if name in used or policy.fields is None or not (reports_spare or bare or policy.for_folder):
            continue
        message = (
            "no workload is defined in or below its folder, or a nearer folder "
            "policy takes its place; a workload of an overlay counts under its base. Move the policy, "
            "or name it"
            if policy.for_folder
            else f"no workload uses {name}{consequence}. Name it"
        )
        remedy = f"in the annotation {POLICY_ANNOTATION}, in policyRef or as {as_default}, or remove it"
        yield Problem(policy.file, policy.document, "metadata.name", POLICY_UNUSED, f"{message} {remedy}")


def _unused_probe_requests(source: Source) -> Iterator[Problem]:
    policies = source.policies
    documents: list[PolicyDocument] = [
        *policies.rollout_policies.values(),
        *policies.revision_rollouts.values(),
    ]
    if not policies.probe_requests or any(document.fields is None for document in documents):
        return
    used = {name for document in documents for _, name in find_references({"spec": document.written})}
    for name, found in sorted(policies.probe_requests.items()):
        if name not in used:
            message = (
                f"its requests are never sent; add the check {{preset: probe, requests: {name}}} to a policy"
            )
            yield Problem(found.file, found.document, "metadata.name", POLICY_UNUSED, message)


def _unmatched_freezes(source: Source) -> Iterator[Problem]:
    """Warn about a Freeze's namespaces that hold no workload.

    One Freeze may list the namespaces of several environments. So if another entry matches, an entry is
    reported only if it looks like a misspelling of a namespace that stays unfrozen.
    """
    namespaces = cache(lambda: {key.namespace for key in source.specs})
    for freeze in source.policies.freezes:
        for index, entry in enumerate(freeze.namespaces):
            if entry in namespaces():
                continue
            unfrozen = sorted(namespaces().difference(freeze.namespaces))
            similar = get_close_matches(entry, unfrozen, n=1, cutoff=0.8)
            if similar or namespaces().isdisjoint(freeze.namespaces):
                message = (
                    f"no workload is in namespace {entry}, so this entry freezes nothing here; write "
                    f"{first_few(similar or unfrozen)}, or remove it"
                )
                path = f"spec.namespaces[{index}]"
                yield Problem(freeze.file, freeze.document, path, FIELD_INEFFECTIVE, message)


def _counterpart_warnings(source: Source, pipeline: Pipeline | None) -> Iterator[Problem]:
    """Warn about counterpart annotations that cannot be read, or name a pipeline that is not awaited."""
    annotated = (
        key for key, annotations in source.annotations.items() if COUNTERPART_ANNOTATION in annotations
    )
    for key in sorted(annotated):
        try:
            named = NamedCounterparts.parse(source.annotations[key][COUNTERPART_ANNOTATION], key.namespace)
        except ValueError as error:
            message = str(error)
        else:
            # A base that several environments share may carry entries for the others.
            awaited = pipeline.after if pipeline else ()
            watched = (*awaited, *(pipeline.watched if pipeline else ()))
            if not awaited or any(named.in_pipeline(name) is not None for name in watched):
                continue
            message = (
                f"`after` does not list {first_few(sorted(named.pipelines))}; write {' or '.join(awaited)}"
            )
        path = f"metadata.annotations[{COUNTERPART_ANNOTATION}]"
        yield Problem(source.specs.file(key), 0, path, FIELD_INEFFECTIVE, message)


def _unused_known_fields(source: Source, pipeline: Pipeline) -> Iterator[Problem]:
    unused = dict(enumerate(pipeline.known_fields))
    for key in source.specs:
        if not unused:
            return
        spec = source.specs[key]
        # Controls are not stored under their paths in the spec, so only the last name can be compared.
        written, controls = set(_field_paths(spec.text)), set(_field_paths(spec.controls))
        control_names = {path.rpartition(".")[2] for path in controls}
        unused = {
            index: path
            for index, path in unused.items()
            if strip_indices(path) not in written and path.rpartition(".")[2] not in control_names
        }
    for index, path in unused.items():
        message = (
            f"no workload has the field {path}; write it as the UNKNOWN_FIELD message does, or remove it"
        )
        location = f"{pipeline.origin.path}.knownFields[{index}]"
        yield Problem(pipeline.origin.file, 0, location, SETTING_INEFFECTIVE, message)


def _unused_relaxed_rules(source: Source, pipeline: Pipeline) -> Iterator[Problem]:
    for index, rule in enumerate(pipeline.relaxed_rules):
        if reason := why_unused(rule, source.warnings, list_spec_schemas(source.kinds.values())):
            location = f"{pipeline.origin.path}.relaxedRules[{index}]"
            yield Problem(pipeline.origin.file, 0, location, SETTING_INEFFECTIVE, reason)


def _field_paths(value: Json, prefix: str = "") -> Iterator[str]:
    """Yield the path of every field, without list indices."""
    if isinstance(value, list):
        for entry in value:
            yield from _field_paths(entry, prefix)
    elif isinstance(value, dict):
        for name, child in value.items():
            yield f"{prefix}{name}"
            yield from _field_paths(child, f"{prefix}{name}.")
