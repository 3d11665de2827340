"""Rehearse the pushes of a gate: a new commit, its replacement, and the deletion of its branch.

The commits have neither parents nor files, so they need no output branch, start no CI, and look like no gate.
"""

import time
from contextlib import closing, suppress

from gitops_rollout.api.settings.settings import ForgeKind
from gitops_rollout.errors import BranchProtected, PushRejected, RolloutError
from gitops_rollout.gates.blocking_branch import describe_blocking_branch
from gitops_rollout.git.rehearsal_ref import REHEARSAL_REF
from gitops_rollout.pipeline.connections import connect_forge
from gitops_rollout.pipeline.runner import PipelineRunner
from gitops_rollout.ports import NewCommit, RefUpdate, Repository
from gitops_rollout.rollout.state.facts import Answer, Finding

_BRANCH = REHEARSAL_REF.removeprefix("refs/heads/")
_WORKS = "gates can be opened and closed"
_EXEMPT = "exempt the branches below gitops-rollout/gate from that rule (docs/guides/forges.md)"


def rehearse_gate(runner: PipelineRunner) -> Finding:
    output = runner.output
    # The first branch of a repository becomes its default one, which cannot be deleted.
    if not output.refs("refs/heads/*"):
        branch = runner.pipeline.output.branch
        return Finding(Answer.UNKNOWN, f"pushing is untested until the first pass creates branch {branch}")
    if remedy := describe_blocking_branch(output, REHEARSAL_REF):
        return Finding(Answer.NO, f"no gate can be opened: {remedy}")
    if _forbids_deletion(runner):
        return Finding(Answer.NO, f"a rule forbids deleting the branches of closed gates: {_EXEMPT}")
    try:
        _delete_branch(output)  # an earlier run may have left it
        try:
            return _push_and_replace(output)
        finally:
            _delete_branch(output)
    except BranchProtected as error:
        return Finding(
            Answer.NO, f"gates cannot be deleted: {error}; {_EXEMPT}. The next run deletes {_BRANCH}"
        )
    except PushRejected:
        return Finding(Answer.UNKNOWN, f"{_BRANCH} has moved, perhaps by another doctor: try again")


def _push_and_replace(output: Repository) -> Finding:
    first, second = output.write_each(
        [NewCommit((), {}, f"Rehearse a gate, {number} of 2\n", int(time.time())) for number in (1, 2)]
    )
    try:
        output.push([RefUpdate(REHEARSAL_REF, None, first)])
    except BranchProtected as error:
        remedy = f"if commits must be signed, set signing; otherwise {_EXEMPT}"
        return Finding(Answer.NO, f"no gate can be opened: {error} [{error.reason}]; {remedy}")
    try:
        output.push([RefUpdate(REHEARSAL_REF, first, second, fast_forward=False)])
    except BranchProtected:
        return Finding(Answer.YES, f"{_WORKS}; force-pushes are refused, so a rebuilt one gets a new branch")
    return Finding(Answer.YES, _WORKS)


def _delete_branch(output: Repository) -> None:
    refs = output.refs(REHEARSAL_REF)
    output.push([RefUpdate(ref, commit, None, fast_forward=False) for ref, commit in refs.items()])


def _forbids_deletion(runner: PipelineRunner) -> bool:
    """Ask the forge first, because the rehearsal would leave its branch behind."""
    settings = runner.pipeline.forge
    credentials = runner.pipeline.output.credentials
    if settings is None:
        return False
    if settings.kind is ForgeKind.GITHUB and credentials and credentials.password != settings.token:
        return False  # the account that pushes may bypass the rule
    with suppress(RolloutError), closing(connect_forge(settings, _BRANCH, runner.settings.timeout)) as forge:
        return forge.forbids_deletion()
    return False
