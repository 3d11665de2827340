"""Check the forge: the service's permissions, and the rules of the output and source branches.

A rule that is missing or misplaced is a warning (the answer "unknown"), which leaves the exit code of
`doctor` alone. So is a rule that cannot be read.
"""

from collections.abc import Iterator
from contextlib import closing
from fnmatch import fnmatchcase

from gitops_rollout.api.errors import RolloutError
from gitops_rollout.api.policy.policy import GateMode
from gitops_rollout.api.pull_request import BranchRules
from gitops_rollout.api.settings.integrations import ForgeKind, ForgeSettings
from gitops_rollout.api.settings.source_forge import source_forge
from gitops_rollout.forge.code_owners import describe_unasked_owners, find_code_owners
from gitops_rollout.forge.pull_requests.gate_status import GATE_STATUS_NAME
from gitops_rollout.infra.ports import Forge
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.reconcile.report.pass_report import Report
from gitops_rollout.service.pipeline.connections import connect_forge
from gitops_rollout.service.pipeline.runner import PipelineRunner

_GUIDE = "(docs/guides/forges.md)"


def check_forge_permissions(runner: PipelineRunner, settings: ForgeSettings) -> Finding:
    """Name each permission that the service's account lacks. It fails only if gates need one of them."""
    try:
        with closing(
            connect_forge(settings, runner.pipeline.output.branch, runner.settings.timeout)
        ) as forge:
            missing = forge.missing_permissions(settings.labels, settings.reviewers)
    except RolloutError as error:
        return Finding(Answer.UNKNOWN, f"they cannot be read: {error}")
    if missing is None:
        return _warning("the forge does not reveal this token's permissions: compare them with the guide")
    if not missing:
        return Finding(Answer.YES)
    answer = Answer.NO if any(permission.essential for permission in missing) else Answer.UNKNOWN
    names = "; ".join(f"{permission.name}, {permission.purpose}" for permission in missing)
    return Finding(answer, f"missing: {names} {_GUIDE}")


def check_branch_rules(
    runner: PipelineRunner, settings: ForgeSettings, report: Report | None
) -> Iterator[tuple[str, Finding]]:
    """Yield the findings about a reachable forge. `report` is a preview of the next pass, if there is one."""
    pipeline, timeout, source_rules = runner.pipeline, runner.settings.timeout, None
    if (source_settings := source_forge(pipeline)) is not None:
        try:
            with closing(connect_forge(source_settings, pipeline.source.branch, timeout)) as forge:
                source_rules = forge.branch_rules()
                source_finding = _check_source_rules(runner, forge, source_rules)
        except RolloutError as error:
            source_finding = _unreadable(pipeline.source.branch, error)
        yield "source branch", source_finding
    yield from _check_code_owners(runner, report) if report and report.source_commit else ()
    try:
        with closing(connect_forge(settings, pipeline.output.branch, timeout)) as forge:
            rules = forge.branch_rules()
    except RolloutError as error:
        yield "output branch", _unreadable(pipeline.output.branch, error)
        return
    states = [workload.state for workload in report.workloads if workload.state] if report else []
    modes = frozenset(step.gate for state in states for step in state.accepted.parsed_policy.steps)
    yield "output branch", check_output_rules(pipeline.output.branch, rules, settings, modes, source_rules)
    yield from _check_merge_rules(pipeline.output.branch, rules, settings.kind)


def _check_code_owners(runner: PipelineRunner, report: Report) -> Iterator[tuple[str, Finding]]:
    if report.output_commit and find_code_owners(runner.output, report.output_commit):
        return
    if warning := describe_unasked_owners(runner.source, report.source_commit, runner.pipeline.forge):
        yield "code owners", Finding(Answer.UNKNOWN, warning)


def _check_merge_rules(branch: str, rules: BranchRules, kind: ForgeKind) -> Iterator[tuple[str, Finding]]:
    """Name the rules that the output branch inherits without the CI files that would meet them."""
    statuses = (name for name in rules.required_statuses if not fnmatchcase(GATE_STATUS_NAME, name))
    if foreign := sorted({*statuses, *rules.other_checks}):
        message = (
            f"{branch} requires {', '.join(foreign)}. The source's CI files are not on that branch: unless "
            "these checks run on gates all the same, exempt it, or no gate can be merged"
        )
        yield "required checks", _warning(message)
    if rules.has_queue and kind is ForgeKind.GITLAB:
        message = (
            f"the project uses merge trains, which drop a gate because {branch} has no pipeline: move the "
            "output to a project without them"
        )
        yield "merge train", _warning(message)
    elif rules.has_queue:
        yield "merge queue", Finding(Answer.YES, "gates join it; keep its timeout above interval")


def check_output_rules(
    branch: str,
    rules: BranchRules,
    settings: ForgeSettings,
    gate_modes: frozenset[GateMode],
    source_rules: BranchRules | None,
) -> Finding:
    """Check that nothing reaches the output branch without a review, except from the service."""
    all_automatic = gate_modes == {GateMode.AUTOMATIC}
    if not rules.protected or rules.writers_may_push:
        cause = (
            f"the rule of {branch} allows direct pushes" if rules.protected else f"no rule protects {branch}"
        )
        skipped = "the checks of the automatic steps" if all_automatic else "the gates"
        skipped += " and independentApproval" if settings.independent_approval else ""
        return _warning(f"{cause}, so any writer can push past {skipped} without a review: protect it")
    if settings.independent_approval:
        if rules.requires_status(GATE_STATUS_NAME) or rules.requires_pipeline:
            return Finding(Answer.YES, f"{branch} requires the status that independentApproval sets")
        remedy = "enable 'Pipelines must succeed'" if settings.kind is ForgeKind.GITLAB else "require it"
        return _warning(
            f"{branch} does not require the status {GATE_STATUS_NAME}, so an author can merge their own "
            f"rollout despite independentApproval: {remedy}"
        )
    return _check_required_review(branch, rules, gate_modes, source_rules)


def _check_required_review(
    branch: str, rules: BranchRules, gate_modes: frozenset[GateMode], source_rules: BranchRules | None
) -> Finding:
    if rules.requires_review is None:
        return _warning(f"a rule protects {branch}, but its required approvals cannot be read: check them")
    if rules.requires_review:
        note = "; automatic gates wait for it too" if GateMode.AUTOMATIC in gate_modes else ""
        return Finding(Answer.YES, f"{branch} requires a review{note}")
    if gate_modes != {GateMode.AUTOMATIC}:
        return _warning(
            f"{branch} requires no approval, so any writer can merge a gate without a review: require one, "
            "or set forge.independentApproval"
        )
    if source_rules is not None and source_rules.requires_review:
        return Finding(Answer.YES, "every step is automatic, and changes are reviewed on the source branch")
    return _warning(
        f"{branch} requires no approval. That suits its automatic steps, if the source branch requires a "
        "review: check that it does"
    )


def _check_source_rules(runner: PipelineRunner, forge: Forge, rules: BranchRules) -> Finding:
    """Check that the source branch does not wait for the status that only gates get."""
    branch = runner.pipeline.source.branch
    if GATE_STATUS_NAME in rules.required_statuses:
        return _warning(
            f"{branch} requires the status {GATE_STATUS_NAME}, which only gates get, so no other pull "
            "request can be merged: require it only on a separate output branch"
        )
    if rules.requires_pipeline and not _runs_pipelines(runner, forge):
        return _warning(
            f"'Pipelines must succeed' applies to {branch}, which never gets the status {GATE_STATUS_NAME} "
            "and seems to have no CI, so no merge request can be merged: add a pipeline, or move the output "
            "to another project"
        )
    return Finding(Answer.YES, f"{branch} does not require the status {GATE_STATUS_NAME}")


def _runs_pipelines(runner: PipelineRunner, forge: Forge) -> bool:
    """Check whether the source branch has a GitLab CI file, or a status from another CI."""
    refs = runner.source.refs(f"refs/heads/{runner.pipeline.source.branch}")
    runner.source.fetch(refs)
    return any(runner.source.tree(head, ".gitlab-ci.yml") or forge.statuses(head) for head in refs.values())


def _unreadable(branch: str, error: RolloutError) -> Finding:
    return Finding(Answer.UNKNOWN, f"the rules of {branch} cannot be read: {error}")


def _warning(message: str) -> Finding:
    return Finding(Answer.UNKNOWN, f"{message} {_GUIDE}")
