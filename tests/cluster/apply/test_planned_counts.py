"""In a graph with a planner, only the counts that the planner sets are taken without a conflict."""

import pytest

from gitops_rollout.cluster.apply.field_conflicts import resolve_planned_counts


def graph(**counts):
    components = [{"name": name, "type": name, "replicas": count} for name, count in counts.items()]
    return {
        "apiVersion": "nvidia.com/v1beta1",
        "kind": "DynamoGraphDeployment",
        "spec": {"components": components},
    }


@pytest.mark.parametrize(("frontends", "expected"), [(1, graph(frontend=1, worker=5, planner=1)), (3, None)])
def test_a_frontend_that_was_scaled_by_hand_is_not_reset(frontends, expected):
    applied = graph(frontend=1, worker=2, planner=1)
    assert (
        resolve_planned_counts(applied, applied, graph(frontend=frontends, worker=5, planner=1)) == expected
    )
