"""Bring a commit of the user's checkout into the source: by a push, or by a pull request."""

from contextlib import closing, suppress
from dataclasses import dataclass
from functools import cached_property
from itertools import count
from pathlib import Path

from gitops_rollout.api.errors import Refused, RolloutError
from gitops_rollout.api.pull_request import PullRequestContent, PullRequestState
from gitops_rollout.api.settings.integrations import ForgeSettings
from gitops_rollout.api.settings.source_forge import source_forge
from gitops_rollout.cli.source_commit import SourceCopy
from gitops_rollout.infra.git.checkout import Checkout, locate_checkout
from gitops_rollout.infra.git.user_checkout import (
    digest_last_commit,
    drop_last_commit,
    fast_forward,
    push_head,
)
from gitops_rollout.infra.ports import Forge
from gitops_rollout.service.pipeline.connections import connect_forge, resolve_repository_url
from gitops_rollout.service.pipeline.runner import PipelineRunner
from gitops_rollout.setup.install.admin import as_administrator


@dataclass(frozen=True, slots=True)
class ProposedChange:
    """A branch that waits for its merge into the source."""

    branch: str
    url: str
    """That of its pull request; empty if none could be opened."""
    next_step: str


@dataclass(frozen=True)
class SourceDelivery:
    runner: PipelineRunner

    @cached_property
    def requires_review(self) -> bool:
        """If so, nothing is pushed to the branch, although an administrator might be allowed to."""
        with suppress(RolloutError):
            if forge := source_forge(self.runner.pipeline):
                with self._connect(forge) as client:
                    rules = client.branch_rules()
                return rules.protected and rules.requires_review is not False
        return False

    def describe_push(self, source: SourceCopy, command: str) -> str:
        """Describe how to get a commit into the source; empty if it needs no push."""
        if source.checkout is not None and source.checkout.branch != source.branch:
            return f"Merge that commit into {source.branch}"
        if source.checkout is not None and source.checkout.is_source:
            return ""
        if self.requires_review:
            return f"{source.branch} requires a review, so open a pull request for that commit: {command}"
        return "Run `git push`"

    def update_checkout(self) -> None:
        """Follow the merge of an earlier run's pull request."""
        source = self.runner.pipeline.source
        checkout = locate_checkout(resolve_repository_url(source.url), Path.cwd())
        if checkout and not checkout.is_source:
            fast_forward(checkout.root, source.branch)

    def deliver(self, checkout: Checkout, message: str, *, is_new: bool) -> ProposedChange | None:
        """Return None once the source has HEAD. Raises Refused.

        Otherwise a commit that `is_new` leaves the checkout again, so that it can follow any style of merge.
        """
        target = self.runner.pipeline.source.branch
        is_direct = checkout.branch == target and not self.requires_review
        if is_direct and not push_head(checkout.root, target):
            return None
        try:
            branch = self._name_branch(checkout.root)
            is_pushed = self.runner.source.refs(f"refs/heads/{branch}")
            if not is_pushed and (refusal := push_head(checkout.root, branch)):
                raise Refused(f"the commit could be pushed neither to {target} nor to {branch}: {refusal}")
        finally:
            if is_new:
                drop_last_commit(checkout.root)
        return self._propose(branch, message)

    def read_state(self, branch: str) -> PullRequestState | None:
        """Return the state of a branch's pull request; None if there is none, or the forge does not tell."""
        with suppress(RolloutError):
            if forge := source_forge(self.runner.pipeline):
                with self._connect(forge) as client:
                    request = client.find(branch)
                return request.state if request else None
        return None

    def _name_branch(self, root: Path) -> str:
        """The name follows the content, so another run finds the same pull request and its reviews.

        A merged branch is not used again: the same change is due once more after it was reversed.
        """
        name = f"gitops-rollout/source/{digest_last_commit(root)}"
        names = (f"{name}-{number}" if number else name for number in count())
        return next(name for name in names if self.read_state(name) is not PullRequestState.MERGED)

    def _propose(self, branch: str, message: str) -> ProposedChange:
        title, _, body = message.partition("\n\n")
        by_hand = f"Open a pull request from {branch} into {self.runner.pipeline.source.branch}, and merge it"
        if (forge := source_forge(self.runner.pipeline)) is None:
            return ProposedChange(branch, "", by_hand)
        # As its author, the person who made the commit cannot also approve it.
        forge = as_administrator(forge)
        try:
            with self._connect(forge) as client:
                request = client.find(branch)
                if request is None or request.state is not PullRequestState.OPEN:
                    request = client.propose(branch, PullRequestContent(title, body))
        except RolloutError as error:
            return ProposedChange(branch, "", f"The forge opened no pull request: {error}. {by_hand}")
        return ProposedChange(branch, request.url, f"Review and merge {request.url}")

    def _connect(self, forge: ForgeSettings) -> closing[Forge]:
        return closing(connect_forge(forge, self.runner.pipeline.source.branch, self.runner.settings.timeout))
