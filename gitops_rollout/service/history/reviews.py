"""Look up on the forge who approved and who merged each gate.

Git alone is not enough: after a squash, a rebase or `/rollout promote`, the commit may name only the
service's account.
"""

from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import replace
from itertools import takewhile

from gitops_rollout.api.errors import ForgeChanged, ForgeRefused, ForgeUnavailable
from gitops_rollout.forge.commands.comments import promoted_by
from gitops_rollout.infra.ports import Forge
from gitops_rollout.output.gates.metadata import gate_of
from gitops_rollout.service.history.events import Event, GateMerge

_THREADS = 4
"""A merge takes three or four requests, and a week of a large fleet has hundreds. Forges tolerate a few."""


def with_reviews(events: Sequence[Event], connect: Callable[[], Forge]) -> tuple[list[Event], str]:
    """Return the events with mergers and approvers from the forge, and the first forge error, if any.

    After an error the forge is not queried again, and the remaining merges are marked as unverified.
    """
    merges = [*dict.fromkeys(event.merge for event in events if event.merge is not None)]
    found: dict[str, GateMerge] = {}
    failures: list[str] = []

    def look_up(share: Sequence[GateMerge]) -> None:
        try:
            with closing(connect()) as forge:
                for merge in takewhile(lambda _: not failures, share):
                    found[merge.commit] = _look_up_merge(merge, forge)
        except (ForgeUnavailable, ForgeRefused, ForgeChanged) as error:
            failures.append(str(error))

    shares = [merges[start::_THREADS] for start in range(min(_THREADS, len(merges)))]
    with ThreadPoolExecutor(_THREADS) as pool:
        try:
            list(pool.map(look_up, shares))
        except BaseException:  # such as Ctrl-C, which must not wait for the remaining merges
            failures.append("interrupted")
            raise
    return [
        event.attributed_to(found.get(event.merge.commit) or replace(event.merge, unverified=True))
        if event.merge
        else event
        for event in events
    ], next(iter(failures), "")


def _look_up_merge(merge: GateMerge, forge: Forge) -> GateMerge:
    request = forge.merged_request(merge.commit)
    if request is None:  # merged with plain Git, without a pull request
        return merge
    merger = forge.merged_by(request) or merge.merger
    if merger == request.author:
        # The service merged its own pull request, on a comment command or automatically. Recognise its
        # comments by the pull request's author, since this lookup may run under another account.
        comments = [replace(comment, ours=comment.author == merger) for comment in forge.comments(request)]
        gate = gate_of(request)
        merger = promoted_by(comments) or (f"{merger} (automatic)" if gate and gate.automatic else merger)
    approvers = tuple(sorted(approval.login for approval in forge.approvals(request)))
    return GateMerge(merge.commit, merger, approvers, request.url)
