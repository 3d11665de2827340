"""Which workloads an upgrade of a controller would restart: by what runs, else by what is published."""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace

from gitops_rollout.api.values import Object
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.errors import ClusterUnavailable, Refused
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.kinds.upgrade import UNREADABLE, Upgrade
from gitops_rollout.observe.unseen import Unseen
from gitops_rollout.output.listing import kind_of, read_output
from gitops_rollout.output.versions import Place
from gitops_rollout.wiring import Opened

Judge = Callable[[Kind, Object], Upgrade]


def upgrades(pipeline: Opened, judges: Mapping[str, Judge]) -> Iterator[tuple[WorkloadKey, Upgrade]]:
    """Judge each published object of the kinds that have a judge.

    Raises ClusterUnavailable where a cluster is named and does not tell: a partition protects nothing before
    it is applied.
    """
    refs = pipeline.output.refs(f"refs/heads/{pipeline.pipeline.output.branch}")
    if not refs:
        raise Refused("nothing is published yet: gitops-rollout once")
    pipeline.output.fetch(refs)
    (head,) = refs.values()
    output = read_output(pipeline.output, head, pipeline.pipeline.output.root)
    for namespace, name in sorted(output.folders):
        if (kind := kind_of(output, namespace, name) or "") in judges:
            place = Place(
                pipeline.output, output.root, WorkloadKey(namespace, kind, name), pipeline.kinds[kind]
            )
            yield from _of_workload(pipeline, place, head, judges[kind])


def _of_workload(
    pipeline: Opened, place: Place, head: str, judge: Judge
) -> Iterator[tuple[WorkloadKey, Upgrade]]:
    file = place.version(head).file
    if file is None:
        yield place.key, UNREADABLE
        return
    kind = place.kind.under(file.state.strategy)
    for published in place.objects(place.version(head)).values():
        live = pipeline.look.live(published) if pipeline.look is not None else None
        if isinstance(live, Unseen):
            raise ClusterUnavailable(live.why)
        found = judge(kind, live or published)
        if found.restarts != "no" and file.state.candidate is not None:
            found = replace(found, advice=f"finish or abort its rollout; {found.advice}")
        elif found.restarts != "no" and judge(kind, published).restarts == "no":
            found = replace(found, advice="the output protects it: wait until that is applied")
        yield place.key, found
