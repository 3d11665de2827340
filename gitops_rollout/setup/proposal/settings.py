"""Fill in a pipeline's settings from the options, the specs and the cluster, and explain each guess."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from gitops_rollout.api.controllers import LATEST_KTHENA
from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.impact import Verdict
from gitops_rollout.api.json_values import Object, at, mapping, name_of, namespace_of, text
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import Spec, WorkloadKey
from gitops_rollout.setup.proposal.layout import Environment
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.survey.folders import NO_NAMESPACE
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import known_kinds, workload_ref


@dataclass(slots=True)
class Notes:
    """The sentences that explain a proposal."""

    found: list[str] = field(default_factory=list)
    assumed: list[str] = field(default_factory=list)
    to_do: list[str] = field(default_factory=list)


def check_pipeline_names(option: str, named: Collection[str], environments: Sequence[Environment]) -> None:
    """Raise BadSettings if an option names a pipeline that does not exist."""
    names = [environment.name for environment in environments]
    if unknown := sorted(set(named) - {"", *names}):
        raise BadSettings(
            f"{option}: there is no pipeline {unknown[0]}; the pipelines are {', '.join(names)}"
        )


def assign_clusters(
    environments: Sequence[Environment], clusters: Mapping[str, Object], _synced: Collection[str] = ()
) -> dict[str, Object]:
    """Return the `cluster` setting of each pipeline that has one. Raises BadSettings for an unknown name.

    Pipelines that define the same workload cannot share a cluster. It goes to the one that it syncs already
    (`_synced`), or else to the one that the context's name mentions, or else to the first.
    """
    check_pipeline_names("--context", clusters, environments)
    assigned = {name: cluster for name, cluster in clusters.items() if name}
    context = text(at(clusters.get(""), "context"))
    taken: set[WorkloadKey] = set()
    ranked = sorted(environments, key=lambda found: (found.name not in _synced, found.name not in context))
    for environment in ranked if context else ():
        if environment.name not in assigned and taken.isdisjoint(environment.workloads):
            assigned[environment.name] = clusters[""]
            taken |= environment.workloads
    return assigned


def complete_pipeline(
    chosen: Object, environment: Environment, cluster: ClusterFacts, notes: Notes, *, is_remote: bool = False
) -> Object:
    """Return the settings of one pipeline. `chosen` has the fields that the user has decided.

    `is_remote` says that the service will run in another cluster.
    """
    pipeline: Object = {"name": environment.name, **chosen}
    pipeline["source"] = {**mapping(chosen["source"]), "paths": [path or "." for path in environment.paths]}
    if environment.after:
        pipeline["after"] = [*environment.after]
    registered, used = list(known_kinds().values()), {key.kind for key in environment.workloads}
    kinds = [kind for kind in registered if kind.kind in used]
    for name, value in cluster.controller_settings.items():
        overridden = f"; you chose {chosen[name]}" if chosen.get(name, value) != value else ""
        notes.found.append(f"The cluster has {name}: {value}{overridden}.")
        pipeline.setdefault(name, str(value))
    # A source without workloads is set up for the first kind.
    for kind in kinds or registered[:1]:
        if setting := kind.controller_setting():
            if setting.name not in pipeline:
                notes.assumed.append(setting.assumption)
            pipeline.setdefault("kthena", str(LATEST_KTHENA))
    if cluster.forbidden:
        notes.assumed.append(
            f"No {first_few(cluster.forbidden)} matters: you may not list them in all namespaces."
        )
    if cluster.crds:
        missing = [kind.kind for kind in kinds if kind.observed.definition not in ("", *cluster.crds)]
        notes.to_do += [f"Install the CRD and controller of {kind}." for kind in missing]
    pipeline |= _namespace(chosen, environment, cluster, notes)
    return pipeline | _metrics(pipeline, cluster, notes, is_remote=is_remote)


def _namespace(chosen: Object, environment: Environment, cluster: ClusterFacts, notes: Notes) -> Object:
    unplaced = {(key.kind, key.name) for key in environment.workloads if key.namespace == NO_NAMESPACE}
    if "defaultNamespace" in chosen or not unplaced:
        return {}
    running = {key.namespace for key in cluster.workloads if (key.kind, key.name) in unplaced}
    if len(running) == 1:
        notes.found.append(f"The manifests without a namespace run in {min(running)}.")
        return {"defaultNamespace": min(running)}
    notes.assumed.append("Manifests without a namespace go to `default`. For another, use --namespace.")
    return {"defaultNamespace": "default"}


def _metrics(chosen: Object, cluster: ClusterFacts, notes: Notes, *, is_remote: bool) -> Object:
    urls = [] if "metrics" in chosen else cluster.prometheus_urls
    if urls and is_remote:
        notes.to_do.append(
            f"The service runs in another cluster than {chosen['name']}, so it cannot use {urls[0]} there. "
            f"Name an address that it can reach, with --prometheus {chosen['name']}=URL."
        )
        return {}
    if len(urls) == 1:
        notes.found.append(f"Prometheus is at {urls[0]}. From outside the cluster, use --prometheus.")
        return {"metrics": {"url": urls[0]}}
    if urls:
        notes.to_do.append(f"Choose a Prometheus with --prometheus: {first_few(urls)}.")
    return {}


def describe_live(kind: Kind, spec: Spec, cluster: ClusterFacts) -> str:
    """Describe how a running workload will be adopted. Return "" if the cluster does not have it."""
    live = cluster.workloads.get(spec.key)
    if live is None:
        return ""
    if unsettled := kind.observed.describe_update(live):
        return f"It runs, and is adopted once its update has ended: {unsettled}."
    running = kind.observed.read(live)
    if running is None or kind.impact(running, spec).verdict in (
        Verdict.RESTART,
        Verdict.TOPOLOGY,
        Verdict.REJECT,
    ):
        return "It runs with another spec. That is adopted as stable, and yours rolls out through the gates."
    return "It runs already, and is adopted without a restart."


def describe_unmanaged(
    cluster: ClusterFacts, managed: Collection[WorkloadKey], routes: Collection[tuple[str, str]]
) -> Iterator[str]:
    """Yield a sentence about the live workloads, and one about the ModelRoutes, that the source lacks."""
    namespaces = {key.namespace for key in managed}
    by_remedy: dict[str, list[str]] = {}
    for key, value in sorted(cluster.workloads.items()):
        is_released = at(value, "metadata", "annotations", "meta.helm.sh/release-name")
        remedy = "migrate its Helm release (docs/guides/helm.md)" if is_released else "commit its manifest"
        if key not in managed:
            by_remedy.setdefault(remedy, []).append(workload_ref(key))
    for remedy, others in by_remedy.items():
        yield f"Running, but not in the source: {first_few(sorted(others))}. To adopt one, {remedy}."
    live = ((namespace_of(route), name_of(route)) for route in cluster.of_kind("ModelRoute"))
    if names := [
        name for namespace, name in live if namespace in namespaces and (namespace, name) not in routes
    ]:
        yield f"ModelRoute {first_few(names)} is only in the cluster. Commit it to split its traffic."
