"""An autoscaled ModelServing under the Parallel strategy, from the files that a user writes."""

from math import ceil

from tests import gitrepo
from tests.journeys.cases import GATEWAY, MODEL_SERVING
from tests.servers.autoscaling import HpaPlayer
from tests.servers.gateways import CONTROLLER, GatewayPlayer, create_gateway

OLD, NEW, NEWER = "vllm:1.0.0", "vllm:2.0.0", "vllm:3.0.0"
API_VERSION, NAME_LABEL = "workload.serving.volcano.sh/v1alpha1", "modelserving.volcano.sh/name"
COUNTED_WORKLOAD = MODEL_SERVING % (3, "ServingGroupRollingUpdate", 1)
WORKLOAD = COUNTED_WORKLOAD.replace("\n  replicas: 3", "")
POLICY = """\
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {name: chat, namespace: serving}
spec:
  workload: ModelServing/chat
  strategy: Parallel
  renames: Accepted
  replicasFrom: Cluster
  steps: [1, 50%, 100%]
"""
ROUTED_POLICY = POLICY.replace("[1, 50%, 100%]", "[{replicas: 50%, traffic: {weight: 50}}, 100%]") + (
    f"  {GATEWAY % 'server'}\n"
)
HPA = """\
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: chat, namespace: serving}
spec:
  scaleTargetRef: {apiVersion: workload.serving.volcano.sh/v1alpha1, kind: ModelServing, name: chat}
  minReplicas: 2
  maxReplicas: 9
"""


def image_of(serving):
    return serving["spec"]["template"]["roles"][0]["entryTemplate"]["spec"]["containers"][0]["image"]


class AutoscaledScenario:
    """The load needs `demand` groups. The autoscaler gives its target those for its share of the traffic."""

    def __init__(self, stage, files=None, *, routed=False):
        """`stage.players` must hold Kthena's controller. A file that is None is left out."""
        self.stage, self.demand, self.history = stage, 4, []
        stage.settings["timeout"], stage.pace = "60s", 120
        self.hpa = HpaPlayer(stage.server, stage.namespace, self._wanted)
        stage.players = [self.hpa, *stage.players, self]
        if routed:
            create_gateway(stage.server, CONTROLLER, stage.namespace, "inference-gateway")
            stage.players.append(GatewayPlayer(stage.server, stage.namespace))
        self.routed, policy = routed, ROUTED_POLICY if routed else POLICY
        self.commit({"chat.yaml": WORKLOAD, "policy.yaml": policy, "autoscaler.yaml": HPA, **(files or {})})

    def commit(self, files):
        here = f"namespace: {self.stage.namespace}"
        self.stage.team.commit(
            {name: text.replace("namespace: serving", here) for name, text in files.items() if text}
        )

    def rest(self):
        """Merge every gate until the workload is stable, and let the cluster follow."""
        self.stage.until("Stable")
        self.stage.turn()
        return self

    def offer(self, old=OLD, new=NEW):
        """Change the image, and run until the first gate is open."""
        self.history.clear()
        self.stage.change(old, new)
        return self.until(self.stage.gates)

    def step(self):
        """Merge the open gate, and run until the next one is open."""
        self.stage.merge()
        self.stage.turn()
        return self.until(self.stage.gates)

    def until(self, holds):
        for _ in range(20):
            report = self.stage.turn()
            if holds():
                return self
        raise AssertionError((self.stage.said, self.history, report and report.seen.findings))

    def tick(self):
        self.history.append(self.sizes)

    def _list(self, api, plural):
        path = f"/apis/{api}/namespaces/{self.stage.namespace}/{plural}"
        return self.stage.server.ask("GET", path).body["items"]

    @property
    def sizes(self):
        """The desired groups of each live ModelServing, by its image."""
        return {image_of(each): each["spec"]["replicas"] for each in self._list(API_VERSION, "modelservings")}

    @property
    def autoscaler(self):
        """The image that the user's HorizontalPodAutoscaler scales, and its minimum."""
        spec = self.stage.live("HorizontalPodAutoscaler", "chat")["spec"]
        return image_of(self.stage.live("ModelServing", spec["scaleTargetRef"]["name"])), spec["minReplicas"]

    def _wanted(self, name):
        servings = self._list(API_VERSION, "modelservings")
        shares = {each["metadata"]["name"]: each["spec"]["replicas"] for each in servings}
        for route in self._list("gateway.networking.k8s.io/v1", "httproutes") if self.routed else ():
            shares = {
                self.stage.live("Service", backend["name"])["spec"]["selector"][NAME_LABEL]: backend["weight"]
                for backend in route["spec"]["rules"][-1]["backendRefs"]
            }
        return ceil(self.demand * shares.get(name, 0) / (sum(shares.values()) or 1))

    def published_counts(self):
        """Return every count of groups that a commit of the output has written."""
        log = gitrepo.git(self.stage.team.output, "log", "-p", "main", "--", "*/modelserving*.yaml")
        return {int(line.split()[-1]) for line in log.splitlines() if line.startswith("+  replicas:")}

    def assert_safe(self, capacity=4):
        """Check that capacity never fell since the offer, and that no object ever had two autoscalers."""
        assert min(sum(sizes.values()) for sizes in self.history) >= capacity, self.history
        assert all(len(set(targets.values())) == len(targets) for targets in self.hpa.targets)
