"""The rollouts that are recorded with each release: an example, its policy, and the pipeline's settings."""

from dataclasses import dataclass, field

from tests.reconcile.support.deployments import deployment, dump
from tests.reconcile.support.services import GRAPH, SERVING, graph, model_serving, rollout, service
from tests.workloads.routes.pickers import fleet, specs

PRESETS = "  soak: 10m\n  checks: [errors, {preset: ttft, max: 1, onFailure: Rollback}]\n"
QUERY = """\
  soak: 10m
  checks: [{name: queue, query: 'max(queue{ {pods} }) or vector(0)', max: 5, onFailure: Rollback}]
"""
GRAPH_POLICY = """\
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {name: answers, namespace: serving}
spec:
  workload: dgd/answers
"""
RELEASE_GROUPS = (
    "  releaseGroups: [{name: all, components: [Frontend, Decode], revisionAffinity: required}]\n"
)
NO_SURGE = "  capacity: {maxSurge: 0, maxUnavailable: 1}\n"
DOWNTIME = "  capacity: {maxSurge: 0, maxUnavailable: 1, downtime: Accepted}\n"
V1_1 = {"kthena": "v1.1"}
"""The releases up to 0.6.0 were recorded with `kthena: main`, for which this is the upgrade step."""
COORDINATED = {"type: RoleRollingUpdate\n": "type: RoleRollingUpdate\n    roleCoordination: {maxSkew: 50%}\n"}
KNOWS_COORDINATION = {**V1_1, "knownFields": ["spec.rolloutStrategy.roleCoordination"]}
SHARED_LABEL = {
    "      entryTemplate:\n": "      entryTemplate:\n        metadata: {labels: {app: chat}}\n",
    "modelserving.volcano.sh/name: chat": "app: chat",
}
DEFAULT_ROLES = "    multinode: {nodeCount: 2}\n    roles: [{name: leader}, {name: worker}]\n"
IMAGE = "registry.example.com/vllm:0.10.1"
FIRST_IMAGE = "registry.example.com/vllm:0.10.97"
UPDATE_IMAGE = "registry.example.com/vllm:0.10.98"
PROBE = "  checks: [{preset: probe, onFailure: Rollback}]\n"
PLANNER = f"""\
  - name: Planner
    type: planner
    replicas: 1
    podTemplate: {{spec: {{containers: [{{name: main, image: {IMAGE} }}]}}}}
"""
FULL_PROBE = """\
  soak: Auto
  checks: [{preset: probe, onFailure: Rollback, compareAnswers: true, loadTest: true}]
"""
LOAD_BALANCER = {"type": "LoadBalancer", "loadBalancerClass": "service.k8s.aws/nlb"}
CONFIG_AND_POLICY = """\
apiVersion: v1
kind: ConfigMap
metadata: {name: chat, namespace: serving}
data: {old-key: example}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: chat, namespace: serving}
spec:
  podSelector: {matchLabels: {app: chat}}
  ingress: [{ports: [{port: 8000}]}]
"""
AUTOSCALER = """\
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: chat, namespace: serving}
spec:
  scaleTargetRef: {apiVersion: workload.serving.volcano.sh/v1alpha1, kind: ModelServing, name: chat}
  minReplicas: 4
  maxReplicas: 8
"""
TWO_GPUS = {"nvidia.com/gpu: 1": "nvidia.com/gpu: 2"}
KEY_VARIABLE = {"name": "MODE", "valueFrom": {"configMapKeyRef": {"name": "chat", "key": "old-key"}}}


@dataclass(frozen=True)
class Scenario:
    example: str = ""
    appended: dict[str, str] = field(default_factory=dict)
    """Text that is added to the example's files, by file name."""
    settings: dict[str, object] = field(default_factory=dict)
    cluster: bool = False
    replaced: dict[str, str] = field(default_factory=dict)
    """Text that is replaced in the example's files."""
    lacks_room: bool = False
    """Whether the update's pods get no node until the rollout has been postponed."""
    is_probed: bool = False
    planned_workers: int = 0
    """The number of workers that a planner sets before the update."""
    edited: dict[str, str] = field(default_factory=dict)
    """Text that the update replaces, besides the image's tag."""
    changes_answers: bool = False
    """Whether the update's engine has other token probabilities than stable's."""
    sleeps: bool = False
    """Whether the update is committed at zero replicas, and scaled up afterwards."""
    forces_abort: bool = False
    awaited_keys: tuple[str, ...] = ()
    """Short-lived keys of the stored state. Each gets a snapshot when the update first stores it."""
    follows_staging: bool = False
    """Whether the pipeline is `after` another, which the update passes behind a revision that it skips."""
    overridden_step: str = ""
    """The step with which `promote --override` starts each rollout, while that other pipeline idles."""
    has_crashing_stable: bool = False
    edited_after_abort: dict[str, str] = field(default_factory=dict)
    """Text that a last commit replaces, while it keeps the aborted image."""


def deployment_files(replicas, steps, policy, **container):
    value = deployment(
        IMAGE, replicas=replicas, readinessProbe={"httpGet": {"path": "/health", "port": 8000}}, **container
    )
    return {
        "chat.yaml": dump(value),
        "service.yaml": service({"app": "chat"}),
        "rollout.yaml": rollout("Deployment", "Service/chat", steps, proof="Cluster") + policy,
    }


def graph_files(policy, components=""):
    return {
        "chat.yaml": graph(IMAGE, frontends=2) + components,
        "rollout.yaml": rollout(GRAPH, "Service/chat-frontend") + policy,
    }


def pool_files():
    policy = specs.rollout("implementation: istio, endpointPicker: {template: chat-epp}")
    files = specs.files(chat=fleet.pairs(), pool=fleet.ONE_PORT, rollout=f"{policy}  steps: [50%, 100%]\n")
    return {path.removeprefix("specs/"): text for path, text in files.items()}


def on_kthena_router(model, policy, replicas):
    """Return the arguments of a cluster scenario in two steps. The router needs a model name for each."""
    replaced = {
        **SHARED_LABEL,
        "modelName: chat": f"modelName: {model}",
        "chat-legal": f"{model}-legal",
        "  - {name: canary": "  # ",
        "  - {name: tenth": "  # ",
        "replicas: 4": f"replicas: {replicas}",
    }
    appended = {"rollout.yaml": f"  proof: Cluster\n{policy}{QUERY}"}
    return {"example": "12-kthena-router", "appended": appended, "cluster": True, "replaced": replaced}


SCENARIOS = {
    "groups": Scenario("14-in-place", {"policy.yaml": PRESETS}, V1_1),
    "config": Scenario("10-engine-config"),
    "config-ignored": Scenario("10-engine-config", settings={"others": "Ignore"}),
    "groups-default": Scenario("14-in-place"),
    "roles": Scenario("02-role-by-role", settings=V1_1),
    "roles-default": Scenario("02-role-by-role"),
    "traffic": Scenario("05-canary-by-requests", {"rollout.yaml": PRESETS}, V1_1),
    "traffic-default": Scenario("05-canary-by-requests"),
    "parallel": Scenario("07-parallel", {"policy.yaml": PRESETS}),
    "graph": Scenario("04-dynamo-graph", {"rollout.yaml": GRAPH_POLICY + PRESETS}),
    "graph-traffic": Scenario("06-graph-by-requests", {"rollout.yaml": PRESETS}),
    "no-surge": Scenario("06-graph-by-requests", {"rollout.yaml": NO_SURGE + PRESETS}),
    "coordinated": Scenario(
        "02-role-by-role", settings=KNOWS_COORDINATION, replaced={**COORDINATED, "replicas: 4": "replicas: 2"}
    ),
    "coordinated-parallel": Scenario(
        "02-role-by-role",
        settings=KNOWS_COORDINATION,
        replaced={**COORDINATED, "  soak:": "  strategy: Parallel\n  renames: Accepted\n  soak:"},
    ),
    "graph-roles": Scenario(
        "04-dynamo-graph",
        {"rollout.yaml": GRAPH_POLICY + RELEASE_GROUPS},
        {"knownFields": ["spec.components.roles"]},
        replaced={"    type: decode\n": f"    type: decode\n{DEFAULT_ROLES}"},
    ),
    "plain-init": Scenario(
        "12-kthena-router", {"rollout.yaml": f"  cleanup: Deadline\n{PRESETS}"}, replaced=SHARED_LABEL
    ),
    "downtime": Scenario(
        "12-kthena-router",
        {"rollout.yaml": DOWNTIME},
        replaced={**SHARED_LABEL, "replicas: 4": "replicas: 1"},
    ),
    "service": Scenario(
        appended={
            "chat.yaml": model_serving(IMAGE, app="chat"),
            "service.yaml": service({"app": "chat"}),
            "rollout.yaml": rollout(SERVING, "Service/chat") + PRESETS,
        }
    ),
    "graph-service": Scenario(appended=graph_files(PRESETS)),
    "graph-planner": Scenario(appended=graph_files(PRESETS, PLANNER)),
    "pool-roles": Scenario(appended=pool_files(), replaced={":v0.10": ":0.10"}),
    "queued": Scenario("07-parallel", {"policy.yaml": PRESETS}, follows_staging=True),
    "overridden": Scenario("07-parallel", follows_staging=True, overridden_step="1"),
    "vetoed": Scenario("07-parallel", edited_after_abort=TWO_GPUS),
    "fewer-groups": Scenario("14-in-place", settings=V1_1, edited={"replicas: 4": "replicas: 3"}),
    "fewer-parallel": Scenario("07-parallel", edited={"replicas: 4": "replicas: 3"}),
    "resized": Scenario("07-parallel", edited={**TWO_GPUS, "replicas: 4": "replicas: 2"}),
    "resized-limits": Scenario(
        "14-in-place",
        {"policy.yaml": "  replicasFrom: Cluster\n", "autoscaler.yaml": AUTOSCALER},
        replaced={"[1, 50%, 100%]": "[100%]"},
        edited={**TWO_GPUS, "minReplicas: 4": "minReplicas: 2", "maxReplicas: 8": "maxReplicas: 4"},
    ),
    "cluster-deployment-lost": Scenario(
        appended=deployment_files(2, ["50%", "100%"], QUERY), cluster=True, has_crashing_stable=True
    ),
    "cluster-graph-planner": Scenario(
        appended=graph_files(f"  proof: Cluster\n{QUERY}", PLANNER), cluster=True, planned_workers=4
    ),
    "cluster-deployment": Scenario(appended=deployment_files(2, ["50%", "100%"], QUERY), cluster=True),
    "cluster-deployment-downtime": Scenario(
        appended=deployment_files(1, ["100%"], f"  soak: 10m\n{DOWNTIME}{PROBE}"),
        cluster=True,
        is_probed=True,
    ),
    "cluster-deployment-recreate": Scenario(
        appended=deployment_files(
            1, ["100%"], FULL_PROBE, command=["vllm", "serve", "chat"], args=["--max-model-len=8192"]
        ),
        replaced={"  renames: Accepted\n": "", "  route: Service/chat\n": "", "Parallel": "Recreate"},
        edited={"len=8192": "len=4096"},
        cluster=True,
        is_probed=True,
        changes_answers=True,
    ),
    "cluster-deployment-balanced": Scenario(
        appended=deployment_files(2, ["50%", "100%"], FULL_PROBE)
        | {"service.yaml": service({"app": "chat"}, **LOAD_BALANCER)},
        replaced={"loadTest: true": "loadTest: true, contextLength: 2048, answerChanges: [cpuOffload]"},
        cluster=True,
        is_probed=True,
        forces_abort=True,
        awaited_keys=("joining",),
    ),
    "cluster-deployment-edits": Scenario(
        appended=deployment_files(2, ["100%"], QUERY, env=[KEY_VARIABLE])
        | {"others.yaml": CONFIG_AND_POLICY},
        edited={"8000": "8080", "old-key": "new-key"},
        cluster=True,
    ),
    "cluster-deployment-asleep": Scenario(
        appended=deployment_files(2, ["50%", "100%"], QUERY), cluster=True, sleeps=True
    ),
    "cluster-rounds": Scenario(
        "05-canary-by-requests",
        {"rollout.yaml": f"  proof: Cluster\n{QUERY}"},
        V1_1,
        cluster=True,
        replaced={"  - {name: canary": "  # ", "  - {name: tenth": "  # "},
        awaited_keys=("goal",),
    ),
    "cluster-once": Scenario(**on_kthena_router("once", "  gate: Once\n", 4)),
    "cluster-postponed": Scenario(
        **on_kthena_router("postponed", f"  gate: Once\n{NO_SURGE}", 2), lacks_room=True
    ),
    "cluster-downtime": Scenario(**on_kthena_router("downtime", DOWNTIME, 1), lacks_room=True),
    "cluster-groups": Scenario("14-in-place", {"policy.yaml": QUERY}, V1_1, cluster=True),
    "cluster-graph-traffic": Scenario("06-graph-by-requests", {"rollout.yaml": QUERY}, cluster=True),
    "cluster-graph-in-place": Scenario(
        "04-dynamo-graph",
        {"rollout.yaml": f"{GRAPH_POLICY}  strategy: InPlace\n  steps: [1, 100%]\n{QUERY}"},
        {"dynamo": "proposal"},
        cluster=True,
    ),
}
