"""Warn of folders on the output branch that were published, but that no pipeline writes any more.

A sync tool goes on applying such a folder, while nothing checks or aborts its rollouts.
"""

from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from gitops_rollout.api.errors import RolloutError
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.locations import same_repository
from gitops_rollout.api.settings.settings import Pipeline, Settings
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.infra.cache.files import CacheFile
from gitops_rollout.infra.ports import Repository
from gitops_rollout.output.gates.branches import GateOwner, gates_of_output
from gitops_rollout.output.other_roots import OtherRoot, RootSearch
from gitops_rollout.reconcile.publisher import GATE_REF_PATTERN
from gitops_rollout.reconcile.report.pass_report import ROOT_UNOWNED


@dataclass(frozen=True)
class _LastSearch:
    head: str = ""
    known_roots: list[str] = field(default_factory=list)
    found: list[OtherRoot] = field(default_factory=list)
    rootless: list[str] = field(default_factory=list)


@dataclass(frozen=True)
class UnownedRoots:
    """Searches one pipeline's output branch. While that stays the same, this reads only a small file."""

    settings: Settings
    pipeline: Pipeline
    output: Repository
    committer: str
    cache_path: Path

    def list_warnings(self, head: str | None) -> list[Problem]:
        """Return nothing if another pipeline of the same branch reports them in this command."""
        pipeline = self.pipeline
        # `--source` and `--output` name one pipeline, and say nothing about any other.
        if head is None or not pipeline.origin.file:
            return []
        sharing = [
            other
            for other in self.settings.pipelines
            if other.output.branch == pipeline.output.branch
            and same_repository(other.output.url, pipeline.output.url)
        ]
        if not pipeline.is_selected and any(first.name != pipeline.name for first in sharing[:1]):
            return []
        known = {
            root
            for other in (pipeline, *sharing)
            for root in (other.output.root, *other.output.foreign_roots)
        }
        return [self._build_warning(root) for root in self._find(head, sorted(known))]

    def _find(self, head: str, known_roots: list[str]) -> list[OtherRoot]:
        file = CacheFile(self.cache_path, _LastSearch)
        last = file.load() or _LastSearch()
        if (last.head, last.known_roots) == (head, known_roots):
            return last.found
        if not self.output.has(head):
            return []  # an idle pass fetches nothing, also if the clone has been lost
        search = RootSearch(self.output, head, known_roots, frozenset(last.rootless))
        found = search.find()
        file.save(_LastSearch(head, known_roots, found, sorted(search.rootless)))
        return found

    def _build_warning(self, root: OtherRoot) -> Problem:
        names = first_few(root.pipelines)
        origin = f", which pipeline {names} published" if names else ""
        rollouts = (
            f"a rollout in progress ({first_few(root.rollouts)})"
            if root.rollouts
            else "no rollout in progress"
        )
        message = (
            f"no pipeline writes the folder {root.path} of the branch {self.pipeline.output.branch}{origin}. "
            f"It has {rollouts} and {self._describe_gates(root)}. A cluster may still sync it, but nothing "
            "checks or aborts its rollouts. Give it its pipeline back, or stop syncing it and then delete it "
            "and its gate branches. If another installation writes it, list it in output.foreignRoots"
        )
        return Problem(code=ROOT_UNOWNED, message=message)

    def _describe_gates(self, root: OtherRoot) -> str:
        owner = GateOwner(self.committer, f"{self.pipeline.output.branch}:{root.path}")
        with suppress(RolloutError):
            refs = self.output.refs(GATE_REF_PATTERN)
            self.output.fetch(refs)
            branches = [ref.removeprefix("refs/heads/") for ref in gates_of_output(self.output, refs, owner)]
            return f"open gates ({first_few(branches)})" if branches else "no open gate"
        return "may have open gates"
