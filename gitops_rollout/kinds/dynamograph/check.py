"""Checks of one graph on its own: every problem in one pass, at the path where people wrote it.

Refusals
    TYPE               a value of the wrong type; quote it, or remove the quotes
    REQUIRED           something is missing: a name, a component, an image, one of two alternatives
    NAME               a name that Kubernetes does not take (code points of strange characters are shown)
    NAME_TOO_LONG      a generated name over 63 characters, or more than Grove takes of several nodes
    LABEL              a label that the API server refuses
    DUPLICATE_ENTRY    two entries of a list with one key: variable, port, mount path
    UNKNOWN_FIELD      a field that the CRD does not know
    FORMAT             a text that does not look as the CRD asks
    DUPLICATE_NAME     two components (in any case), containers, ports, volumes, groups with one name
    DUPLICATE_TYPE     a second endpoint picker
    RESERVED_KEY       a gitops-rollout.io/ label that would reach pods
    RANGE              a number or a length outside its limits; a partition above the replicas
    ENUM               a word that is not one of those allowed
    STRATEGY           a setting that does not go with another one, or with this kind of component
    UNKNOWN_COMPONENT  rollout, restart or a contract names a component that is not there
    OVERLAP            a component in two release groups
    PARTED             a release group parts prefill from decode without a contract
    VOLUME             a mount without its volume, or a volume with two sources
    RESOURCES          amounts for which the API server makes no pod
    IMAGE              an image name with a space or a character outside ASCII
    PORT               a port out of range, or a port name that is none
    GROVE_ONLY         a field that Grove alone has, where somebody else runs the graph
    KIND               an apiVersion that this program does not know

Warnings
    UNKNOWN_FIELD      a field of no object, outside its spec
    DUPLICATE_ENV      one variable twice in a list whose entries have no key
    ALIAS_CONFLICT     serviceAccount differs from serviceAccountName
    NO_EFFECT          nobody reads the value; a partition of a graph that moves as a whole
    NAME_SHORTENED     the operator shortens the graph's name for Grove
    GROVE_ONLY         refused where Grove does not run the graph, and nobody says who does
    RUNTIME_VERSION    newer operators refuse it
    RESTART_ON_CREATE  a new object may not ask for a restart
    NOT_PUBLISHED      metadata that is not carried into the output
"""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace

from gitops_rollout.api.controllers import Dynamo
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.values import Object, mapping, text
from gitops_rollout.kinds.dynamograph import (
    component_rules,
    containers,
    features,
    graphwide,
    hints,
    identity,
    rollout,
    runtime,
)
from gitops_rollout.kinds.dynamograph.controls import controls_of
from gitops_rollout.kinds.dynamograph.fields import ALPHA, BETA, KIND, OBJECTS, crd, table
from gitops_rollout.kinds.dynamograph.graph import Graph
from gitops_rollout.kinds.dynamograph.project import source_text
from gitops_rollout.kinds.dynamograph.words import ENABLE_GROVE, WORKLOAD_PROVIDER
from gitops_rollout.kinds.protocol import Checked
from gitops_rollout.kinds.rules import Rules
from gitops_rollout.kinds.written import without
from gitops_rollout.semantics.canonical import canonical
from gitops_rollout.semantics.structural import refused


def structure(graph: Graph) -> Iterator[Problem]:
    """The API server takes the spec under its CRD; `rollout` is of the proposal, and stripped."""
    spec = without(graph.spec, ("rollout",))
    yield from refused(spec, crd(text(graph.value.get("apiVersion"))), "spec")


RULES: Rules[Graph] = Rules(
    kind=KIND,
    noun="a graph",
    api_versions=(BETA, ALPHA),
    refusals=(
        identity.identity,
        identity.components,
        identity.budget,
        component_rules.counts,
        component_rules.picker,
        runtime.bare_picker,
        component_rules.references,
        component_rules.memory,
        features.gpu_memory,
        features.failover,
        features.checkpoint,
        graphwide.framework,
        graphwide.restart,
        graphwide.topology,
        graphwide.transfer,
        graphwide.annotations,
        graphwide.claims,
        hints.not_grove,
        rollout.unknown,
        rollout.components,
        rollout.groups,
        rollout.contracts,
        containers.containers,
        containers.volumes,
        containers.images,
        containers.ports,
        containers.labels,
        containers.amounts,
        containers.made,
    ),
    warnings=(
        rollout.without_effect,
        rollout.affinity,
        identity.shortened,
        identity.grove_names,
        runtime.runtime_version,
        runtime.native_picker,
        hints.restart_on_create,
        hints.grove_only,
        hints.without_effect,
        containers.repeated_env,
        containers.aliases,
    ),
    source_text=source_text,
    controls_of=controls_of,
    structure=structure,
    excusable=(rollout.parted,),
)


def check(
    value: Object, default_namespace: str, known: Collection[str] = (), runs: Dynamo | None = None
) -> Checked:
    """Check one document and split it into source text and controls; `value` is not mutated."""
    type_ = OBJECTS.get(text(value.get("apiVersion")), OBJECTS[BETA])
    typed = canonical(without(value, ("status",)), type_, table())
    graph = Graph(_run_by(value, runs))
    return replace(RULES, known=known).check(graph, value, typed, default_namespace)


def _run_by(value: Object, runs: Dynamo | None) -> Object:
    """Give a graph that says who runs it, where people say so and it does not."""
    said, provider = Graph(value).annotations(), _PROVIDERS.get(runs)
    if provider is None or {WORKLOAD_PROVIDER, ENABLE_GROVE} & said.keys():
        return value
    annotations = {**said, WORKLOAD_PROVIDER: provider}
    return {**value, "metadata": {**mapping(value.get("metadata")), "annotations": annotations}}


_PROVIDERS: Mapping[Dynamo | None, str] = {
    Dynamo.GROVE: "grove",
    Dynamo.LWS: "component",
    Dynamo.MANAGED: "component",
}
