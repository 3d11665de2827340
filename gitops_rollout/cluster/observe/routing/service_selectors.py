"""Compare the live Services that follow a rollout with their published selectors."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from gitops_rollout.api.json_values import Object, at, mapping
from gitops_rollout.cluster.observe.read_results import Live, Unreadable
from gitops_rollout.cluster.observe.routing.live_traffic import last_spec_write
from gitops_rollout.planner.state.facts import Answer, Finding, LiveTraffic
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.traffic.selected_revisions import list_route_services, published_selectors
from gitops_rollout.workloads.observation.ports import PodPorts, list_client_ports, target_of


@dataclass(frozen=True, slots=True)
class LiveServices:
    namespace: str
    state: State
    live: Mapping[str, Live]

    def check(self) -> Finding:
        """Check that each Service has its published selector. Only those of the route have to exist."""
        for name, selector in published_selectors(self.state).items():
            live = self.live.get(name)
            if isinstance(live, Unreadable):
                return live.finding
            if live is None and name in list_route_services(self.state):
                return Finding(Answer.NO, f"Service {name} is not in the cluster")
            if live is not None and at(live, "spec", "selector") != selector:
                return Finding(
                    Answer.NO,
                    f"Service {name} does not have its published selector yet",
                    inspect_command=f"kubectl get service {name} -n {self.namespace} -o wide",
                )
        return Finding(Answer.YES)

    @property
    def are_outdated(self) -> bool:
        return self.check().answer is Answer.NO

    @property
    def of_route(self) -> list[Object]:
        """Return the live Services that are the route."""
        services = (self.live.get(name) for name in list_route_services(self.state))
        return [live for live in services if isinstance(live, dict)]

    def find_fault(self, ready_pods: Sequence[tuple[Object, PodPorts]]) -> str:
        """Explain why a Service of the route leads to none of these pods; else ""."""
        for name in list_route_services(self.state) if ready_pods else ():
            title = f"Service {name}"
            service = self.live.get(name)
            if service is None:
                return f"{title} is not in the cluster"
            if isinstance(service, Unreadable):
                continue
            selector = mapping(at(service, "spec", "selector")).items()
            selected = [
                ports
                for pod, ports in ready_pods
                if selector <= mapping(at(pod, "metadata", "labels")).items()
            ]
            # In a rollout, the selected revision may be the one that loads.
            if not selected and self.state.candidate is None:
                return f"{title} selects no ready pod"
            targets = [*map(target_of, list_client_ports(service))]
            if selected and targets and all(ports.is_closed(each) for ports in selected for each in targets):
                return f"{title} sends to port {targets[0]}, which none of its pods declares"
        return ""

    def read_traffic(self, ready_pods: Mapping[str, Sequence[Object]]) -> LiveTraffic | None:
        """Describe a Service route by each revision's share of the ready pods that it selects."""
        if not self.of_route:
            return None
        selector = mapping(at(self.of_route[0], "spec", "selector")).items()
        counts = {
            revision: sum(selector <= mapping(at(pod, "metadata", "labels")).items() for pod in pods)
            for revision, pods in ready_pods.items()
        }
        total = sum(counts.values())
        shares = {revision: round(100 * count / total) for revision, count in counts.items() if count}
        return LiveTraffic(
            shares, is_current=not self.are_outdated, changed_at=max(map(last_spec_write, self.of_route))
        )
