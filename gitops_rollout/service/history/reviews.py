"""Look up on the forge who approved and who merged each gate.

Git alone is not enough: after a squash, a rebase or `/rollout promote`, the commit may name only the
service's account.
"""

from collections.abc import Sequence
from dataclasses import replace

from gitops_rollout.api.errors import ForgeChanged, ForgeRefused, ForgeUnavailable
from gitops_rollout.forge.commands.comments import promoted_by
from gitops_rollout.infra.ports import Forge
from gitops_rollout.output.gates.metadata import gate_of
from gitops_rollout.service.history.events import Event, GateMerge


def with_reviews(events: Sequence[Event], forge: Forge) -> tuple[list[Event], str]:
    """Return the events with mergers and approvers from the forge, and the first forge error, if any.

    After an error the forge is not queried again, and the remaining merges are marked as unverified.
    """
    merges: dict[str, GateMerge] = {}
    failure = ""
    for merge in dict.fromkeys(event.merge for event in events if event.merge is not None):
        try:
            merges[merge.commit] = (
                replace(merge, unverified=True) if failure else _look_up_merge(merge, forge)
            )
        except (ForgeUnavailable, ForgeRefused, ForgeChanged) as error:
            failure = str(error)
            merges[merge.commit] = replace(merge, unverified=True)
    return [
        event.attributed_to(merges[event.merge.commit]) if event.merge else event for event in events
    ], failure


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
