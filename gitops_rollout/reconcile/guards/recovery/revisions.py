"""Find the revision that a live object runs: a recorded one, the source's, or else its own spec."""

import re
from collections.abc import Iterator
from dataclasses import dataclass, replace
from itertools import count, product

from gitops_rollout.api.config_maps import ConfigMapVersion
from gitops_rollout.api.errors import Refused
from gitops_rollout.api.json_values import Object, at, text
from gitops_rollout.api.semantics.canonical import forms_equal
from gitops_rollout.api.workload import WHOLE, Spec, WorkloadKey
from gitops_rollout.cluster.observe.fields.drift import find_drift
from gitops_rollout.cluster.observe.fields.managers import appliers_of, managers_of
from gitops_rollout.cluster.observe.own_objects import OwnObjects, injected_labels
from gitops_rollout.cluster.observe.read_results import Unreadable
from gitops_rollout.cluster.sync_tools.owners import marks_of
from gitops_rollout.output.unrecorded_coordination import with_coordination
from gitops_rollout.planner.phases.adoption import is_spelled_as
from gitops_rollout.planner.state.followed_service import SERVES_LABEL
from gitops_rollout.planner.state.model import Graph
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.workloads.modelserving.revision.coordination import coordination_in
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import deletion_labels
from gitops_rollout.workloads.rendering.injection import Injection
from gitops_rollout.workloads.revisions.history import REVISION_LABEL, History
from gitops_rollout.workloads.revisions.identity import revision_digest, revision_id
from gitops_rollout.workloads.revisions.record import Revision, read_copy, read_live_revision

_COPY_NAME = re.compile(r".+-[0-9a-f]{10}")


def read_live_copy(key: WorkloadKey, own: OwnObjects, name: str) -> ConfigMapVersion | None:
    """Return the live ConfigMap of this name if it is one of the workload's copies. Raises Refused."""
    live = own.get("v1", "ConfigMap", name) if _COPY_NAME.fullmatch(name) else None
    if isinstance(live, Unreadable):
        raise Refused(f"its ConfigMap {name} is unknown ({live.why}). Let the service get ConfigMaps")
    return read_copy(key, live)


def recover_history(key: WorkloadKey, own: OwnObjects) -> History:
    """Return the revisions that are recorded in the cluster, and whose ConfigMap copies still exist."""
    history = History()
    for record in own.records:
        revision = read_live_revision(key, record, lambda name: read_live_copy(key, own, name))
        if isinstance(revision, Revision):
            history = history.record(revision)
    return history


@dataclass(frozen=True, slots=True)
class RevisionMatcher:
    """Compares revisions with the object `live`, whose spec is `running`."""

    kind: Kind
    own: OwnObjects
    live: Object
    running: Spec

    def find(self, history: History, source: Spec, graph: Graph) -> tuple[Revision, Graph] | None:
        """Return a revision, and a variant of `graph`, that render the live pod templates."""
        served = (labels.get(SERVES_LABEL, "") for labels in injected_labels(self.live).values())
        graph = replace(graph, serves=next(served, ""))
        coordination = coordination_in(self.live.get("spec"))
        revisions = [with_coordination(revision, coordination) for revision in reversed(history.revisions)]
        recorded = [
            (revision, variant)
            for revision in revisions
            for variant in _variants(source.key, revision, graph)
            if self._is_applied(revision, variant)
        ]
        exact = [pair for pair in recorded if self._has_same_pods(*pair)]
        # A webhook may have added to the object. Its labels then still identify the revision.
        if matches := exact or [
            pair for pair in recorded if pair[0].injection.labels and self._is_from_output()
        ]:
            return matches[0]
        for spec in (source, self.running):
            revision = self._build_revision(history, spec, graph)
            for variant in _variants(source.key, revision, graph):
                rendered = self._render(revision, variant)
                if (
                    self._is_applied(revision, variant)
                    and self._has_same_pods(revision, variant)
                    and (spec is self.running or is_spelled_as(rendered, self.live))
                ):
                    return revision, variant
        return None

    def _is_from_output(self) -> bool:
        """Return whether the sync of the records applied the object too. An export may have been edited."""
        appliers = set(appliers_of(self.live))
        return bool(appliers) and any(
            appliers <= set(managers_of(record, ("revision",)))
            and {*marks_of(record)} == {*marks_of(self.live)}
            for record in self.own.records
        )

    def _render(self, revision: Revision, graph: Graph) -> Object:
        # The default strategy renders the live controls as they are.
        kind = self.kind if graph.workers else self.kind.under(None)
        return graphs.render_graph(kind, self.running.key.namespace, revision, self.running.controls, graph)

    def _is_applied(self, revision: Revision, graph: Graph) -> bool:
        rendered = self._render(revision, graph)
        return injected_labels(rendered) == injected_labels(self.live) and not any(
            find_drift({"spec": rendered["spec"]}, self.live)
        )

    def _has_same_pods(self, revision: Revision, graph: Graph) -> bool:
        rendered = self._render(revision, graph)
        metadata: Object = {
            "name": graph.name,
            "namespace": self.running.key.namespace,
            "annotations": at(rendered, "metadata", "annotations") or {},
        }
        spec = self.kind.observed.read({**rendered, "metadata": metadata})
        return spec is not None and forms_equal(
            self.kind.canonical(spec.text), self.kind.canonical(self.running.text)
        )

    def _build_revision(self, history: History, spec: Spec, graph: Graph) -> Revision:
        """Build a revision of `spec` with the live pod labels, and if possible with the id that they name."""
        digest = revision_digest(self.kind.canonical(spec.text))
        # Labelling each component with its name shows where this kind keeps that component's labels.
        markers = Injection({name: {REVISION_LABEL: name} for name in self.kind.components(spec.text)})
        revision = Revision("", digest, history.next_number, spec.text, markers, "", spec.config_maps)
        # The label that all revisions share is the graph's.
        live = {
            path: own
            for path, found in injected_labels(self.live).items()
            if (own := {name: value for name, value in found.items() if name != SERVES_LABEL})
        }
        places = injected_labels(self._render(revision, replace(graph, serves="")))
        labels = {marker[REVISION_LABEL]: live[path] for path, marker in places.items() if path in live}
        first = next(iter(live.values()), {})
        if REVISION_LABEL in first and all(live.get(path) == first for path in places):
            labels = {WHOLE: first}
        # The data of a live ControllerRevision is immutable, so its id cannot be used for another text.
        taken = {text(at(record, "metadata", "labels", REVISION_LABEL)) for record in self.own.records}
        name = labels.get(WHOLE, {}).get(REVISION_LABEL)
        if name in taken and history.find_equal(self.kind, self.running.text) is None:
            raise Refused(
                f"{graph.name} has the labels of {name}, but other pod templates. To adopt it as it runs, "
                f"delete its ControllerRevision with the label {REVISION_LABEL}={name}"
            )
        taken |= {recorded.id for recorded in history}
        if name is None or name in taken:
            name = next(free for salt in count() if (free := revision_id(digest, salt)) not in taken)
        return replace(revision, id=name, injection=Injection(labels))


def _variants(key: WorkloadKey, revision: Revision, graph: Graph) -> Iterator[Graph]:
    """Yield the ways in which a release may have adapted a revision's templates to a renamed object."""
    omitted = tuple(sorted({label for label, _ in deletion_labels(revision.text)}))
    is_renamed = graph.name != key.name and graphs.names_itself(key, revision.text)
    stands_for = f"{key.namespace}/{key.name}" if is_renamed else ""
    for labels, name in dict.fromkeys(product((omitted, ()), (stands_for, ""))):
        yield replace(graph, revision=revision.id, omittedLabels=labels, standsFor=name)
