"""Test that `diff`, `plan` and `history` report whether a graph's rollout replaces only its routers or the
whole graph.
"""

from pathlib import Path

import pytest

from gitops_rollout.api.documents.emit import emit
from tests import gitrepo
from tests.cli.shell import Team, run
from tests.cli.support.router_policies import CONTRACT_ONE_POLICY, CONTRACT_TWO_POLICY
from tests.planner.support.router_only import NEW, OLD, OTHERS, graph

CHAT = ("dgd/chat", "-n", "serving")


def write_specs(folder: Path, router: str, policy: str, workers: str = "engine:1.0.0") -> Path:
    folder.mkdir()
    (folder / "chat.yaml").write_text(emit(graph(router, workers)), encoding="utf-8")
    (folder / "policy.yaml").write_text(policy, encoding="utf-8")
    return folder


@pytest.mark.parametrize(
    ("policy", "workers", "said"),
    [
        (
            CONTRACT_ONE_POLICY,
            "engine:1.0.0",
            ["a rollout of it holds only Frontend: the workers of stable serve both"],
        ),
        (
            CONTRACT_TWO_POLICY,
            "engine:1.0.0",
            ["a rollout of it is a whole graph, although only routers changed"],
        ),
        (CONTRACT_ONE_POLICY, OTHERS, []),
    ],
)
def test_diff_reports_whether_stable_workers_serve_both_revisions(
    tmp_path: Path, policy: str, workers: str, said: list[str]
) -> None:
    before, after = (
        write_specs(tmp_path / "a", OLD, CONTRACT_ONE_POLICY),
        write_specs(tmp_path / "b", NEW, policy, workers),
    )
    (workload,) = run("diff", before, after, "-o", "json").json["workloads"]
    codes = ("ROUTERS_ONLY", "WHOLE_GRAPH")
    messages = [warning["message"] for warning in workload["warnings"] if warning["code"] in codes]
    assert [message.startswith(words) for message, words in zip(messages, said, strict=True)] == [True] * len(
        said
    )


@pytest.mark.slow
def test_plan_and_history_report_a_router_only_rollout(team: Team) -> None:
    team.commit({"policy.yaml": CONTRACT_ONE_POLICY, "chat.yaml": emit(graph(OLD))})
    team("once")
    team("once")
    (attach,) = [gate for gate in team.gates() if "attach" in gate]
    gitrepo.merge(team.output, "main", attach)
    team("once")
    team.commit({"chat.yaml": emit(graph(NEW))})
    planned = team("plan")
    assert "holds only Frontend: the workers of chat serve both" in planned.err
    team("once")
    names = [revision["revision"] for revision in team.json("history", *CHAT)["revisions"]]
    compared = team.json("history", *CHAT, "--diff", names[1], names[0])
    assert "ROUTERS_ONLY" in [warning["code"] for warning in compared["warnings"]]
