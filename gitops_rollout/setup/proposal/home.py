"""Choose the cluster that the service runs in. It holds the credentials of all other clusters."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.settings.installed import PLACE_FIELDS
from gitops_rollout.setup.proposal.order import is_production
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.survey.units import environment_rank


@dataclass(frozen=True, slots=True)
class HomeChoice:
    """The user's choice, and that of an earlier installation. Each is a pipeline's name or a context."""

    wanted: str = ""
    installed: tuple[str, ...] = ()

    def choose(
        self,
        pipelines: Sequence[Json],
        read_place: Callable[[Object], ClusterFacts] = lambda _: ClusterFacts(),
    ) -> Object:
        """Return its place. A new service joins the sync tool, or the first in production."""
        ordered = sorted(pipelines, key=_distance_from_production)
        named = {
            text(at(pipeline, name, "context")): place_of(at(pipeline, name))
            for name in reversed(PLACE_FIELDS)
            for pipeline in ordered
            if at(pipeline, name)
        }
        default = next(iter(named.values()), {})
        for pipeline in pipelines:
            named.setdefault(text(at(pipeline, "name")), place_of(at(pipeline, "cluster")))
        if own := [place for place in list_places(pipelines) if place.get("inCluster")]:
            return own[0]  # settings for a pod have decided already
        if self.wanted:
            kubeconfig = {"kubeconfig": default["kubeconfig"]} if "kubeconfig" in default else {}
            return named.get(self.wanted) or {"context": self.wanted, **kubeconfig}
        earlier = [named[name] for name in self.installed if name and named.get(name)]
        earlier += [place for place in list_places(pipelines) if read_place(place).runs_service]
        return earlier[0] if earlier else default


def place_of(cluster: Json) -> Object:
    """Return the fields of a `cluster` setting that identify the cluster."""
    fields = mapping(cluster)
    return {name: fields[name] for name in ("context", "kubeconfig", "inCluster") if name in fields}


def list_places(pipelines: Sequence[Json]) -> list[Object]:
    """Return each cluster that the settings name, once."""
    places = [place_of(at(pipeline, name)) for pipeline in pipelines for name in PLACE_FIELDS]
    return [place for index, place in enumerate(places) if place and place not in places[:index]]


def find_kubeconfig(settings: Object) -> str:
    """Return the kubeconfig that all clusters of the settings name; empty if they do not agree on one."""
    named = {text(place.get("kubeconfig")) for place in list_places(sequence(settings.get("pipelines")))}
    return named.pop() if len(named) == 1 else ""


def describe_home(home: Object, pipelines: Sequence[Json]) -> list[str]:
    """Return a note that names the service's cluster, if the settings name other clusters too."""
    if "context" not in home or all(place == home for place in list_places(pipelines)):
        return []
    return [
        f"The service runs in context {home['context']}, which then holds credentials for the other "
        "clusters. To choose another, use --service-context NAME."
    ]


def list_installed(pod_settings: Object, settings: Object) -> tuple[str, ...]:
    """Return the names for the cluster that an installation's settings call their own."""
    contexts = {text(at(fields, "name")): fields for fields in sequence(settings.get("pipelines"))}
    names = []
    for pipeline in sequence(pod_settings.get("pipelines")):
        name = text(at(pipeline, "name"))
        for place in PLACE_FIELDS:
            if at(pipeline, place, "inCluster"):
                names += [text(at(contexts.get(name), place, "context")), name if place == "cluster" else ""]
    return tuple(names)


def _distance_from_production(pipeline: Json) -> int:
    name = text(at(pipeline, "name"))
    if is_production(name):
        return 0
    if environment_rank(name) is None:
        return 0 if at(pipeline, "after") else 1
    return 2
