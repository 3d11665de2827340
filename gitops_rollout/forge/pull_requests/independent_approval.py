"""Require that a gate is approved by someone other than the authors of the source change.

The service opens the gate's pull request, so the forge's own rule against self-approval does not stop the
author of a change from approving its rollout. This check finds the authors in the source's history and
compares them with the approvers. Rollbacks are exempt, and so are automatic steps of an approved rollout.
"""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property, partial
from pathlib import Path

from gitops_rollout.api.errors import Refused
from gitops_rollout.api.pull_request import PullRequest
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import Spec, WorkloadKey
from gitops_rollout.forge.pull_requests.change_authors import Authors, ChangeAuthors, SourceChange
from gitops_rollout.infra.cache.files import CacheFile
from gitops_rollout.infra.ports import Forge, Repository
from gitops_rollout.output.attempts import read_attempts
from gitops_rollout.output.gates.metadata import GateBranch
from gitops_rollout.output.gates.text.rollback_notice import is_rollback
from gitops_rollout.output.lineage import Lineage
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.planner.state.gate import ATTACH, DETACH, REPLICAS, TAKE_OVER, UNPROTECTED
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.source.config_maps import find_config_map
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import workload_ref
from gitops_rollout.workloads.revisions.config_maps import bind_config_maps
from gitops_rollout.workloads.revisions.identity import revision_digest
from gitops_rollout.workloads.revisions.record import Revision

_ROUTE_STEPS = frozenset({ATTACH, TAKE_OVER, DETACH, UNPROTECTED})
_CACHED_GATES = 500
_Logins = dict[str, list[str]]


@dataclass
class IndependentApproval:
    """Enforces the `forge.independentApproval` setting for one pipeline."""

    forge: Forge
    output: Repository
    pipeline: Pipeline
    kinds: Mapping[str, Kind]
    author_finder: ChangeAuthors
    cache_file: Path
    """A file that caches the authors' logins by gate commit, because finding them is expensive."""

    def describe_missing(self, open_gate: GateBranch, request: PullRequest) -> str:
        """Describe the approval that a gate still needs; empty if it needs none."""
        authors = self._authors(open_gate)
        if authors is None:
            return ""
        heads = ("", *open_gate.equivalent_heads)  # GitLab does not name the approved commit
        approvers = {
            approval.login.lower() for approval in self.forge.approvals(request) if approval.commit in heads
        }
        return missing_approval(authors, approvers, comparable=self.author_finder.forge is not None)

    def _authors(self, open_gate: GateBranch) -> Authors | None:
        """Return the authors of all changes that a gate would approve; None if the gate is exempt."""
        if open_gate.commit in self._cached:
            return Authors(frozenset(self._cached[open_gate.commit]))
        changes: list[SourceChange] = []
        for key, _ in open_gate.metadata.workload_attempts:
            changes += self._changes(key, open_gate)
        if not changes:
            return None
        authors = Authors()
        for change in changes:
            authors |= self.author_finder.find(change)
        if not authors.unknown_addresses:  # an unknown address may yet be added to an account
            self._cached[open_gate.commit] = sorted(authors.logins)
            CacheFile(self.cache_file, _Logins).save(dict(list(self._cached.items())[-_CACHED_GATES:]))
        return authors

    def _changes(self, key: WorkloadKey, open_gate: GateBranch) -> Iterator[SourceChange]:
        """Yield the source changes that a gate approves for one workload, unless it is exempt."""
        if key.kind not in self.kinds:
            raise Refused(f"the gate names the unknown kind {key.kind}")
        lineage = Lineage(
            WorkloadLocation(self.output, self.pipeline.output.root, key, self.kinds[key.kind]),
            open_gate.commit,
        )
        _, state = next(lineage.states(), ("", None))
        if state is None:
            raise Refused(f"{workload_ref(key)} has no readable rollout file")
        if is_rollback(state) or (open_gate.metadata.automatic and _continues_as_approved(state, lineage)):
            return
        # `accepted` is the last valid spec and policy read from the source.
        last_commit = state.accepted.commit
        if state.withdraw is not None:  # the workload is being deleted
            yield SourceChange(lambda source: key in source.specs, last_commit, value_before=True)
            return
        step = open_gate.metadata.step
        is_setup = step in _ROUTE_STEPS or step == REPLICAS
        if is_setup:
            yield SourceChange(lambda source: self._route_or_replica_settings(source, key, step), last_commit)
        # The merge that takes a route over may approve the offered revision too.
        if not is_setup or (step == ATTACH and state.offered is not None):
            yield _revision_change(lineage, state, is_versioned=self.pipeline.versions_config_maps)

    def _route_or_replica_settings(self, source: Source, key: WorkloadKey, step: str) -> object:
        """Return the part of the source that a gate about the route or the replicas depends on."""
        if key not in source.specs:
            return ""
        policy = source.policy(key, self.pipeline.default_policy).policy
        return (policy.replicas_from, source.specs[key].controls) if step == REPLICAS else (policy.gateway,)

    @cached_property
    def _cached(self) -> _Logins:
        stored = CacheFile(self.cache_file, _Logins).load() or {}
        return {commit: [login.lower() for login in logins] for commit, logins in stored.items() if logins}


def missing_approval(authors: Authors, approvers: Collection[str], *, comparable: bool = True) -> str:
    """Describe the approvals still needed for one approver to certainly not be an author, or return "".

    Each author without a known account might be one of the approvers, so each requires one more approval.
    `comparable` is false if the source is not on this forge, which only changes the message.
    """
    needed = 1 + len(authors.unknown_addresses)
    if len(set(approvers) - authors.logins) >= needed:
        return ""
    others = f" from someone other than {first_few(sorted(authors.logins))}" if authors.logins else ""
    if not authors.unknown_addresses:
        return f"Needs an approval{others}"
    cause = f"No account is known for {first_few(sorted(authors.unknown_addresses), 1)}"
    return f"{cause if comparable else 'The source is not on this forge'}: needs {needed} approvals{others}"


def _continues_as_approved(state: State, lineage: Lineage) -> bool:
    """Return whether a step of this rollout was approved already, under a policy that is no weaker."""
    began = state.phase is RolloutPhase.ROLLING_OUT and state.published.step is not None
    return began and not lineage.weakenings(state)


def _revision_change(lineage: Lineage, state: State, *, is_versioned: bool) -> SourceChange:
    """Build the SourceChange that leads from the stable spec to the one being rolled out."""
    location = lineage.location
    stable, offered = (lineage.revision(name) for name in (state.stable, state.offered or state.stable))
    _, attempt_start = lineage.first_of_streak(lambda past: past.attempt == state.attempt) or ("", state)
    last_commit = attempt_start.accepted.commit
    if state.held is not None and offered is not None:
        # A `rollback` command: go back to when the source asked for its target. The revision's own commit
        # may lie before the merge that leads to its pull request.
        starts = (past.first for past in read_attempts(lineage) if past.revision == offered.id)
        last_commit = next((start.accepted.commit for start in starts if start.held is None), offered.commit)

    def digest(version: Revision | Spec) -> str:
        return revision_digest(location.kind.canonical(version.text))

    recorded = [revision for revision in (stable, offered) if revision is not None]

    def spec_digest(source: Source) -> str:
        spec = source.specs.get(location.key)
        if spec is None:
            return ""
        if not is_versioned and not any(revision.config_maps for revision in recorded):
            return digest(spec)
        # Name the copies of ConfigMaps as a pass does, so that the editor of a ConfigMap is an author.
        find = partial(find_config_map, source, location.key.namespace)
        for revision in recorded:
            if digest(bind_config_maps(spec, find, [revision])) == digest(revision):
                return digest(revision)
        return digest(bind_config_maps(spec, find, recorded))

    if stable is None:
        return SourceChange(spec_digest, last_commit)
    return SourceChange(
        spec_digest, last_commit, digest(stable), stable.commit, digest(offered) if offered else None
    )
