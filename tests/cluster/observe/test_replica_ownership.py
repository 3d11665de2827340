"""Test the check that an autoscaler co-owns `replicas` before the output stops setting that field."""

from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.workload import WHOLE
from gitops_rollout.cluster.observe.fields.replica_ownership import check_replicas_co_owned
from gitops_rollout.planner.state.facts import Answer

SEQ: Json = {"f:annotations": {"f:gitops-rollout.io/seq": {}}}


def live(*scalers: str) -> Object:
    """Build an object that Flux applied, and whose replicas these field managers have also written."""
    spec: Json = {"f:replicas": {}}
    entries: list[Json] = [
        {"manager": "flux", "time": "2026-01-05T12:00:00Z", "fieldsV1": {"f:metadata": SEQ, "f:spec": spec}}
    ]
    for scaler in scalers:
        owns: Json = {"f:spec": spec}
        entries.append(
            {"manager": scaler, "time": "2026-01-05T13:00:00Z", "subresource": "scale", "fieldsV1": owns}
        )
    metadata: Object = {"annotations": {"gitops-rollout.io/seq": "3"}, "managedFields": entries}
    return {"metadata": metadata, "spec": {"replicas": 4}}


def test_replicas_are_released_only_if_another_manager_owns_them() -> None:
    alone, scaled = (
        check_replicas_co_owned(live(), [WHOLE]),
        check_replicas_co_owned(live("keda-operator"), [WHOLE]),
    )
    assert (alone.answer, alone.description) == (
        Answer.NO,
        "only flux owns spec.replicas: without it the count falls back to the default, 1",
    )
    assert (scaled.answer, scaled.description) == (Answer.YES, "keda-operator owns spec.replicas")
