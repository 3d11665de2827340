"""A Deployment under Recreate keeps its name, from opting in to opting out. A load takes ten minutes."""

from queue import Queue
from types import SimpleNamespace

import pytest

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.reconcile.report.pass_report import Report
from gitops_rollout.reconcile.report.workload_status import status_of
from gitops_rollout.service.cluster_watches import ClusterWatch
from gitops_rollout.workloads.rendering.prune_protection import is_protected, with_annotations
from tests.reconcile.support.deployments import RunningOutput, deployment, dump
from tests.reconcile.support.services import rollout
from tests.reconcile.support.single_replica import DOWNTIME, open_owner

pytestmark = pytest.mark.slow
RECREATE = {"strategy": "Recreate", "renames": None, "steps": ["100%"]}


@pytest.fixture
def owner(tmp_path, monkeypatch):
    with open_owner(tmp_path, monkeypatch) as opened:
        yield opened


def names(owner):
    return [value["metadata"]["name"] for value in owner.cluster().deployments]


def is_at_rest(owner):
    return owner.cluster().live("v1", "Service", "", "chat")["spec"]["selector"] == {"app": "chat"}


def run_until(owner, holds):
    def check():
        (value,) = owner.cluster().deployments
        assert (value["metadata"]["name"], is_protected(value)) == ("chat", True)
        assert value["spec"]["selector"] == {"matchLabels": {"app": "chat"}}
        if owner.merges:
            assert value["spec"]["strategy"]["rollingUpdate"] == {"maxSurge": 0, "maxUnavailable": "100%"}
        else:
            assert "strategy" not in value["spec"], "an adoption changes no field"
        return holds()

    owner.turn()
    owner.run_until(check)


def finish_on(owner, tag):
    run_until(owner, lambda: owner.served == tag and is_at_rest(owner))


def test_each_revision_loads_once_and_opting_out_and_in_restarts_nothing(owner):
    owner.adopt(**RECREATE)
    owner.write("new")
    finish_on(owner, "new")

    owner.commit({"specs/rollout.yaml": None})
    owner.wait(4)
    assert not is_protected(owner.cluster().deployments[0])
    owner.write_policy(**RECREATE)
    owner.wait(4)
    assert owner.cluster().listed("", "ControllerRevision", "", {})
    assert (owner.started, owner.merges, owner.gates()) == (["new"], 1, [])

    owner.commit({"specs/rollout.yaml": None})
    owner.wait(3)
    owner.write("own")
    owner.turn()
    (value,) = owner.cluster().deployments
    assert value["spec"]["template"]["metadata"]["labels"] == {"app": "chat"}
    assert owner.started == ["new", "own"]


@pytest.mark.parametrize("tag", ["garbage", "crash"])
@pytest.mark.parametrize("stable", ["old", "new"])
def test_bad_revision_gets_no_request_and_the_old_template_returns(owner, tag, stable):
    owner.adopt(**RECREATE)
    owner.write(stable)
    finish_on(owner, stable)
    template = owner.cluster().deployments[0]["spec"]["template"]
    owner.started.clear()

    owner.write(tag)
    finish_on(owner, stable)

    assert (owner.started, tag in owner.answered) == ([tag, stable], False)
    assert owner.cluster().deployments[0]["spec"]["template"] == template


def revert_to_the_adopted_revision(owner):
    finish_on(owner, "new")
    owner.write("old")
    return ["new", "old"]


def abort_while_it_serves(owner):
    run_until(owner, lambda: owner.served == "new")
    owner.turn(Command.ABORT)
    return ["new", "old"]


def fix_while_it_loads(owner):
    run_until(owner, lambda: owner.started)
    owner.write("fix")
    return ["new", "fix"]


def park_while_it_loads(owner):
    run_until(owner, lambda: owner.started)
    owner.write("new", 0)
    owner.wait(3)
    assert not owner.cluster().pods
    owner.write("new")
    return ["new", "new"]


def wake_as_another_revision(owner):
    owner.write("new", 0)
    owner.wait(3)
    assert not owner.gates()
    owner.write("newer", 2)
    return ["newer", "newer"]


@pytest.mark.parametrize(
    "interfere",
    [
        revert_to_the_adopted_revision,
        abort_while_it_serves,
        fix_while_it_loads,
        park_while_it_loads,
        wake_as_another_revision,
    ],
)
def test_only_the_wanted_pods_start(owner, interfere):
    owner.adopt(**RECREATE, soak="5m")
    owner.write("new")
    wanted = interfere(owner)
    finish_on(owner, wanted[-1])
    assert owner.started == wanted


def test_renamed_deployment_gets_its_name_back_with_the_next_revision(owner):
    owner.adopt(capacity=DOWNTIME)
    owner.write("new")
    owner.run_until(lambda: "chat" not in names(owner))
    owner.write_policy(**RECREATE)
    owner.write("newer")
    owner.run_until(lambda: names(owner) == ["chat"] and owner.served == "newer")
    assert owner.started == ["new", "newer"]


def test_new_selector_is_refused_before_anything_stops(owner):
    owner.adopt(**RECREATE)
    owner.commit({"specs/chat.yaml": dump(deployment(labels={"app": "chat", "tier": "gpu"}))})
    report = owner.turn()
    assert [problem.code for problem in report.problems] == ["IMMUTABLE"]
    assert (owner.started, owner.gates(), owner.served) == ([], [], "old")


def test_end_of_a_downtime_waits_for_no_poll(owner):
    def requests_pass(seconds):
        watch = ClusterWatch("test", pytest.fail, pytest.fail)
        watch.update_after_pass(Report("test", "", "", (owner.turn(seconds=seconds),)))
        return watch.change_seen.is_set()

    owner.adopt(**RECREATE)
    owner.write("new")
    owner.run_until(lambda: owner.started)
    assert not requests_pass(30), "it loads"
    assert requests_pass(600)
    assert requests_pass(5)
    assert requests_pass(5)
    assert owner.served == "new"


def test_published_step_requests_a_pass_when_it_has_settled(owner):
    waits = Queue()
    watch = ClusterWatch("test", pytest.fail, pytest.fail, stopped=SimpleNamespace(wait=waits.put))
    owner.adopt(**RECREATE)
    owner.write("new")
    owner.run_until(lambda: owner.started)
    watch.update_after_pass(Report("test", "", "", (owner.turn(seconds=630),)))
    assert waits.get(timeout=60) == 10


def test_new_revision_requests_a_pass_for_its_first_step(owner):
    waits = Queue()
    watch = ClusterWatch("test", pytest.fail, pytest.fail, stopped=SimpleNamespace(wait=waits.put))
    owner.adopt(**RECREATE)
    owner.write("new")
    offer = owner.turn(seconds=30)
    assert (bool(offer.state.offered), offer.state.candidate) == (True, None)
    watch.update_after_pass(Report("test", "", "", (offer,)))
    assert waits.get(timeout=60) == 10


def test_opting_out_and_in_without_a_cluster_restarts_nothing(world):
    policy = rollout("Deployment", None, **RECREATE)
    world.workload = WorkloadKey("serving", "Deployment", "chat")
    for image in ("engine:1", "engine:2"):
        world.commit({"specs/chat.yaml": dump(deployment(image)), "specs/rollout.yaml": policy})
        world.settle()
    while world.gates():
        world.merge()
        world.settle()
    pods = RunningOutput(world.output).pods

    for content in (None, policy):
        world.commit({"specs/rollout.yaml": content})
        for _ in range(3):
            world.later(minutes=20)
            world.poll()
        cluster = RunningOutput(world.output)
        assert cluster.pods == pods
        assert bool(cluster.listed("", "ControllerRevision", "", {})) == bool(content)


def test_opting_out_waits_until_argo_cd_lets_go(owner):
    owner.adopt(**RECREATE)
    owner.block("Deployment")
    annotations = {"argocd.argoproj.io/tracking-id": "serving.chat.capacity:apps/Deployment:serving/chat"}
    owner.blocked["Deployment"] = [with_annotations(owner.blocked["Deployment"][0], annotations)]
    owner.commit({"specs/rollout.yaml": None})

    report = owner.wait(3)

    assert ([problem.code for problem in report.problems], report.change_summary) == (["OPT_OUT_HELD"], "")
    assert "cannot opt out yet" in status_of(report).message
    for folder in ("chat/capacity", "_others"):
        assert "deployment" not in owner.read(f"rollouts/serving/{folder}/kustomization.yaml")
    owner.blocked["Deployment"][0]["metadata"]["annotations"].clear()
    owner.turn()
    assert "deployment" in owner.read("rollouts/serving/_others/kustomization.yaml")


def test_status_names_the_policy_that_was_deleted_during_a_rollout(owner):
    owner.adopt(**RECREATE)
    owner.write("new")
    owner.run_until(lambda: owner.served == "new")
    owner.commit({"specs/rollout.yaml": None})

    report = owner.turn(seconds=3600)

    status = status_of(report)
    assert status.waiting.what == "its RevisionRollout, which is missing: restore it in the source"
    assert "spec" not in f"{status.message} {report.notes}"
