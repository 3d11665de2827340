"""Find the reasons why a rolling update may interrupt a model, although its limits keep some pods. No I/O."""

from collections.abc import Iterator, Mapping, Sequence

from gitops_rollout.api.json_values import Object, at, mapping, sequence, text
from gitops_rollout.source.lint import side_by_side
from gitops_rollout.source.lint.readiness import list_engine_containers
from gitops_rollout.workloads.observation.pod_labels import PodLabels
from gitops_rollout.workloads.pod_sets import PodSet

_ASKING_PROBES = ("httpGet", "grpc", "exec")
"""A `tcpSocket` is none: some engines open their port before they load the model."""


def list_doubts(templates: Sequence[Object], claims: Mapping[str, Object], *, surges: bool) -> Iterator[str]:
    """Yield a sentence for each. The first of a replica's `templates` is that of the pod that gets requests.

    `claims` are the namespace's PersistentVolumeClaims by name.
    """
    if not _waits_for_model(templates[0]):
        yield "No readiness probe asks the engine, so old pods may stop while new ones still load."
    # Without surge, a new pod takes the place that an old one has left.
    obstacles = (each for template in templates if surges for each in _list_obstacles(template, claims))
    for obstacle in dict.fromkeys(obstacles):
        yield f"A new pod may not start beside an old one: {obstacle}."


def _waits_for_model(template: Object) -> bool:
    engines = list_engine_containers(template) or sequence(at(template, "spec", "containers"))
    return bool(engines) and all(
        any(at(engine, probe, way) for probe in ("readinessProbe", "startupProbe") for way in _ASKING_PROBES)
        for engine in engines
    )


def _list_obstacles(template: Object, claims: Mapping[str, Object]) -> Iterator[str]:
    pods = PodSet("", "", template, 1)
    for volume in sequence(pods.spec.get("volumes")):
        if name := text(at(volume, "persistentVolumeClaim", "claimName")):
            modes = side_by_side.list_access_modes(claims.get(name))
            if not side_by_side.is_shareable(modes):
                yield f"PersistentVolumeClaim {name} " + (
                    f"is {modes[0]}" if modes else "may be ReadWriteOnce"
                )
    if ports := side_by_side.describe_host_ports(pods.spec):
        yield f"they use {ports}"
    own = [PodLabels(mapping(at(template, "metadata", "labels")))]
    if any(side_by_side.repels_other_revisions(term, pods, own) for term in pods.anti_affinity_terms):
        yield "they have a required anti-affinity"
    if side_by_side.find_fixed_nodes(pods):
        yield "they are fixed to named nodes"
