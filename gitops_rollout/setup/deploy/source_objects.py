"""Add the repository's workloads, monitors and Services to those of the cluster, where they will soon be."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from gitops_rollout.api.documents.load import load_published
from gitops_rollout.api.json_values import Object, mapping, name_of, namespace_of, text
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.setup.deploy.monitors import MONITOR_KINDS, needs_labels
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.source.survey.folders import SourceFiles
from gitops_rollout.source.workload_mentions import read_manifest_like
from gitops_rollout.workloads.protocol import ROUTER
from gitops_rollout.workloads.registry import kind_of

_KINDS = (*MONITOR_KINDS, "Service")


def with_source_objects(
    cluster: ClusterFacts, files: SourceFiles, pipelines: Sequence[Pipeline]
) -> ClusterFacts:
    built = [value for source in read_sources(files, pipelines) for value in _list_objects(source)]
    objects = {_key(value): value for value in (*cluster.objects, *built)}
    # A file outside the pipelines is not built, so it may lack the namespace of the object that it became.
    placed = {(kind, "", name) for kind, _, name in objects}
    limit = files.reader(pipelines[0]).parser.limits.file_bytes
    for _, raw in read_manifest_like(files.base, files.commit, "", limit):
        if any(kind.encode() in raw for kind in _KINDS):
            for value in map(mapping, load_published(raw)):
                if value.get("kind") in _KINDS and _key(value) not in placed:
                    objects.setdefault(_key(value), value)
    return replace(cluster, objects=tuple(objects.values()))


def keep_workloads_needing_labels(
    known: ClusterFacts, files: SourceFiles, pipelines: Sequence[Pipeline]
) -> ClusterFacts:
    """Leave out the workloads whose checks work without the revision labels."""
    needing = [
        _named(spec.text, key.namespace, key.name)
        for source in read_sources(files, pipelines)
        for key, spec in source.specs.items()
        if needs_labels(source.policy(key).policy)
    ]
    return replace(known, objects=(*(value for value in known.objects if kind_of(value) is None), *needing))


def find_opted_in(files: SourceFiles, pipelines: Sequence[Pipeline]) -> dict[WorkloadKey, Object]:
    """Return the manifests that are workloads only because a RevisionRollout names them."""
    return {
        key: spec.text
        for source in read_sources(files, pipelines)
        for key, spec in source.specs.items()
        if source.kinds[key.kind].needs_opt_in
    }


def list_graph_namespaces(files: SourceFiles, pipelines: Sequence[Pipeline]) -> set[str]:
    """Return the namespaces of the workloads whose frontends the service queries."""
    return {
        key.namespace
        for source in read_sources(files, pipelines)
        for key, spec in source.specs.items()
        if ROUTER in source.kinds[key.kind].roles(spec.text).values()
    }


def read_sources(files: SourceFiles, pipelines: Sequence[Pipeline]) -> list[Source]:
    return [
        files.read(pipeline) for pipeline in pipelines if all(map(files.has_files, pipeline.source.paths))
    ]


def _list_objects(source: Source) -> Iterator[Object]:
    for workload, spec in source.specs.items():
        yield _named(spec.text, workload.namespace, workload.name)
    for key in source.passthrough:
        if key.kind in _KINDS:
            yield _named(source.passthrough[key].value, key.namespace, key.name)


def _named(value: Object, namespace: str, name: str) -> Object:
    return {**value, "metadata": {**mapping(value.get("metadata")), "namespace": namespace, "name": name}}


def _key(value: Object) -> tuple[str, str, str]:
    return text(value["kind"]), namespace_of(value), name_of(value)
