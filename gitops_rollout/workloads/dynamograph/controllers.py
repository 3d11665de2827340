"""How Dynamo's operator updates a graph in each of its modes.

The operator runs a DynamoGraphDeployment with its own Deployments (managed), with LeaderWorkerSets (lws) or
through the Grove orchestrator. `diff`, gate descriptions, commands and the simulator all take their
statements about pods from the table here.

Behaviour that has not been verified is assumed absent. The managed and lws rows were observed with the
operator of August 2026 on a real API server; updates by Grove and DisaggregatedSets were not run. The
`proposal` row describes Dynamo's proposal for revision-aware rollouts, which no release implements.
docs/reference/compatibility.md lists the evidence.
"""

from collections.abc import Mapping
from dataclasses import dataclass, replace

from gitops_rollout.api.controllers import Dynamo
from gitops_rollout.api.json_values import Object, at, mapping, text
from gitops_rollout.api.settings.dynamo_version import DynamoVersions
from gitops_rollout.workloads.dynamograph.constants import (
    DISAGGREGATED_SET,
    ENABLE_DISAGGREGATED_SET,
    ENABLE_GROVE,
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
    """Whether an outdated generation of workers is deleted.

    Otherwise it keeps running and serving. Only the managed mode calls the operator's `deleteOldWorkerDCDs`.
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
        rolls_back_gradually=False,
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
        rolls_back_gradually=False,
        deletes_old_workers=False,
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

_DISAGGREGATED_SET = replace(CONTROLLERS[Dynamo.MANAGED], rolls_back_gradually=True)
"""Unlike bare LeaderWorkerSets, those of a DisaggregatedSet are drained and deleted when outdated."""


GRADUAL_ROLLBACK_SINCE = "v1.5"
"""The first release whose managed mode drains the workers of an abandoned update (from its release notes)."""


def in_release(behavior: OperatorBehavior, version: str | None) -> OperatorBehavior:
    """Adjust a mode's behaviour to the operator's release. An unknown one is taken to lack every fix."""
    is_fixed = version is not None and version in DynamoVersions(since=GRADUAL_ROLLBACK_SINCE)
    if is_fixed and behavior.mode is Dynamo.MANAGED:
        return replace(behavior, rolls_back_gradually=True)
    return behavior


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
    provider = at(controls, "metadata", "annotations", WORKLOAD_PROVIDER)
    if provider in _PROVIDER_IS_GROVE:
        return _PROVIDER_IS_GROVE[str(provider)]
    enabled = at(controls, "metadata", "annotations", ENABLE_GROVE)
    # If Grove is installed, the operator treats every value except "false" as true.
    return None if enabled is None else enabled != "false"


def _annotations_choose_disaggregated_set(controls: Object) -> bool:
    """Return whether the graph's annotations select a DisaggregatedSet, unless Grove runs the graph."""
    annotations = mapping(at(controls, "metadata", "annotations"))
    if WORKLOAD_PROVIDER in annotations:
        return annotations[WORKLOAD_PROVIDER] == DISAGGREGATED_SET
    return text(annotations.get(ENABLE_DISAGGREGATED_SET)).lower() == "true"


_PROVIDER_IS_GROVE: Mapping[str, bool] = {"grove": True, "component": False, DISAGGREGATED_SET: False}
