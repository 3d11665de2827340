"""A harness that applies ModelServing manifests directly to a simulated Kthena controller."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.preview.simulate.cluster.manifests import Manifest
from gitops_rollout.preview.simulate.controllers.kthena_groups import KthenaGroups
from gitops_rollout.preview.simulate.controllers.kthena_roles import KthenaRoles
from gitops_rollout.preview.simulate.controllers.protocol import Pod
from gitops_rollout.workloads.modelserving.controllers import CONTROLLERS

Role = Mapping[str, Json]


def role(name: str, image: str, **controls: Json) -> Role:
    """Build a role with the given replica controls. Its template has a revision label, as when published."""
    spec: Json = {"containers": [{"name": "main", "image": f"engine:{image}"}]}
    metadata: Json = {"labels": {"gitops-rollout.io/revision": image}}
    return {"name": name, **controls, "entryTemplate": {"metadata": metadata, "spec": spec}}


def serving(*roles: Role, replicas: int = 4, partition: int = 0, team: str = "") -> Manifest:
    """Build a ModelServing. `partition` counts whole groups, and `team` configures a plugin."""
    rolling: Object = {"rollingUpdateConfiguration": {"partition": partition}} if partition else {}
    plugins: list[Json] = [{"name": "annotate", "config": {"team": team}}] if team else []
    spec: Object = {"replicas": replicas, "rolloutStrategy": rolling, "plugins": plugins}
    listed: list[Json] = [dict(entry) for entry in roles]
    metadata: Object = {"name": "chat", "namespace": "serving"}
    value: Object = {"kind": "ModelServing", "metadata": metadata}
    value["spec"] = {**spec, "template": {"roles": listed}}
    return Manifest(emit(value).encode(), value)


@dataclass
class KthenaLab:
    """Applies manifests to a controller and reports which pods the last change deleted and created."""

    controller: KthenaGroups | KthenaRoles
    live: Manifest | None = None
    least: int = 0
    """The lowest number of ready pods since the last apply."""
    _before: Mapping[int, Pod] = field(default_factory=dict)

    def apply(self, live: Manifest, ticks: int = 60) -> KthenaLab:
        """Apply a manifest and run the controller until it settles, for at most `ticks`."""
        self.live, self._before = live, {pod.uid: pod for pod in self.controller.pods}
        self.least = sum(pod.ready for pod in self.controller.pods)
        return self.rest(ticks)

    def rest(self, ticks: int = 60) -> KthenaLab:
        assert self.live is not None
        for _ in range(ticks):
            if not self.controller.tick([self.live]):
                break
            self.least = min(self.least, sum(pod.ready for pod in self.controller.pods))
        return self

    def kill(self, image: str, place: int) -> KthenaLab:
        """Kill the pod that runs `image` at the ordinal `place`."""
        self._before = {pod.uid: pod for pod in self.controller.pods}
        self.controller.die(
            next(pod.uid for pod in self.controller.pods if pod.place == place and image_of(pod) == image)
        )
        return self

    @property
    def gone(self) -> list[int]:
        """The ordinals of the deleted pods."""
        left = {pod.uid for pod in self.controller.pods}
        return sorted(pod.place or 0 for uid, pod in self._before.items() if uid not in left)

    @property
    def born(self) -> dict[int | None, str]:
        """The image of each newly created ordinal."""
        return {pod.place: image_of(pod) for pod in self.controller.pods if pod.uid not in self._before}

    @property
    def runs(self) -> dict[int | None, str]:
        """The image that each ordinal runs."""
        return {pod.place: image_of(pod) for pod in self.controller.pods}

    def counted(self, component: str) -> dict[str, int]:
        """Count the pods of a role by image."""
        images = [image_of(pod) for pod in self.controller.pods if pod.component == component]
        return {image: images.count(image) for image in sorted(set(images))}


def image_of(pod: Pod) -> str:
    return pod.made_from.partition("engine:")[2].partition('"')[0]


def group_update_lab(version: Kthena, live: Manifest) -> KthenaLab:
    """Build a lab whose ModelServing updates whole groups."""
    return KthenaLab(KthenaGroups(version=CONTROLLERS[version])).apply(live)


def role_update_lab(version: Kthena, live: Manifest, *, prunes: bool = False) -> KthenaLab:
    """Build a lab whose ModelServing updates by role. With `prunes`, unknown CRD fields are dropped."""
    return KthenaLab(KthenaRoles(version=CONTROLLERS[version], prunes=prunes)).apply(live)
