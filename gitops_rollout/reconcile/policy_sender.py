"""Telling routers what the output says: all at once, and again before every pass, for one that restarts has
forgotten it (R18).
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field

from gitops_rollout.api.router_call import RouterCall, RouterPod
from gitops_rollout.api.settings import OutputSettings
from gitops_rollout.api.values import Object
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.errors import ClusterUnavailable, Transient
from gitops_rollout.observe.routers import RoutersSeen, routers_of
from gitops_rollout.output.listing import Output, kind_of, read_output
from gitops_rollout.ports import Repository, Routers
from gitops_rollout.rollout.routers import fence
from gitops_rollout.rollout.state import file as rollout_file
from gitops_rollout.rollout.state.record import State
from gitops_rollout.traffic.pools import Pool

Pods = Callable[[str, Mapping[str, str]], Sequence[Object]]
"""Gives the pods of a namespace that have these labels; raises ClusterUnavailable."""


@dataclass(frozen=True, slots=True)
class Sent:
    """What the routers of one workload are told, as a head of the output has it."""

    key: WorkloadKey
    state: State
    policy: tuple[int, bytes]

    @property
    def pools(self) -> tuple[Pool, ...]:
        """Give the pools that select its routers. What an operator makes of an endpoint picker selects
        workers: of those routers nobody knows.
        """
        routed = self.state.routed
        pools = (*routed.pools, *routed.retiring) if routed is not None else ()
        return pools if all(pool.ours for pool in pools) else ()

    def calls(self, routers: Iterable[RouterPod]) -> Iterator[RouterCall]:
        """Say it to each router that has an address already."""
        terms = self.state.accepted.terms.router_policy
        for router in routers:
            if router.address:
                yield RouterCall(router, terms, self.key.namespace, self.policy)


@dataclass
class PolicySender:
    """One round of calls to all routers, and what each of them said."""

    output: Repository
    place: OutputSettings
    pods: Pods
    routers: Routers
    seen: dict[WorkloadKey, RoutersSeen] = field(default_factory=dict)
    """By workload; there is nothing of one whose routers the cluster does not show."""

    def acknowledgements(self) -> Mapping[WorkloadKey, RoutersSeen]:
        """Tell all, and give what they said; where the output cannot be read now, nobody is told anything."""
        with suppress(Transient):
            self.send()
        return self.seen

    def send(self) -> None:
        """Have every router hold what the output says now."""
        selected = dict(self._selected(self._sent()))
        if not selected:
            return
        # Who has slept over these questions puts what stands there now, and nothing older (R19).
        sent = [one for one in self._sent() if one.key in selected]
        heard = self.routers.send([call for one in sent for call in one.calls(selected[one.key])])
        # A pod that came meanwhile, or has started anew, was told nothing.
        for key, routers in self._selected(sent):
            pods = {router.pod for router in selected[key]}
            self.seen[key] = RoutersSeen(routers, tuple(one for one in heard if one.call.router.pod in pods))

    def _selected(self, sent: Iterable[Sent]) -> Iterator[tuple[WorkloadKey, tuple[RouterPod, ...]]]:
        """Give the routers that the pools of each workload select now."""
        for one in sent:
            with suppress(ClusterUnavailable):
                pods = [pod for pool in one.pools for pod in self.pods(one.key.namespace, pool.selector)]
                yield one.key, tuple(routers_of(pods))

    def _sent(self) -> list[Sent]:
        """Read what routers are told, as the output stands at this moment."""
        ref = f"refs/heads/{self.place.branch}"
        head = self.output.refs(ref).get(ref)
        if head is None:
            return []
        self.output.fetch({ref: head})
        output = read_output(self.output, head, self.place.root)
        found = (
            _read(output, *place) for place in sorted(_routed(output)) if output.holds(*place, fence.BODY)
        )
        return [one for one in found if one is not None]


def _routed(output: Output) -> Collection[tuple[str, str]]:
    """Name the workloads that may have routers: of thousands few have a route, and one file lists those."""
    listed = output.head is not None and output.repository.tree(output.head, output.path("_traffic"))
    return output.routed() & output.folders.keys() if listed else output.folders


def _read(output: Output, namespace: str, name: str) -> Sent | None:
    """Read one workload; None where its record cannot be used, or fits another policy than stands there."""
    key = WorkloadKey(namespace, kind_of(output, namespace, name) or "", name)
    files = dict(output.files(namespace, name, (rollout_file.NAME, fence.BODY)))
    policy = fence.to_put(key, files)
    return Sent(key, rollout_file.read(key, files).state, policy) if policy is not None else None
