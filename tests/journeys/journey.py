"""Run one journey, a whole rollout from YAML to its final state.

Git, the API server and Prometheus are real. The controllers, the kubelet and the gateway are stand-ins.
"""

from dataclasses import replace
from datetime import UTC, datetime, timedelta

from gitops_rollout.api.controllers import Dynamo, Kthena
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.reconcile.report.workload_status import status_of
from tests import gitrepo
from tests.cluster.conftest import stage_example
from tests.cluster.support.stage import KthenaPlayers
from tests.journeys.cases import REPLICAS, policy_yaml, workload_yaml
from tests.reconcile.support.world import list_warnings
from tests.servers.crds import DYNAMO, install_crds
from tests.servers.dynamo import DynamoPlayer
from tests.servers.gateways import CONTROLLER, GATEWAY, GatewayPlayer, create_gateway
from tests.servers.kthena import MERGE, KthenaPlayer

OLD, NEW = "1.0.0", "2.0.0"
PASS_SECONDS = 300
MAX_PASSES = 40


def version(pod):
    return pod["spec"]["containers"][0]["image"].rpartition(":")[2]


def _health_of(pod):
    """Leave out the rest of the status: a new address is no change of readiness."""
    return pod["status"].get("conditions"), pod["status"].get("containerStatuses")


def is_worker(pod):
    return not {"frontend", "proxy"} & set(pod["metadata"]["name"].split("-"))


class Journey:
    def __init__(self, case, server, folder, exporter):
        self.warnings = set()
        self.case, self.server, self.exporter = case, server, exporter
        settings = {"kthena": "v1.0" if case.strategy == "all-groups" else "v1.1"}
        if exporter:
            settings["metrics"] = {"url": exporter.url}
        install_crds(server, DYNAMO)
        self.stage = stage = stage_example(server, folder, "14-in-place", **settings)
        stage.settings["timeout"] = "60s"
        # In the past, because Prometheus may refuse samples from the future.
        stage.now, stage.pace = datetime.now(UTC) - timedelta(days=1), PASS_SECONDS
        files = {"chat.yaml": workload_yaml(case), "policy.yaml": policy_yaml(case)}
        namespace = f"namespace: {stage.namespace}"
        stage.team.commit(
            {name: text.replace("namespace: serving", namespace) for name, text in files.items()}
        )
        create_gateway(server, CONTROLLER, stage.namespace, "inference-gateway")
        self.operator = self._make_operator()
        self.pods, self.ready_pods, self.ages, self.statuses = [], [], {}, {}
        self.route_spec, self.selectors = None, [{}]
        self.changed, self.blips, self.blip_due = False, 0, False
        self.capacity, self.states, self.log = [], [], []

    def _make_operator(self):
        strategy, where = self.case.strategy, (self.server, self.stage.namespace)
        if self.case.is_graph:
            return DynamoPlayer(*where, Dynamo.PROPOSAL if strategy == "InPlace" else Dynamo.MANAGED)
        if strategy == "Parallel":
            return KthenaPlayers(self.stage)
        kthena = Kthena.V1_0 if strategy == "all-groups" else Kthena.V1_1
        return KthenaPlayer(*where, "chat", kthena, by_role=strategy == "roles")

    @property
    def _players(self):
        return self.operator.known.values() if isinstance(self.operator, KthenaPlayers) else [self.operator]

    def run(self):
        """Publish the old version, change the image, and run until the workload is at rest again."""
        self._run_until_rest()
        self.stage.merged.clear()
        self.warnings.clear()
        self.capacity, self.states, self.changed = [], [], True
        first, start = gitrepo.head(self.stage.team.output), self.stage.now
        self.old_templates = {pod.made_from for player in self._players for pod in player.controller.pods}
        self.stage.change(OLD, NEW)
        self.status = self._run_until_rest()
        self.minutes = (self.stage.now - start) / timedelta(minutes=1)
        count = gitrepo.git(self.stage.team.output, "rev-list", "--count", "--first-parent", f"{first}..main")
        self.commits = int(count)
        return self

    def _run_until_rest(self):
        stage = self.stage
        for _ in range(MAX_PASSES):
            self._advance_cluster()
            result = stage.once()
            assert not result.refused, (result.problems, [report.problems for report in result.workloads])
            report = next(iter(result.workloads), None) or stage.stands()
            status = status_of(report)
            self.states.append(status.reason)
            self.warnings |= list_warnings(result)
            self.log.append(
                f"{stage.now:%H:%M} {self.capacity[-1]} [{report.change_summary}] {status.message}"
            )
            if status.reason in ("Stable", "Failed") and not report.change_summary:
                return status
            self.blip_due = status.reason == "Soaking" or not self.case.soak
            if report.gate_branch:
                stage.merge()
        raise AssertionError("the rollout never ended:\n" + "\n".join(self.log))

    def _advance_cluster(self):
        stage = self.stage
        stage.sync()
        if self.case.route:
            self._follow_route()
        for _ in range(2):  # one reconciliation deletes a pod, and the next replaces it
            self._hold_failing_pods()
            self.operator.tick()
            self.pods = self._list("/api/v1", "pods")
            self.capacity.append(self._count_serving([pod for pod in self.pods if self._is_ready(pod)]))
        self._write_pod_statuses()
        self.capacity.append(self._count_serving(self.ready_pods))
        if self.exporter:
            routed = self._routed_versions()
            behaviours = {OLD: "healthy", NEW: self.case.fate}
            pods = [
                (pod, behaviours[version(pod)] if version(pod) in routed else "idle")
                for pod in self.ready_pods
                if version(pod) in behaviours
            ]
            self.exporter.export(pods, stage.now, stage.now + timedelta(seconds=PASS_SECONDS))

    def _list(self, api, plural):
        return self.server.ask("GET", f"{api}/namespaces/{self.stage.namespace}/{plural}").body["items"]

    def _is_ready(self, pod):
        fate, age = self.case.fate, self.ages.get(pod["metadata"]["uid"], 0)
        if not is_worker(pod):
            return True
        if version(pod) == OLD:
            return not (fate == "stable-down" and self.changed)
        return not self._never_ready and (fate != "crash-loop" or age % 2 == 0)

    @property
    def _never_ready(self):
        # Without a soak, a revision that is Ready once may rightly finish before its first crash.
        return self.case.fate == "never-ready" or (self.case.fate == "crash-loop" and not self.case.soak)

    def _hold_failing_pods(self):
        """Make the controllers count failing pods against maxUnavailable."""
        failing = self._never_ready or not all(
            self._is_ready(pod) for pod in self.pods if version(pod) == NEW
        )
        if not (self.changed and failing):
            return

        def hold(replica):
            return replica if replica.made_from in self.old_templates else replace(replica, ticks_to_ready=2)

        for player in self._players:
            controller = player.controller
            controller.startup_ticks = int(self._never_ready)
            if self.case.is_graph:
                for key, replicas in controller.running.items():
                    if key[1] == "Worker":
                        controller.running[key] = tuple(hold(pod) for pod in replicas)
            else:
                replicas = controller.instances if player.by_role else controller.groups
                replicas.update({key: hold(pod) for key, pod in replicas.items()})

    def _write_pod_statuses(self):
        self.ready_pods = []
        for pod in self.pods:
            uid, candidate = pod["metadata"]["uid"], is_worker(pod) and version(pod) == NEW
            ready, age = self._is_ready(pod), self.ages.get(uid, 0)
            if self.case.fate == "blip" and candidate and age and self.blip_due and not self.blips:
                ready, self.blips = False, 1
            restarts = (age + 1) // 2 if candidate and self.case.fate == "crash-loop" else 0
            self.ages[uid] = age + 1
            self.ready_pods += [pod] if ready else []
            if self.statuses.get(uid) != (ready, restarts, _health_of(pod)):
                self.statuses[uid] = ready, restarts, self._write_status(pod, ready, restarts)

    def _write_status(self, pod, ready, restarts):
        condition = {
            "type": "Ready",
            "status": str(ready),
            "lastTransitionTime": format_timestamp(self.stage.now),
        }
        container = {**pod["status"]["containerStatuses"][0], "ready": ready, "restartCount": restarts}
        path = f"/api/v1/namespaces/{self.stage.namespace}/pods/{pod['metadata']['name']}/status"
        status = {"conditions": [condition], "containerStatuses": [container]}
        return _health_of(self._patch(path, {"status": status}))

    def _follow_route(self):
        """Accept a changed route, and note the pod selectors of the backends that get traffic."""
        for route in self._list(GATEWAY, "httproutes"):
            if route["spec"] == self.route_spec:
                continue
            self.route_spec = route["spec"]
            self._date_route(route["metadata"])
            GatewayPlayer(self.server, self.stage.namespace).tick()
            self.selectors = [
                self.stage.live("Service", backend["name"])["spec"]["selector"]
                for backend in route["spec"]["rules"][-1]["backendRefs"]
                if backend["weight"]
            ]

    def _date_route(self, metadata):
        """Move the time at which the API server saw the route change to the injected clock."""
        now = format_timestamp(self.stage.now)
        fields = [{**entry, "time": now} for entry in metadata["managedFields"]]
        path = f"{GATEWAY}/namespaces/{self.stage.namespace}/httproutes/{metadata['name']}"
        # The API server ignores an update that changes nothing but these times.
        self._patch(path, {"metadata": {"managedFields": fields, "annotations": {"example.com/dated": now}}})

    def _patch(self, path, body):
        response = self.server.ask("PATCH", path, body, MERGE)
        assert response.status == 200, response.message
        return response.body

    def _routed_versions(self):
        """Return the versions that get traffic, following the live route and Services."""
        return {
            version(pod)
            for pod in self.pods
            for selector in self.selectors
            if selector.items() <= pod["metadata"]["labels"].items()
        }

    def _count_serving(self, ready_pods):
        """Count the ready workers that traffic can reach, up to the desired number."""
        routed = self._routed_versions()
        return min(REPLICAS, sum(is_worker(pod) and version(pod) in routed for pod in ready_pods))
