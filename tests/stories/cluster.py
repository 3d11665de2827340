"""A cluster in memory. Pods start and stop only when the story lets time pass, and are then ready at once."""

from dataclasses import dataclass, field

from tests.reconcile.support.deployments import list_pods
from tests.reconcile.support.observed import MemoryCluster
from tests.servers.kthena import KthenaPlayer

_COUNTS = ("replicas", "updatedReplicas", "readyReplicas", "availableReplicas")


@dataclass
class Cluster(MemoryCluster):
    applied: dict = field(default_factory=dict)
    controllers: dict = field(default_factory=dict)

    def sync(self, manifests):
        """Apply and prune as a sync tool does, and run the controllers."""
        wanted = {(f"{value['kind'].lower()}s", value["metadata"]["name"]): value for value in manifests}
        for value in manifests:
            if value["kind"] == "Deployment":
                for pod in list_pods(value):
                    wanted["pods", pod["metadata"]["name"]] = {"apiVersion": "v1", "kind": "Pod", **pod}
        if wanted == self.applied:
            return
        for key in self.applied.keys() - wanted.keys():
            del self.objects[key]
        for (plural, name), value in wanted.items():
            if value != self.applied.get((plural, name)):
                self._apply(plural, name, value)
        self.applied = wanted
        for controller in self.controllers.values():
            controller.settle()
            controller.tick()

    def _apply(self, plural, name, value):
        self.write(plural, value)
        live = self.objects[plural, name]
        if plural == "deployments":
            counts = dict.fromkeys(_COUNTS, value["spec"]["replicas"])
            live["status"] = {"observedGeneration": live["metadata"]["generation"], **counts}
        elif plural == "modelservings" and name not in self.controllers:
            self.controllers[name] = KthenaPlayer(self, "serving", name)
