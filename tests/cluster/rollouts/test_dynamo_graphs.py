"""Test rollouts of Dynamo graphs on a real API server, proven by counting pods and probing frontends."""

from datetime import timedelta

import pytest

from gitops_rollout.api.controllers import Dynamo as Way
from gitops_rollout.reconcile.report.workload_status import status_of
from tests.cluster.support.graphs import (
    graphs,
    operator,
)
from tests.cluster.support.service_route import Callers
from tests.cluster.support.stage import Stage
from tests.servers.crds import graph_crd_with_partitions
from tests.servers.dynamo import DynamoPlayer

__all__ = ["graphs"]

OLD, NEW = "registry.example.com/dynamo:1.1.0", "registry.example.com/dynamo:1.2.0"


def test_a_graph_advances_only_while_its_pods_and_frontends_serve(graphs: Stage) -> None:
    graphs.as_shipped("gitops-rollout-observe", "gitops-rollout-ask-frontends")
    graphs.until("Stable")
    assert (graphs.merged, graphs.images()) == ([], {OLD: 8})
    operator(graphs).lonely.add(NEW)
    graphs.change("1.1.0", "1.2.0", "assist.yaml")
    message = status_of(graphs.until("WaitingForProof", merges=1)).message
    assert "0 of 1 replicas of Frontend are serving" in message
    assert "is Ready but not serving: it finds no workers yet" in message
    assert graphs.images() == {OLD: 8, NEW: 3}

    # The frontend cannot be probed. It gets no traffic, but that alone does not fail the rollout.
    operator(graphs).silent = True
    graphs.now += timedelta(hours=9)
    stuck = graphs.until("ProgressDeadlineExceeded", merges=0)
    assert "does not report it: it does not list its models" in status_of(stuck).message
    assert stuck.state is not None
    assert stuck.state.candidate == stuck.state.offered
    operator(graphs).silent = False
    operator(graphs).lonely.clear()
    graphs.until("WaitingForGate", merges=0)

    # The graph's status reports success although no new pod exists.
    operator(graphs).lies = True
    assert (
        "of 2 replicas of Decode are serving" in status_of(graphs.until("WaitingForProof", merges=1)).message
    )
    operator(graphs).lies = False
    graphs.until("Stable")
    assert (graphs.merged, graphs.images()) == (["canary", "half", "all"], {NEW: 8})


def test_a_step_that_waits_for_a_permission_asks_for_it(graphs: Stage) -> None:
    graphs.until("Stable")
    graphs.as_shipped("gitops-rollout-observe")
    graphs.change("1.1.0", "1.2.0", "assist.yaml")
    status = status_of(graphs.until("WaitingForProof", merges=0))
    assert "may not access pods/proxy" in status.message
    assert "grant the permission" in str(status.waiting)


def test_a_step_whose_sync_is_paused_is_not_rejected_and_then_finishes(graphs: Stage) -> None:
    graphs.until("Stable")
    graphs.change("1.1.0", "1.2.0", "assist.yaml")
    graphs.until("WaitingForGate", merges=0)
    graphs.merge()
    for _ in range(6):
        graphs.once()
        graphs.now += timedelta(hours=1)
    assert graphs.stands().state.rejected is None
    graphs.until("Stable")
    assert graphs.images() == {NEW: 8}


IN_PLACE = """\
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {name: assist, namespace: %s}
spec: {workload: dgd/assist, strategy: InPlace, steps: [1, 100%%]}
"""


@pytest.mark.slow
def test_in_place_rollout_waits_for_a_crd_that_keeps_partitions(graphs: Stage) -> None:
    graphs.team.commit({"rollout.yaml": IN_PLACE % graphs.namespace})
    graphs.players = [DynamoPlayer(graphs.server, graphs.namespace, Way.PROPOSAL)]
    graphs.until("Stable")
    graphs.change("1.1.0", "1.2.0", "assist.yaml")
    assert "CRD to support partitions" in status_of(graphs.until("WaitingForProof", merges=0)).message
    with graph_crd_with_partitions(graphs.server):
        graphs.until("WaitingForGate", merges=1)
        assert graphs.images() == {OLD: 5, NEW: 3}
        graphs.until("Stable")
    assert (graphs.merged, graphs.images()) == (["1", "100pct"], {NEW: 8})


@pytest.mark.slow
def test_abort_mid_rollout_restores_the_stable_graph(graphs: Stage) -> None:
    graphs.until("Stable")
    graphs.change("1.1.0", "1.2.0", "assist.yaml")
    graphs.until("WaitingForGate", merges=1)
    graphs.run_command("abort")
    graphs.until("Aborted")
    assert (graphs.merged, graphs.images()) == (["canary"], {OLD: 8})


@pytest.mark.slow
def test_pooled_callers_of_the_first_service_keep_their_workers_beside_a_gateway(graphs: Stage) -> None:
    graphs.until("Stable")
    callers = Callers(graphs, "assist-frontend")
    graphs.players = [callers, *graphs.players, callers]

    graphs.change("1.1.0", "1.2.0", "assist.yaml")
    graphs.until("Stable")
    graphs.change("1.2.0", "1.3.0", "assist.yaml")
    graphs.until("WaitingForGate", merges=2)
    graphs.run_command("abort")
    graphs.until("Aborted")

    assert (callers.reached, callers.selected.keys()) == ({"1.1.0", "1.2.0", "1.3.0"}, {"1.2.0"})


def test_status_names_the_frontend_that_holds_up_the_route(graphs: Stage) -> None:
    operator(graphs).lonely.add(OLD)
    status = status_of(graphs.until("Attaching", merges=0))
    assert "is Ready but not serving: it finds no workers yet" in status.message
    assert status.waiting is not None
    assert (status.waiting.what, graphs.routes()) == ("the cluster", [])
