"""Build the proposal and the installation, as if the unedited files of an earlier `init` were absent."""

from dataclasses import dataclass, replace
from functools import cache
from pathlib import Path

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.json_values import Object, at, mapping, sequence
from gitops_rollout.infra.git.checkout import Checkout
from gitops_rollout.infra.git.local_trees import DiskTree
from gitops_rollout.infra.git.user_checkout import list_uncommitted
from gitops_rollout.service.pipeline.settings_file import (
    load_limits,
    read_settings_document,
)
from gitops_rollout.setup.init.deployment import Deployment, Target, add_deployment
from gitops_rollout.setup.init.earlier_run import EarlierRun, is_permanent, list_edits
from gitops_rollout.setup.init.editor_support import (
    SCHEMA_FOLDER,
)
from gitops_rollout.setup.live_cluster import read_cluster
from gitops_rollout.setup.planner import propose
from gitops_rollout.setup.proposal.result import Proposal, Request
from gitops_rollout.setup.repository import OpenedSource
from gitops_rollout.setup.source_warnings import with_warnings
from gitops_rollout.source.survey.folders import SourceFiles


@dataclass(frozen=True, slots=True)
class Proposer:
    config: Path
    checkout: Checkout | None
    target: Target | None
    earlier: EarlierRun

    def run(self, request: Request, opened: OpenedSource) -> tuple[Proposal, Deployment | None, Object]:
        """Also return the settings that the options give. The proposal has the user's edits instead."""
        if opened.tree is None and not request.names_output:
            cause = opened.error or f"it has no branch {opened.branch}"
            raise BadSettings(f"SOURCE cannot be read: {cause}. To write settings anyway, also name OUTPUT")
        if self.target is not None:
            installed = self.target.list_installed(request.settings)
            request = replace(request, home=replace(request.home, installed=installed))
        proposal, files = self._propose(request, opened)
        proposal = with_warnings(proposal, files) if files else proposal
        result, deployment = self._deploy(request, proposal, files)
        generated = result.settings
        if request.extends and not self.earlier.is_unedited(self.config):
            if edits := list_edits(request.settings, request.settings, generated):
                task = f"Your {self.config} is not replaced. In it, {'; '.join(edits)}."
                result = replace(result, settings=request.settings, to_do=(task, *result.to_do))
        elif self.config in self.earlier.list_edited():
            present = mapping(read_settings_document(self.config))
            self.earlier.check_edited_settings(self.config, present, generated)
            result, deployment = self._deploy(request, replace(proposal, settings=present), files)
        return (
            replace(result, files={**self._read_uncommitted(request), **result.files}),
            deployment,
            generated,
        )

    def _read_uncommitted(self, request: Request) -> dict[str, str]:
        """Return the files of an earlier run that are not proposed again, and still have to be committed."""
        written = (
            file
            for file in self.earlier.digests
            if self.earlier.is_unedited(file) and not self._is_setup(file)
        )
        kept = [file for file in written if request.extends or is_permanent(file)]
        if self.checkout is None or not (paths := self.checkout.paths_of(kept)):
            return {}
        root = self.checkout.root
        return {path: (root / path).read_text(encoding="utf-8") for path in list_uncommitted(root, paths)}

    def _deploy(
        self, request: Request, proposal: Proposal, files: SourceFiles | None
    ) -> tuple[Proposal, Deployment | None]:
        if self.target is None:
            return proposal, None
        return add_deployment(
            replace(self.target, home=request.home), proposal, self.checkout, files, self.config
        )

    def _propose(self, request: Request, opened: OpenedSource) -> tuple[Proposal, SourceFiles | None]:
        source: Object = {**mapping(request.pipeline["source"]), "branch": opened.branch}
        request = replace(request, pipeline={**request.pipeline, "source": source})
        allowed = (
            sequence(at(fields, "chartRepositories"))
            for fields in (*sequence(request.settings.get("pipelines")), request.pipeline)
        )
        if repositories := {str(at(entry, "url")): entry for entries in allowed for entry in entries}:
            request = replace(
                request, pipeline={**request.pipeline, "chartRepositories": [*repositories.values()]}
            )
        read = self.target.read_cluster if self.target else cache(read_cluster)
        files = (
            SourceFiles(opened.tree, opened.commit, limits=load_limits(self.config)) if opened.tree else None
        )
        if files is None or self.checkout is None or not self.earlier.digests:
            return propose(request, files, read), files
        setup = self.checkout.paths_of(filter(self._is_setup, self.earlier.digests))
        revised = set(self.checkout.paths_of(() if request.extends else self._list_revisable()))
        while True:
            files = replace(files, base=DiskTree(self.checkout.root, hidden=frozenset((*revised, *setup))))
            proposal = propose(request, files, read)
            if revised <= proposal.files.keys():
                return proposal, files
            # No file is deleted, so the proposal must allow for those that it does not replace.
            revised &= proposal.files.keys()

    def _is_setup(self, file: Path) -> bool:
        """Return whether a file of the earlier run is no part of the source."""
        is_installed = self.target is not None and file.is_relative_to(self.target.folder)
        return is_installed or file == self.config or SCHEMA_FOLDER in file.parts

    def _list_revisable(self) -> list[Path]:
        written = [
            file for file in self.earlier.digests if not self._is_setup(file) and not is_permanent(file)
        ]
        # A kustomization of policies is revised as a whole, or its new list would lack the edited ones.
        kept = {
            file.parent
            for file in self.earlier.list_edited()
            if file.parent / "kustomization.yaml" in written
        }
        return [file for file in written if self.earlier.is_unedited(file) and file.parent not in kept]
