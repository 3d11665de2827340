"""List the commands that follow `init`, as lines that can be pasted into a shell."""

import os
import shlex
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from gitops_rollout.api.json_values import Json, at, sequence, text
from gitops_rollout.api.settings.locations import DEFAULT_SETTINGS_FILE
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.infra.git.checkout import Checkout
from gitops_rollout.infra.git.user_checkout import list_uncommitted
from gitops_rollout.setup.init.deployment import Deployment
from gitops_rollout.setup.init.editor_support import SCHEMA_FOLDER
from gitops_rollout.setup.policies import POLICY_FOLDER
from gitops_rollout.setup.proposal.result import Proposal
from gitops_rollout.source.survey.units import DEFAULT_PIPELINE

PROPOSAL_FOLDER = "gitops-rollout-proposal"
"""The folder for new files of the source, beside the settings, if there is no checkout to put them in."""
COMMIT_MESSAGE = "Set up gitops-rollout"


@dataclass(frozen=True, slots=True)
class NextSteps:
    """The state in which `init` has left the source."""

    proposal: Proposal
    branch: str
    """The branch that the pipelines read."""
    checkout: Checkout | None
    config: Path
    writes_files: bool
    is_committed: bool
    deployment: Deployment | None = None
    schemas: tuple[Path, ...] = ()

    def lines(self) -> Iterator[str]:
        """Yield commands and comments."""
        if self.proposal.files and not self.writes_files:
            yield "# For a canary, commit the policies above to the source. `init --policy` writes them."
        elif self.checkout is not None:
            yield from self._git_lines(self.checkout)
        elif self.proposal.files:
            folder = self.config.parent / PROPOSAL_FOLDER
            yield f"# Review the files in {_printable(str(folder))}, and commit them to the source."
        if self.deployment is not None:
            yield self._install_command(self.deployment)
            return
        for pipeline in self._pipelines:
            selection = self._selection(pipeline)
            if at(pipeline, "apply"):
                context = text(at(pipeline, "cluster", "context")) if self._pipelines[1:] else ""
                kubectl = shlex.join(["kubectl", "--context", context]) if context else "kubectl"
                yield f"# Once only: {kubectl} create namespace gitops-rollout"
                if any(workload.live for workload in self.proposal.workloads):
                    yield f"# After this pass, take over the running objects: gitops-rollout adopt{selection}"
            yield f"gitops-rollout once{selection}"
        yield "# Then change a spec, commit and push: the next pass opens its gate."
        yield "# `run` repeats the pass, `plan` previews it, and `doctor` checks the setup."

    def list_schemas_to_commit(self) -> list[str]:
        """Return the schemas that were written, unless the checkout ignores them."""
        if self.checkout is None or not (paths := self.checkout.paths_of(self.schemas)):
            return []
        return list_uncommitted(self.checkout.root, paths)

    @property
    def _pipelines(self) -> list[Json]:
        return list(sequence(self.proposal.settings["pipelines"]))

    def _selection(self, pipeline: Json) -> str:
        option = "" if self.config == DEFAULT_SETTINGS_FILE else f" --config {shlex.quote(str(self.config))}"
        return option + (f" -p {text(at(pipeline, 'name'))}" if len(self._pipelines) > 1 else "")

    def _install_command(self, deployment: Deployment) -> str:
        words = ["gitops-rollout", "install"]
        words += [] if deployment.folder == Path("install") else [str(deployment.folder)]
        words += [] if self.config == DEFAULT_SETTINGS_FILE else ["--config", str(self.config)]
        names = [text(at(pipeline, "name")) or DEFAULT_PIPELINE for pipeline in self._pipelines]
        remark = "  # needs ADMIN_TOKEN" if deployment.installation.protection_scripts else ""
        return shlex.join(words) + self.proposal._accept_option(*names) + remark

    def _git_lines(self, checkout: Checkout) -> Iterator[str]:
        git = _git_command(checkout)
        paths = [text(path) for found in self._pipelines for path in sequence(at(found, "source", "paths"))]
        installed = checkout.paths_of([self.deployment.folder] if self.deployment else [])
        own = {*self.proposal.files, *self.proposal._edits, *checkout.paths_of([self.config, *self.schemas])}
        if others := [name for name in list_uncommitted(checkout.root, paths) if name not in own]:
            yield f"# Passes read only commits, so also commit {_printable(first_few(others))}."
        if not self.is_committed:
            if not (new := [*self.proposal.files, *self.proposal._edits, *installed]):
                return
            new = [*checkout.paths_of([self.config]), *new]
            new += [SCHEMA_FOLDER] if self.list_schemas_to_commit() else []
            start = Path.cwd() if _is_inside(checkout) else checkout.root
            names = [os.path.relpath(checkout.root / name, start) for name in new]
            yield f"{git} add -- {shlex.join(names)}"
            yield f'{git} commit -m "{COMMIT_MESSAGE}"'
        if not checkout.is_source:
            remark = "  # now, or with your first change" if not others and self._can_push_later else ""
            yield f"{git} push origin HEAD{remark}"
        if checkout.branch != self.branch:
            yield f"# Merge that commit into {self.branch}."
        elif self.deployment and not checkout.is_source:
            yield f"# If {self.branch} is protected, push to another branch, and merge its pull request."

    @property
    def _can_push_later(self) -> bool:
        """Whether a first pass is correct without the new files."""
        workloads = self.proposal.workloads
        return not (
            self.deployment
            or any(at(pipeline, "cluster") for pipeline in self._pipelines)
            or any(workload.canary and workload.canary.is_autoscaled for workload in workloads)
            or self.proposal.files.keys() - {workload.file for workload in workloads}
            or any(POLICY_FOLDER in name.split("/") for name in self.proposal.files)
        )


def _is_inside(checkout: Checkout) -> bool:
    return Path.cwd().resolve().is_relative_to(checkout.root.resolve())


def _git_command(checkout: Checkout) -> str:
    return "git" if _is_inside(checkout) else f"git -C {shlex.quote(str(checkout.root))}"


def _printable(names: str) -> str:
    """Keep a file's name on the line of its comment."""
    return "".join(character if character.isprintable() else "?" for character in names)
