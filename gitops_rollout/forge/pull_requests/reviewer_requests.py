"""Request reviews on gate pull requests without repeated notifications.

A review is requested once, when the gate stops being a draft, and again only after a new push to the gate
branch has dismissed the reviewer's approval.
"""

from collections.abc import Callable
from dataclasses import dataclass, replace

from gitops_rollout.api.errors import ForgeRefused
from gitops_rollout.api.pull_request import PullRequest, PullRequestContent
from gitops_rollout.forge.pull_requests.reviewer_record import ReviewerRecord
from gitops_rollout.infra.ports import Forge


@dataclass(frozen=True, slots=True)
class ReviewerRequests:
    """Opens and updates pull requests, writing the ReviewerRecord only after the reviews were requested."""

    forge: Forge
    warn: Callable[[Exception], None]

    def propose(self, branch: str, content: PullRequestContent) -> PullRequest:
        """Open a pull request, and request reviews from `content.reviewers`."""
        request = self.forge.propose(branch, _with_record(content, ReviewerRecord()))
        return self._request_reviews(request, content) if content.reviewers else request

    def revise(self, request: PullRequest, content: PullRequestContent) -> PullRequest:
        """Update a pull request, and then request reviews from `content.reviewers`."""
        if not content.reviewers:
            return self.forge.revise(request, content)
        earlier = ReviewerRecord.read(request.content.body)
        return self._request_reviews(self.forge.revise(request, _with_record(content, earlier)), content)

    def request_dismissed_reviews(self, request: PullRequest) -> None:
        """Request a new review from the users whose approval was dismissed."""
        if dismissed := self.forge.dismissed_approvers(request):
            self.forge.request_reviews(request, dismissed)

    def warn_of_refused(self, request: PullRequest) -> None:
        """Warn about reviewers that the forge refused and that are still missing from the pull request."""
        if refused := ReviewerRecord.read(request.content.body).refused - request.content.reviewers:
            names, remedy = ", ".join(sorted(refused)), "check forge.reviewers and our account's permissions"
            self.warn(ForgeRefused(f"{names} could not be asked to review {request.url}: {remedy}"))

    def _request_reviews(self, request: PullRequest, content: PullRequestContent) -> PullRequest:
        """Request the reviews, warn about refused reviewers, and write the record into the body."""
        try:
            refused = self.forge.request_reviews(request, content.reviewers)
        except ForgeRefused as error:
            refused = dict.fromkeys(content.reviewers, str(error))
        for name, why in refused.items():
            self.warn(ForgeRefused(f"it refuses {name} as a reviewer: {why}"))
        record = ReviewerRecord.read(content.body)
        record = replace(record, refused=record.refused.union(refused))
        return self.forge.revise(request, _with_record(content, record))


def _with_record(content: PullRequestContent, record: ReviewerRecord) -> PullRequestContent:
    return replace(content, body=record.write(content.body), reviewers=frozenset())
