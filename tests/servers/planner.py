"""Stand-ins for what sets the worker counts of a Dynamo graph, as observed on the real operator.

There are no adapter objects: a count that would pass through one is written under the operator's name.
"""

from contextlib import contextmanager
from dataclasses import dataclass

from tests.servers.api_server import ApiServer, wait_until
from tests.servers.autoscaling import HPAS
from tests.servers.dynamo import MANAGER

_PLANNER = "OpenAPI-Generator"
_ADMISSION = "/apis/admissionregistration.k8s.io/v1"
_RULE = f"""
request.options.?fieldManager.orValue('') == '{MANAGER}' || object.spec.components.all(new,
  oldObject.spec.components.all(old, old.name != new.name
    || !(has(old.scalingAdapter) || has(new.scalingAdapter))
    || old.?replicas.orValue(1) == new.?replicas.orValue(1)))
"""
_REFUSAL = "replicas cannot be modified directly when scaling adapter is enabled"


@dataclass
class Scalers:
    """The planners of a namespace, which act only in `plan`, and the autoscalers, which act in `tick`."""

    server: ApiServer
    namespace: str

    @property
    def _path(self):
        return f"/apis/nvidia.com/v1beta1/namespaces/{self.namespace}/dynamographdeployments"

    def components(self):
        """Return each live component by the names of its graph and itself."""
        return {
            (graph["metadata"]["name"], component["name"]): component
            for graph in self.server.ask("GET", self._path).body["items"]
            for component in graph["spec"]["components"]
        }

    def plan(self, graph, name, replicas):
        components = self.components()
        assert components[graph, "Planner"].get("replicas", 1), "its planner is stopped"
        self._set(graph, name, replicas, MANAGER if "scalingAdapter" in components[graph, name] else _PLANNER)

    def tick(self):
        """Enforce each autoscaler's limits on its adapter. None scales from zero."""
        autoscalers = self.server.ask("GET", HPAS.format(self.namespace)).body["items"]
        limits = {each["spec"]["scaleTargetRef"]["name"]: each["spec"] for each in autoscalers}
        for (graph, name), component in self.components().items():
            spec, count = limits.get(f"{graph}-{name}".lower()), component.get("replicas", 1)
            if spec and count and "scalingAdapter" in component:
                wanted = min(max(count, spec["minReplicas"]), spec["maxReplicas"])
                if wanted != count:
                    self._set(graph, name, wanted, MANAGER)

    def _set(self, graph, name, replicas, manager):
        index = [key[1] for key in self.components() if key[0] == graph].index(name)
        patch = [{"op": "add", "path": f"/spec/components/{index}/replicas", "value": replicas}]
        path = f"{self._path}/{graph}?fieldManager={manager}"
        answer = self.server.ask("PATCH", path, patch, "application/json-patch+json")
        assert answer.status == 200, answer.message


@contextmanager
def guarding_adapters(server, namespace):
    """Refuse what the operator's webhook refuses: another count while the old or new spec has an adapter."""
    rule = {
        "apiGroups": ["nvidia.com"],
        "apiVersions": ["v1beta1"],
        "operations": ["UPDATE"],
        "resources": ["dynamographdeployments"],
    }
    parts = {
        "validatingadmissionpolicies": {
            "matchConstraints": {"resourceRules": [rule]},
            "matchConditions": [{"name": "here", "expression": f"request.namespace == '{namespace}'"}],
            "validations": [{"expression": _RULE, "message": _REFUSAL}],
        },
        "validatingadmissionpolicybindings": {"policyName": namespace, "validationActions": ["Deny"]},
    }
    for plural, spec in parts.items():
        created = server.ask(
            "POST", f"{_ADMISSION}/{plural}", {"metadata": {"name": namespace}, "spec": spec}
        )
        assert created.status == 201, created.message
    _wait_until_refused(server, namespace)
    try:
        yield
    finally:
        for plural in parts:
            server.ask("DELETE", f"{_ADMISSION}/{plural}/{namespace}")


def _wait_until_refused(server, namespace):
    def apply(replicas, **options):
        component = {"name": "Worker", "type": "worker", "replicas": replicas, "scalingAdapter": {}}
        graph = {
            "apiVersion": "nvidia.com/v1beta1",
            "kind": "DynamoGraphDeployment",
            "metadata": {"name": "trial", "namespace": namespace},
            "spec": {"components": [component]},
        }
        return server.apply(graph, "dynamographdeployments", **options)

    assert apply(2).status == 201
    wait_until(lambda: _REFUSAL in apply(3, dry=True).message)
    server.ask("DELETE", f"/apis/nvidia.com/v1beta1/namespaces/{namespace}/dynamographdeployments/trial")
