"""Builders and validation shortcuts for small ModelServings."""

from pathlib import Path

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.impact import Impact
from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.workloads.modelserving.controllers import CONTROLLERS
from gitops_rollout.workloads.modelserving.kind import ModelServingKind
from gitops_rollout.workloads.protocol import Kind
from tests.shared import shared
from tests.workloads.checker import KindChecker

API = "workload.serving.volcano.sh/v1alpha1"
BY_ROLE: Object = {"type": "RoleRollingUpdate"}


def pod(image: str = "engine:1", **container: Json) -> Object:
    """Build a pod template with a single container, `main`."""
    return {"spec": {"containers": [{"name": "main", "image": image, **container}]}}


def role(name: str = "decode", entry: Json = None, **fields: Json) -> Object:
    """Build a role. It has no workers unless workerReplicas and workerTemplate are passed."""
    return {"name": name, "entryTemplate": entry or pod(), "workerReplicas": 0, **fields}


def serving(*roles: Object, **spec: Json) -> Object:
    """Build the ModelServing `serving/chat`, by default with 4 groups."""
    template: Object = {"roles": [*roles] or [role()]}
    body: Object = {"replicas": 4, "template": template, **spec}
    return {
        "apiVersion": API,
        "kind": "ModelServing",
        "metadata": {"name": "chat", "namespace": "serving"},
        "spec": body,
    }


def rolling(**config: Json) -> Object:
    """Build a rolloutStrategy that updates whole ServingGroups."""
    return {"type": "ServingGroupRollingUpdate", "rollingUpdateConfiguration": dict(config)}


KIND: Kind = ModelServingKind(CONTROLLERS[Kthena.V1_1], version_assumed=False)
V1_0 = KindChecker(ModelServingKind(CONTROLLERS[Kthena.V1_0], version_assumed=False))
"""It lets plugins and role names change, and accepts a partition above the replicas."""
_checker = KindChecker(KIND)
checked, accepted, refused, warned = _checker.checked, _checker.accepted, _checker.refused, _checker.warned


def read_manifest(path: Path) -> Object:
    """Read a file that holds exactly one YAML document."""
    (only,) = load(path.read_bytes(), Limits())
    assert isinstance(only.value, dict)
    return only.value


def case_manifest(number: str, name: str) -> Object:
    """Read a manifest from the shared test data. `number` is the prefix of the case's folder."""
    (path,) = shared("cases").glob(f"{number}-*/{name}.yaml")
    return read_manifest(path)


def case_impact(number: str, old: str, new: str, checker: KindChecker = _checker) -> Impact:
    """Return the impact of the update between two files of a case."""
    return checker.update(case_manifest(number, old), case_manifest(number, new))


def warning_codes(impact: Impact) -> set[str]:
    return {warning.code for warning in impact.warnings}


def changed_paths(impact: Impact) -> list[str]:
    return [change.path for change in impact.changes]
