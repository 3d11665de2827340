"""Commit and push the result of a pass: first the output branch, then the gate branches.

The changes of all workloads reach the output branch in one compare-and-swap push. Gates are built on the new
head afterwards, and each gate ref is pushed with its own lease. If the process dies in between, the next pass
creates the missing gates.

A gate that must still wait, for example for a freeze to end, can be shown as a draft pull request; it then
has a `wait_reason`. A lease makes a push fail unless the ref is still at the expected commit. To "stage" is
to store file contents in the local Git object store, without committing them.
"""

import sys
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, fields, replace
from datetime import datetime

from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.memoize import shared_copy, shared_value
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.infra.ports import Content, NewCommit, RefUpdate, Repository
from gitops_rollout.output.commit_message import CommitOrigin, cleanup_message, commit_message
from gitops_rollout.output.gates.branches import (
    DesiredGate,
    GateBranchPlan,
    GateOwner,
    belongs_to_other_output,
    is_unedited_gate,
    plan_gate_branches,
)
from gitops_rollout.output.gates.manual_edits import merged_with_edit
from gitops_rollout.output.gates.text.message_layout import add_base_trailer
from gitops_rollout.output.lineage import Lineage
from gitops_rollout.output.listing import AGGREGATES
from gitops_rollout.output.render.flux import FLUX_FILES
from gitops_rollout.output.render.root import OTHERS
from gitops_rollout.output.render.services_folder import SERVICES
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.planner.plan import Progress
from gitops_rollout.planner.state import gate as gates
from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.planner.state.model import Published, State
from gitops_rollout.reconcile.gate_push import GatePushes
from gitops_rollout.reconcile.pending_gate import PendingGate, read_authorship
from gitops_rollout.reconcile.rendered_plan import (
    FileChanges,
    RenderedPlan,
    offered_impact,
    revision_display_names,
)
from gitops_rollout.reconcile.report.outline import build_outline
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.source.parsed_source import Source

GATE_REF_PATTERN = f"{gates.GATE_REF_PREFIX}/*"
"""The ref pattern that matches all gate branches."""
StagedFiles = Mapping[str, Content | None]
"""File contents, or references to stored blobs, by path; None removes the file."""
GateRefsByWorkload = Mapping[str, Mapping[str, str]]
"""The existing gate branches (ref to commit), grouped by the ref prefix of their workload."""
_NO_CANDIDATE = Published()
_NO_FILES: StagedFiles = {}
_PROGRESS_FIELDS = [progress_field.name for progress_field in fields(Progress)]


@dataclass(frozen=True, slots=True)
class StagedGate:
    """A gate that is ready to be committed, except for its base: the output's head after the push."""

    desired: DesiredGate
    """The gate's ref, and its text if it is a draft."""
    message: str = ""
    """The text of its commit message."""
    files: StagedFiles | None = None
    """The changes that merging it makes; None if an up-to-date gate branch already exists."""


@dataclass(frozen=True, slots=True)
class StagedWorkload:
    """One workload's changes, waiting to be committed with those of all the others.

    The file contents are already in the Git object store, so this holds only references.
    """

    location: WorkloadLocation
    report: WorkloadReport
    """The workload's report, still without its gate branch."""
    change_summary: str
    """The workload's line in the commit message; empty if it has no main changes."""
    main_changes: StagedFiles
    cleanup_changes: StagedFiles
    """The changes of a second commit, which prunes old revisions."""
    gate: StagedGate | None
    """The gate that should exist after this pass, if any."""

    @property
    def gate_ref_prefix(self) -> str:
        """Return the ref prefix of the workload's gate branches."""
        return gates.gate_ref_prefix(self.report.key, self.location.kind.short)

    @property
    def has_changes(self) -> bool:
        """Return whether any file in the workload's folder changes."""
        return bool(self.main_changes or self.cleanup_changes)


@dataclass(frozen=True, slots=True)
class PushResult:
    """The head of the output branch after the push, and the commits that were added."""

    head: str | None
    commits: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Publisher:
    """Writes the commits of one pass on top of `head`. The push fails if the branch has moved since."""

    output: Repository
    source: Repository
    pipeline: Pipeline
    committer: str
    """The service's committer identity."""
    head: str | None
    commands: Mapping[WorkloadKey, Command] = field(default_factory=dict)
    _gate_updates: list[RefUpdate] = field(default_factory=list)
    """The updates of gate branches that were attempted so far."""
    _authorships: dict[str, tuple[str, str]] = field(default_factory=dict)
    gate_pushes: GatePushes = field(default_factory=GatePushes)

    def origin(self, source: Source) -> CommitOrigin:
        """Return the source commit and author that this pass's commits are attributed to.

        For a source branch rendered by a hydrator, that is the commit that it was rendered from.
        """
        if source.repository_error:
            return CommitOrigin("", "")
        if source.dry_commit is not None:
            return CommitOrigin(source.dry_commit.commit, source.dry_commit.author)
        return CommitOrigin(source.commit, self.source.info(source.commit).author)

    def stage(
        self, location: WorkloadLocation, rendered: RenderedPlan, open_gates: GateRefsByWorkload
    ) -> StagedWorkload:
        """Store the files of a rendered plan and of its gate, and return the references to them."""
        report = build_report(location, rendered, self._read_authorship)
        if reverted := tuple(self._reverted_edit(location, rendered)):
            report = replace(report, notes=(*report.notes, *reverted))
        main_changes = self._store(rendered.main_changes)
        cleanup_changes = self._store(rendered.cleanup_changes)
        staged = StagedWorkload(
            location, report, rendered.change_summary, main_changes, cleanup_changes, None
        )
        if rendered.plan.gate is None:
            return staged
        pending = PendingGate(
            self.source,
            self._gate_owner.output,
            self._shows_drafts,
            report.impact,
            has_commit_statuses=self.pipeline.forge is not None,
            pipeline_label=self.pipeline.label,
            lineage=Lineage(location, self.head),
            command=self.commands.get(rendered.key),
            may_be_grouped=self.pipeline.gate_group,
            source_paths=self.pipeline.source.paths,
        )
        gate, wait_reason = pending.select_gate(rendered.plan)
        if gate is None:
            return staged
        gate_text = pending.describe(location.kind, rendered, gate, wait_reason) if wait_reason else ""
        desired_gate = DesiredGate(
            gates.gate_ref_name(rendered.key, location.kind.short, gate), gate_text, rendered.plan.seen
        )
        # If the folder does not change, the existing gate branch may still be valid. Then skip rendering it.
        if self.head is not None and not staged.has_changes:
            branch_plan = plan_gate_branches(
                location,
                self.head,
                desired_gate,
                open_gates.get(staged.gate_ref_prefix, {}),
                self._gate_owner,
            )
            if branch_plan.create_ref is None:
                return replace(staged, gate=StagedGate(desired_gate))
        if wait_reason:
            # A draft is an empty commit, so merging it early approves nothing.
            return replace(staged, gate=StagedGate(desired_gate, gate_text, {}))
        files = self._store(rendered.gate_files())
        return replace(
            staged,
            gate=StagedGate(
                desired_gate, pending.describe(location.kind, rendered, gate, wait_reason), files
            ),
        )

    def _read_authorship(self, commit: str) -> tuple[str, str]:
        if commit not in self._authorships:
            self._authorships[commit] = read_authorship(self.source, commit, self.pipeline.source.paths)
        return self._authorships[commit]

    def _reverted_edit(self, location: WorkloadLocation, rendered: RenderedPlan) -> Iterator[Problem]:
        """Report a manual edit that came with a merged gate, unless the plan keeps it.

        Example: a reviewer changed the image on the gate branch and merged it. This pass renders the folder
        from the state again, which undoes that change. An edit that the planner read as a skipped step or as
        an abort is not reported.
        """
        approval = rendered.plan.approved
        edit_is_kept = any(note.code in ("STEP_SKIPPED", "ABORTED_BY_HAND") for note in rendered.plan.notes)
        if self.head is None or approval is None or edit_is_kept or not rendered.main_changes:
            return
        if merged_with_edit(location, self.head, approval):
            message = (
                f"gate {approval.step} was merged with a manual edit, and this pass reverts the edit: "
                "change it in the source"
            )
            yield Problem(code="EDIT_PUT_BACK", message=message)

    def publish(
        self,
        staged_workloads: Sequence[StagedWorkload],
        files: FileChanges,
        origin: CommitOrigin,
        now: datetime,
    ) -> PushResult:
        """Commit the changes, prune old revisions in a second commit, and push both together.

        `files` are the changes outside the workload folders. A commit is never dated before its parent. The
        dates are only for readers: no decision depends on them.
        """
        date = max(int(now.timestamp()), self.output.info(self.head).committed if self.head else 0)
        changed = [
            (staged.report.key, staged.change_summary) for staged in staged_workloads if staged.main_changes
        ]
        pruned = [staged.report.key for staged in staged_workloads if staged.cleanup_changes]
        main_changes = _in_folders(
            ((staged.location, staged.main_changes) for staged in staged_workloads), self._under_root(files)
        )
        cleanup_changes = _in_folders(
            (staged.location, staged.cleanup_changes) for staged in staged_workloads
        )
        head, commits = self.head, []
        generated_lists = (*AGGREGATES, *FLUX_FILES)
        objects = (
            path for path in files if path not in generated_lists and not path.endswith("/kustomization.yaml")
        )
        changed_objects = len({path.replace(f"/{SERVICES}/", f"/{OTHERS}/") for path in objects})
        for changes, message in (
            (main_changes, commit_message(changed, changed_objects, origin)),
            (cleanup_changes, cleanup_message(pruned, origin) if pruned else ""),
        ):
            if changes:
                parents = (head,) if head else ()
                head = self.output.write(NewCommit(parents, changes, message, date))
                commits.append(head)
        if commits:
            self.output.push([RefUpdate(self._branch, self.head, head)])
        return PushResult(head, tuple(commits))

    def sync_gate_branches(
        self,
        push_result: PushResult,
        staged_workloads: Sequence[StagedWorkload],
        open_gates: GateRefsByWorkload,
    ) -> tuple[list[WorkloadReport], int]:
        """Create, rebuild and delete the gate branches of these workloads to match the published output.

        Return each workload's report and the number of attempted ref updates. A gate commit takes the date of
        its base, so two processes that build the same gate produce the same commit.

        Raises BranchProtected only if the server has accepted no gate at all.
        """
        date = self.output.info(push_result.head).committed if push_result.head else 0
        reports: list[WorkloadReport] = []
        updates: list[RefUpdate] = []
        new_gates: list[tuple[str, str | None, NewCommit]] = []  # (ref, its old commit, its new commit)
        plain_refs: dict[str, str] = {}
        for staged in staged_workloads:
            branches = self._plan_branches(
                staged, push_result.head, open_gates.get(staged.gate_ref_prefix, {})
            )
            updates += [RefUpdate(ref, old, None, fast_forward=False) for ref, old in branches.remove.items()]
            if branches.create_ref is not None and push_result.head is not None and staged.gate is not None:
                changes = _in_folders([(staged.location, staged.gate.files or {})])
                message = add_base_trailer(staged.gate.message, push_result.head)
                commit = NewCommit((push_result.head,), changes, message, date)
                new_gates.append((branches.create_ref, branches.expected_commit, commit))
                plain_refs[branches.create_ref] = staged.gate.desired.ref
            reports.append(_report_with_branch(staged, branches))
        commits = self.output.write_each([commit for _, _, commit in new_gates])
        updates += [
            RefUpdate(ref, replaces, commit, fast_forward=False)
            for (ref, replaces, _), commit in zip(new_gates, commits, strict=True)
        ]
        rejected = self._push(updates)
        if self.gate_pushes.refusals and len(rejected) == len(updates) and not any(open_gates.values()):
            raise next(iter(self.gate_pushes.refusals.values()))
        moved = self._move_refused_gates(updates, plain_refs)
        refused = gate_refs_by_workload({ref: "" for ref in self.gate_pushes.refusals if ref not in moved})
        for index, (staged, report) in enumerate(zip(staged_workloads, reports, strict=True)):
            ref = f"refs/heads/{report.gate_branch}"
            if ref in moved:
                reports[index] = replace(report, gate_branch=moved[ref].removeprefix("refs/heads/"))
            elif ref in rejected:
                reports[index] = _with_rejected_gate(report, self.gate_pushes._remedies.get(ref, ""))
            elif refs := refused.get(staged.gate_ref_prefix):
                # The note also keeps later passes from skipping the workload, so they try again.
                note = Problem(
                    code="GATE_NOT_OPENED", message=f"the server refuses to change {', '.join(refs)}"
                )
                reports[index] = replace(report, notes=(*report.notes, note))
        return reports, len(updates)

    def _move_refused_gates(
        self, updates: Sequence[RefUpdate], plain_refs: Mapping[str, str]
    ) -> dict[str, str]:
        """Push the gates whose force-push was refused to new branches. Return the new refs by the old ones.

        The number in a new name comes from the commit, so it revives no earlier pull request with its
        approvals. The next pass deletes the old branch: doing so now would close its pull request, and hide
        whether a person has just declined it.
        """
        creations = {
            update.ref: RefUpdate(f"{plain_refs[update.ref]}-{int(update.new[:7], 16)}", None, update.new)
            for update in updates
            if update.old and update.new and update.ref in self.gate_pushes.refusals
        }
        rejected = self._push(list(creations.values()))
        moved = {old: creation.ref for old, creation in creations.items() if creation.ref not in rejected}
        self.gate_pushes._successors.update(moved)
        return moved

    def delete_gate_branches(self, refs: Mapping[str, str]) -> int:
        """Delete the gate branches of removed workloads, and return how many deletions were attempted.

        Branches with manual commits, and gates of another output, are left alone.
        """
        updates = [
            RefUpdate(ref, commit, None, fast_forward=False)
            for ref, commit in refs.items()
            if is_unedited_gate(self.output, commit, self.committer, self.head)
            and not belongs_to_other_output(self.output, commit, self._gate_owner)
        ]
        self._push(updates)
        return len(updates)

    def intended_gate_refs(self, refs: Mapping[str, str]) -> GateRefsByWorkload:
        """Return the gate branches that result from `refs` if the server accepted every update."""
        updated = {**refs, **{update.ref: update.new for update in self._gate_updates}}
        return gate_refs_by_workload({ref: commit for ref, commit in updated.items() if commit is not None})

    @property
    def _gate_owner(self) -> GateOwner:
        return GateOwner(self.committer, self.pipeline.output.branch_and_root)

    @property
    def _shows_drafts(self) -> bool:
        """Return whether waiting gates are shown as draft pull requests. Gate groups turn this off."""
        return self.pipeline.forge is not None and not self.pipeline.gate_group

    @property
    def _branch(self) -> str:
        return f"refs/heads/{self.pipeline.output.branch}"

    def _under_root(self, files: FileChanges) -> dict[str, Content | None]:
        """Prefix the paths with the output root."""
        root = f"{self.pipeline.output.root}/" if self.pipeline.output.root else ""
        return {f"{root}{path}": content for path, content in files.items()}

    def _store(self, changes: FileChanges) -> StagedFiles:
        return {
            sys.intern(path): None if content is None else self.output.store(content)
            for path, content in changes.items()
        } or _NO_FILES

    def _plan_branches(
        self, staged: StagedWorkload, head: str | None, existing: Mapping[str, str]
    ) -> GateBranchPlan:
        """Decide which of a workload's gate branches to create, keep or delete."""
        wanted = staged.gate.desired if staged.gate is not None else None
        if head is None or (wanted is None and not existing):
            return GateBranchPlan({})
        return plan_gate_branches(staged.location, head, wanted, existing, self._gate_owner)

    def _push(self, updates: Sequence[RefUpdate]) -> set[str]:
        """Push gate branches, and return the refs that were rejected."""
        self._gate_updates.extend(updates)
        return self.gate_pushes.push(self.output, updates)


def gate_refs_by_workload(refs: Mapping[str, str], *, without_groups: bool = False) -> GateRefsByWorkload:
    """Group the gate refs by the ref prefix of their workload.

    With `without_groups`, group branches are left out, because `GateGroups` maintains them.
    """
    by_workload: dict[str, dict[str, str]] = {}
    for ref, commit in refs.items():
        if ref.startswith(f"{gates.GATE_REF_PREFIX}/") and not (
            without_groups and ref.startswith(f"{gates.GROUP_GATE_REF_PREFIX}/")
        ):
            by_workload.setdefault(ref.rpartition("/")[0], {})[ref] = commit
    return by_workload


def _with_rejected_gate(report: WorkloadReport, remedy: str) -> WorkloadReport:
    """Return the report without its gate branch, and with a note that the push was rejected."""
    message = f"the server rejected {report.gate_branch}: {remedy or 'it has moved, or it is protected'}"
    return replace(
        report, gate_branch="", notes=(*report.notes, Problem(code="GATE_NOT_OPENED", message=message))
    )


@dataclass(frozen=True, eq=False)
class _CommitChanges(Mapping[str, Content | None]):
    """The changes of one commit by full path. Paths are joined on demand: a first pass has very many."""

    by_folder: Mapping[str, StagedFiles]
    elsewhere: StagedFiles

    def __getitem__(self, path: str) -> Content | None:
        folder = path
        while path not in self.elsewhere and (folder := folder.rpartition("/")[0]):
            if folder in self.by_folder:
                return self.by_folder[folder][path[len(folder) + 1 :]]
        return self.elsewhere[path]

    def __iter__(self) -> Iterator[str]:
        yield from self.elsewhere
        yield from (f"{folder}/{path}" for folder, files in self.by_folder.items() for path in files)

    def __len__(self) -> int:
        return len(self.elsewhere) + sum(map(len, self.by_folder.values()))


def _in_folders(
    folders: Iterable[tuple[WorkloadLocation, StagedFiles]], elsewhere: StagedFiles | None = None
) -> StagedFiles:
    """Merge the changes of several workloads with those `elsewhere`, by their paths in the repository."""
    return _CommitChanges({location.folder: files for location, files in folders if files}, elsewhere or {})


def _report_with_branch(staged: StagedWorkload, branches: GateBranchPlan) -> WorkloadReport:
    """Return the report with its gate branch. A draft cannot be approved yet, so it is not named."""
    is_draft = staged.gate is not None and staged.gate.desired.draft_message
    branch = "" if is_draft else (branches.open_ref or "").removeprefix("refs/heads/")
    if not branch and not branches.warnings:
        return staged.report
    return replace(staged.report, gate_branch=branch, notes=(*staged.report.notes, *branches.warnings))


def _with_shared_parts(state: State) -> State:
    """Return an equal state that shares its parts with others. A pass keeps the states of all workloads."""
    accepted = state.accepted
    return replace(
        state,
        accepted=shared_copy(
            replace(accepted, commit=shared_value(accepted.commit), policy=shared_copy(accepted.policy))
        ),
        published=state.published if state.published != _NO_CANDIDATE else _NO_CANDIDATE,
        workload=shared_value(state.workload),
        since=shared_value(state.since),
        installation=shared_value(state.installation),
    )


def build_report(
    location: WorkloadLocation, rendered: RenderedPlan, authorship_of: Callable[[str], tuple[str, str]]
) -> WorkloadReport:
    plan, state, before = rendered.plan, _with_shared_parts(rendered.state), rendered.previous_state
    return WorkloadReport(
        rendered.key,
        state=None if plan.deletes_folder else state,
        previous_state=state if before == state else before and _with_shared_parts(before),
        revision_names=revision_display_names(plan.pruned_history, rendered.state),
        change_summary=rendered.change_summary or ("prune history" if rendered.cleanup_changes else ""),
        change_wording=rendered.change_wording,
        depends_on_cluster=plan.needs_observation,
        impact=None if plan.blocked else offered_impact(location.kind, rendered.key, plan),
        removed=plan.deletes_folder,
        outline=build_outline(
            location.kind,
            rendered.key,
            plan.history,
            (rendered.state, rendered.previous_state),
            authorship_of,
        ),
        **{name: getattr(plan, name) for name in _PROGRESS_FIELDS},
    )
