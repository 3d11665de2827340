"""Send the router policies on the output branch to the router pods.

A policy tells the routers of each revision which workers to use. Routers keep it in memory and lose it on
restart, so it is sent to all of them again before every pass (one poll-and-reconcile run). Their responses
are the acknowledgements that a rollout waits for.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field

from gitops_rollout.api.errors import ClusterUnavailable, Transient
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.router.calls import RouterCall, RouterPod
from gitops_rollout.api.settings.settings import OutputSettings
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.observe.routing.router_acknowledgements import RouterReplies, active_router_pods
from gitops_rollout.infra.ports import Repository, Routers
from gitops_rollout.output.listing import Output, read_output, read_workload_kind
from gitops_rollout.planner.routers import delivery
from gitops_rollout.planner.state import rollout_file
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.router_bindings import ROUTER_POLICY_PATH
from gitops_rollout.workloads.routes.pools import Pool

ListPods = Callable[[str, Mapping[str, str]], Sequence[Object]]
"""Lists the pods of a namespace that match a label selector. Raises ClusterUnavailable."""


@dataclass(frozen=True, slots=True)
class PublishedPolicy:
    """The router policy of one workload at the head of the output branch. `policy` is version and body."""

    key: WorkloadKey
    state: State
    policy: tuple[int, bytes]

    @property
    def pools(self) -> tuple[Pool, ...]:
        """Return the pools (route backends) that select the workload's routers, including unreferenced ones.

        Return none if any pool is not written by the service (`Pool.ours`). The operator creates such a pool
        for an endpoint picker, and it selects workers, so the routers cannot be found through it.
        """
        routed = self.state.routed
        pools = (*routed.pools, *routed.retiring) if routed is not None else ()
        return pools if all(pool.ours for pool in pools) else ()

    def calls(self, routers: Iterable[RouterPod]) -> Iterator[RouterCall]:
        """Yield a call that sends the policy to each router that already has an address."""
        settings = self.state.accepted.parsed_policy.router_policy
        for router in routers:
            if router.address:
                yield RouterCall(router, settings, self.key.namespace, self.policy)


@dataclass
class PolicySender:
    """Performs one round of calls to all routers and keeps their responses."""

    output: Repository
    output_settings: OutputSettings
    list_pods: ListPods
    routers: Routers
    replies: dict[WorkloadKey, RouterReplies] = field(default_factory=dict)
    """The routers and responses by workload. A workload whose pods could not be listed is missing."""

    def acknowledgements(self) -> Mapping[WorkloadKey, RouterReplies]:
        """Send the policies and return the responses.

        A transient error, such as a failed fetch, is ignored.
        """
        with suppress(Transient):
            self.send()
        return self.replies

    def send(self) -> None:
        """Send the current policy of each workload to all its routers."""
        selected = dict(self._find_routers(self._read_policies()))
        if not selected:
            return
        # Read the branch again: listing pods may have taken long, and an outdated policy must not be sent.
        workloads = [workload for workload in self._read_policies() if workload.key in selected]
        responses = self.routers.send(
            [call for workload in workloads for call in workload.calls(selected[workload.key])]
        )
        # List the pods again, so that a router which appeared or restarted meanwhile counts as
        # unacknowledged.
        for key, routers in self._find_routers(workloads):
            pods = {router.uid for router in selected[key]}
            self.replies[key] = RouterReplies(
                routers, tuple(response for response in responses if response.call.router.uid in pods)
            )

    def _find_routers(
        self, workloads: Iterable[PublishedPolicy]
    ) -> Iterator[tuple[WorkloadKey, tuple[RouterPod, ...]]]:
        """Yield the routers that each workload's pools select now."""
        for workload in workloads:
            with suppress(ClusterUnavailable):
                pods = [
                    pod
                    for pool in workload.pools
                    for pod in self.list_pods(workload.key.namespace, pool.selector)
                ]
                yield workload.key, tuple(active_router_pods(pods))

    def _read_policies(self) -> list[PublishedPolicy]:
        """Fetch the output branch and read the router policies at its head."""
        ref = f"refs/heads/{self.output_settings.branch}"
        head = self.output.refs(ref).get(ref)
        if head is None:
            return []
        self.output.fetch({ref: head})
        output = read_output(self.output, head, self.output_settings.root)
        workloads = (
            _read_policy(output, namespace, name)
            for namespace, name in sorted(_routed_workloads(output))
            if output.has_file(namespace, name, ROUTER_POLICY_PATH)
        )
        return [workload for workload in workloads if workload is not None]


def _routed_workloads(output: Output) -> Collection[tuple[str, str]]:
    """Return the workloads that may have routers.

    Few of possibly thousands of workloads have a route, so the index in `_traffic` is used if it exists.
    """
    has_index = output.head is not None and output.repository.tree(output.head, output.path("_traffic"))
    return output.routed_workloads() & output.workload_trees.keys() if has_index else output.workload_trees


def _read_policy(output: Output, namespace: str, name: str) -> PublishedPolicy | None:
    """Read one workload's policy. Return None if its rollout file is unusable or records another policy."""
    key = WorkloadKey(namespace, read_workload_kind(output, namespace, name) or "", name)
    files = dict(output.files(namespace, name, (rollout_file.NAME, ROUTER_POLICY_PATH)))
    policy = delivery.policy_to_send(key, files)
    return (
        PublishedPolicy(key, rollout_file.parse_rollout_file(key, files).state, policy)
        if policy is not None
        else None
    )
