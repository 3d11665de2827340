"""How Dynamo's operator updates a graph in each of its modes.

The operator runs a DynamoGraphDeployment with its own Deployments (managed), with LeaderWorkerSets (lws) or
through the Grove orchestrator. `diff`, gate descriptions, commands and the simulator all take their
statements about pods from the table here.

`CONTROLLERS` describes releases 1.5 to 1.8 from their source, and `_BEFORE_1_5` the operator of August 2026
as observed on a real API server. Behaviour that has not been verified is assumed absent. The `proposal` row
describes Dynamo's proposal for revision-aware rollouts, which no release implements.
docs/reference/compatibility.md lists the evidence.
"""

from collections.abc import Mapping
from dataclasses import dataclass, replace

from gitops_rollout.api.controllers import Dynamo
from gitops_rollout.api.json_values import Object, at, mapping, text
from gitops_rollout.api.settings.dynamo_version import DynamoVersions
from gitops_rollout.workloads.dynamograph.constants import (
    COMPONENT_PROVIDER,
    DISAGGREGATED_SET,
    ENABLE_DISAGGREGATED_SET,
    ENABLE_GROVE,
    GROVE,
    PROVIDERS,
    WORKLOAD_PROVIDER,
)
from gitops_rollout.workloads.dynamograph.manifest import GraphManifest


@dataclass(frozen=True, slots=True, kw_only=True)
class OperatorBehavior:
    """The update behaviour of one operator mode."""

    mode: Dynamo
    """The operator mode that this row describes."""
    surges: bool
    """Whether new pods start before old ones stop. Otherwise each pod is removed before it is replaced."""
    rolls_back_gradually: bool
    """Whether a rollback in the middle of an update is gradual, like the update.

    Otherwise the abandoned generation is deleted at once and the previous one has to scale up again
    (`completeRollingUpdate` in the operator).
    """
    deletes_old_workers: bool
    """Whether the pods of an outdated generation of workers are deleted.

    Otherwise it keeps running and serving.
    """
    accepts_restart_during_update: bool
    """Whether a new restart id is accepted during an update. Otherwise the whole object is rejected."""
    has_partitions: bool
    """Whether the CRD has `spec.rollout`, and so per-component partitions."""
    is_one_gang: bool = False
    """Whether all components are scheduled together, so that none can run while another has no replicas."""


CONTROLLERS: Mapping[Dynamo, OperatorBehavior] = {
    Dynamo.MANAGED: OperatorBehavior(
        mode=Dynamo.MANAGED,
        surges=True,
        rolls_back_gradually=True,
        deletes_old_workers=True,
        accepts_restart_during_update=False,
        has_partitions=False,
    ),
    Dynamo.GROVE: OperatorBehavior(
        mode=Dynamo.GROVE,
        surges=False,
        rolls_back_gradually=True,
        deletes_old_workers=True,
        accepts_restart_during_update=False,
        has_partitions=False,
        is_one_gang=True,
    ),
    Dynamo.LWS: OperatorBehavior(
        mode=Dynamo.LWS,
        surges=True,
        rolls_back_gradually=True,
        deletes_old_workers=True,
        accepts_restart_during_update=False,
        has_partitions=False,
    ),
    Dynamo.PROPOSAL: OperatorBehavior(
        mode=Dynamo.PROPOSAL,
        surges=True,
        rolls_back_gradually=True,
        deletes_old_workers=True,
        accepts_restart_during_update=True,
        has_partitions=True,
    ),
}

_DISAGGREGATED_SET = replace(CONTROLLERS[Dynamo.MANAGED])
"""From 1.7 on, multi-node workers may run as one DisaggregatedSet, whose own controller replaces them."""

DRAINS_WORKERS_SINCE = "v1.5"
"""The first release that scales every outdated generation of workers down within the update's limits."""
_BEFORE_1_5: Mapping[Dynamo, OperatorBehavior] = {
    Dynamo.MANAGED: replace(CONTROLLERS[Dynamo.MANAGED], rolls_back_gradually=False),
    Dynamo.LWS: replace(CONTROLLERS[Dynamo.LWS], rolls_back_gradually=False, deletes_old_workers=False),
}


def in_releases(behavior: OperatorBehavior, version: str | None) -> tuple[OperatorBehavior, ...]:
    """Return how a mode behaves in a release. If that is unknown, return each possibility, newest first."""
    if behavior is _DISAGGREGATED_SET or behavior.mode not in _BEFORE_1_5:
        return (behavior,)
    if version is None:
        return behavior, _BEFORE_1_5[behavior.mode]
    is_old = version in DynamoVersions(before=DRAINS_WORKERS_SINCE)
    return (_BEFORE_1_5[behavior.mode] if is_old else behavior,)


def possible_behaviors(
    configured: Dynamo | None, version: str | None, source_text: Object, controls: Object
) -> tuple[OperatorBehavior, ...]:
    """Return every way in which a graph may be updated, by provider and release."""
    modes = possible_controllers(configured, source_text, controls)
    return tuple(behavior for mode in modes for behavior in in_releases(mode, version))


def may_be_one_gang(configured: Dynamo | None, source_text: Object, controls: Object) -> bool:
    """Return whether all components of a graph may be scheduled together, as under Grove."""
    return any(mode.is_one_gang for mode in possible_controllers(configured, source_text, controls))


def uses_disaggregated_set(configured: Dynamo | None, source_text: Object, controls: Object) -> bool:
    """Return whether a graph's workers may run as one DisaggregatedSet."""
    return any(mode is _DISAGGREGATED_SET for mode in possible_controllers(configured, source_text, controls))


def possible_controllers(
    configured: Dynamo | None, source_text: Object, controls: Object
) -> tuple[OperatorBehavior, ...]:
    """Return the modes in which a graph may run. Annotations override `configured`, except `proposal`.

    Without Grove, a graph with a multi-node component uses LeaderWorkerSets and any other graph is managed.
    If it is unknown whether Grove is installed, a multi-node graph may run either way, and Grove comes
    second. LPX components run only under Grove.
    """
    components = GraphManifest(source_text).by_name().values()
    multinode = any(component.multinode for component in components)
    without_grove = CONTROLLERS[Dynamo.LWS if multinode else Dynamo.MANAGED]
    if multinode and _annotations_choose_disaggregated_set(controls):
        without_grove = _DISAGGREGATED_SET
    if configured is Dynamo.PROPOSAL:
        return (CONTROLLERS[configured],)
    grove = any(component.is_lpx for component in components) or _annotations_choose_grove(controls)
    # Settings decide only if the annotations do not. `managed` and `lws` both just mean "not Grove".
    if grove is None and configured is not None:
        grove = configured is Dynamo.GROVE
    if grove is None:
        return (without_grove, *([CONTROLLERS[Dynamo.GROVE]] if multinode else []))
    return (CONTROLLERS[Dynamo.GROVE] if grove else without_grove,)


def _annotations_choose_grove(controls: Object) -> bool | None:
    """Return whether the graph's annotations select Grove, or None if they do not decide it."""
    annotations = _annotations(controls)
    if annotations.get(WORKLOAD_PROVIDER) in PROVIDERS:
        return annotations[WORKLOAD_PROVIDER] == GROVE
    return None if annotations.get(ENABLE_GROVE) is None else not declines_grove(annotations)


def _annotations_choose_disaggregated_set(controls: Object) -> bool:
    """Return whether the graph's annotations select a DisaggregatedSet, unless Grove runs the graph."""
    annotations = _annotations(controls)
    return annotations.get(WORKLOAD_PROVIDER, _provider_without_grove(annotations)) == DISAGGREGATED_SET


def _annotations(controls: Object) -> Object:
    return mapping(at(controls, "metadata", "annotations"))


def declines_grove(annotations: Object) -> bool:
    return text(annotations.get(ENABLE_GROVE)).lower() == "false"


def _provider_without_grove(annotations: Object) -> str:
    is_enabled = text(annotations.get(ENABLE_DISAGGREGATED_SET)).lower() == "true"
    return DISAGGREGATED_SET if is_enabled else COMPONENT_PROVIDER


def providers_at_creation(configured: Dynamo | None, annotations: Object) -> tuple[str, ...]:
    """Return the providers that the operator may record in a new graph, whichever one is written there."""
    lacks_grove = configured in (Dynamo.MANAGED, Dynamo.LWS) and ENABLE_GROVE not in annotations
    if lacks_grove or declines_grove(annotations):
        return (_provider_without_grove(annotations),)
    return (GROVE,) if configured is Dynamo.GROVE else (GROVE, _provider_without_grove(annotations))
