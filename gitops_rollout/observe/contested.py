"""Whether requests that a new route would answer are answered by somebody else's today (R27)."""

from collections.abc import Iterator

from gitops_rollout.api.gateway import Gateway
from gitops_rollout.api.values import Object, at, text
from gitops_rollout.gateway.precedence import Request, answering, request_for
from gitops_rollout.observe.accepted import Parent, parents
from gitops_rollout.observe.unseen import Listed, Unseen
from gitops_rollout.rollout.state.facts import Answer, Finding


def uncontested(terms: Gateway, namespace: str, routes: Listed) -> Finding:
    """Say whether nobody but the route that is replaced answers these requests.

    `routes` are all of the cluster.
    """
    if isinstance(routes, Unseen):
        return Finding(Answer.UNKNOWN, routes.why)
    places = {Parent.read(one, namespace).place for one in terms.parents}
    near = [one for one in routes if places & {parent.place for parent in parents(one)}]
    replaced = [one for one in near if _named(one) == (namespace, terms.replaces)]
    others = [one for one in near if one not in replaced and _named(one) != (namespace, terms.name)]
    for request in _requests(terms):
        if answering([*replaced, *others], request) != answering(replaced, request):
            theirs = next(one for one in others if answering([one], request) is not None)
            said = f"HTTPRoute {'/'.join(_named(theirs))} serves {request.host}{request.path} today"
            return Finding(Answer.NO, said)
    return Finding(Answer.YES)


def _named(route: Object) -> tuple[str, str]:
    return text(at(route, "metadata", "namespace")), text(at(route, "metadata", "name"))


def _requests(terms: Gateway) -> Iterator[Request]:
    """Give a request for every match, under every hostname."""
    for host in terms.hostnames or ("any.example",):
        for match in terms.matches:
            yield request_for(host, match)
