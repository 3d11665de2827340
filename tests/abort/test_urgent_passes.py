"""An abort or an automatic rollback waits for no other workload, no build and no running pass."""

import json
from datetime import timedelta
from threading import Event

import pytest

from gitops_rollout.api.settings.parsing import read_settings
from gitops_rollout.cli import fallback_cache
from gitops_rollout.infra.git.delegating import DelegatingRepository
from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.reconcile.reconciler import Reconciler
from gitops_rollout.service import urgent_passes
from gitops_rollout.service.jobs import ServiceJobs
from gitops_rollout.service.pipeline.borrowed_cache import borrow_cache
from gitops_rollout.service.pipeline.runner import open_pipeline
from gitops_rollout.service.pipeline.settings_file import load_settings
from gitops_rollout.service.settings_reload import ActiveSettings
from gitops_rollout.service.urgent_passes import StopSource
from gitops_rollout.source.reader import SourceReader
from tests.abort.forge_rollout import start_rollout
from tests.cli.shell import run
from tests.cluster.conftest import stage_example
from tests.forge.support.fake_testbeds import on_github
from tests.forge.support.testbed import MEL
from tests.prepared import committed_once
from tests.reconcile.support.scenarios import STEPS
from tests.reconcile.support.specs import serving
from tests.reconcile.support.world import World, image, key

pytestmark = pytest.mark.slow

OTHERS = ("a", "b", "c")


@pytest.fixture
def work(monkeypatch):
    """Records each read of the source, and the name of each workload that is planned."""
    done, read, plan = [], SourceReader.read, Reconciler.plan_workload
    monkeypatch.setattr(SourceReader, "read", lambda *given: done.append("source") or read(*given))
    monkeypatch.setattr(
        Reconciler, "plan_workload", lambda *given: done.append(given[2].key.name) or plan(*given)
    )
    return done


def change_others(world, **fields):
    world.commit({f"specs/{name}.yaml": serving(name, **fields) for name in OTHERS})


@committed_once
def start_canary(world):
    change_others(world)
    for tag in ("engine:1", "engine:2"):
        world.commit({"specs/chat.yaml": serving(image=tag, policy="steps"), **STEPS})
        world.poll()
    world.merge()
    world.settle()


@pytest.fixture
def world(tmp_path):
    """`chat` is at the first step of a rollout, and the other workloads rest."""
    world = World(tmp_path)
    start_canary(world)
    world.settle()
    return world


def abort_beside(world):
    with (
        borrow_cache(world.settings, world.pipeline) as settings,
        open_pipeline(settings, world.pipeline) as own,
    ):
        return own.run_urgent_pass(world.now, {key(): Command.ABORT})


def test_the_command_builds_nothing_and_waits_for_no_lock(world, work, monkeypatch):
    monkeypatch.setattr(fallback_cache, "LOCK_SECONDS", 3600)
    change_others(world, replicas=5)
    before, options = world.head(), ("--source", world.source, "--output", world.output, "--pipeline", "test")
    with world.open():
        work.clear()
        result = run("abort", "chat", *options, "--kthena", "v1.1", "--cache", world.cache)
    assert (result.code, work, image(world)) == (0, ["chat"], "engine:1")
    assert {path.split("/")[2] for path in world.changed(before)} == {"chat"}

    aborted = world.head()
    (chat,) = (report for report in world.poll().workloads if report.key == key())
    assert (chat.state.rejected.why, chat.state.offered) == ("aborted", None)
    assert {path.split("/")[2] for path in world.changed(aborted)} == set(OTHERS)


def test_a_pass_with_an_abort_pushes_that_first(world, work):
    change_others(world, replicas=5)
    work.clear()
    report = world.poll(Command.ABORT)
    assert work == ["chat", "source", *OTHERS, "source"]  # the parent commit shows who changed them
    assert [subject.split()[0] for subject in world.log()[:2]] == ["Update", "serving/chat:"]
    assert (len(report.commits), sum(bool(each.change_summary) for each in report.workloads)) == (2, 4)


def test_a_pass_that_loses_to_an_abort_repeats_no_other_work(world, work):
    class AbortedBeforePush(DelegatingRepository):
        def push(self, updates):
            if image(world) == "engine:2":
                abort_beside(world)
                work.clear()
            self.behind.push(updates)

    change_others(world, image="engine:3")
    world.poll(around=AbortedBeforePush)
    assert (work, image(world), len(world.gates())) == (["chat"], "engine:1", 4)
    assert world.poll().had_nothing_to_push


def test_an_abort_does_not_hide_an_old_folder_that_was_restored_by_hand(world):
    old = {
        path: world.read(path) + "\n" * (not world.read(path).endswith("\n"))
        for path in world.tree()
        if "/a/" in path
    }
    change_others(world, replicas=5)
    world.settle()
    world.edit(old)
    abort_beside(world)
    (restored,) = (report for report in world.poll().workloads if report.key == key("a"))
    assert "RECORD_RESTORED" in [note.code for note in restored.notes]


def test_urgent_passes_run_beside_a_long_pass_only(monkeypatch):
    ran, turns = Event(), []
    passes = urgent_passes.UrgentPasses(
        lambda _name, turn, source: source is StopSource.CLUSTER and (turns.append(turn), ran.set())
    )
    monkeypatch.setattr(urgent_passes, "LONG_PASS_SECONDS", 3600)
    with passes.beside_pass("main", 3600):
        passes.request("main")
    assert turns == []
    monkeypatch.setattr(urgent_passes, "LONG_PASS_SECONDS", 0)
    monkeypatch.setattr(urgent_passes, "FOLLOW_UP_SECONDS", 0)
    with passes.beside_pass("main", 3600):
        assert ran.wait(60)
        ran.clear()
        passes.request("main")
        assert ran.wait(60)
    assert turns == [0, 1]


def test_a_comment_aborts_while_a_pass_runs_and_is_answered_once(tmp_path, work):
    with on_github(tmp_path) as ground:
        site = start_rollout(ground, tmp_path)
        request = site.gates("chat")[0]
        ground.comment(MEL, request.number, "/rollout abort")
        settings = load_settings(tmp_path / "service.yaml")
        with open_pipeline(settings, settings.pipelines[0]):
            work.clear()
            ServiceJobs(ActiveSettings(settings)).run_urgent_pass(
                settings.pipelines[0].name, 0, StopSource.COMMENTS
            )
        assert (work, site.is_restored("chat")) == (["chat"], True)
        site.serve()
        replies = [comment.body for comment in ground.forge.comments(request) if "of mel" in comment.body]
        assert ["Aborted" in reply for reply in replies] == [True]


@pytest.mark.real
def test_a_crashing_candidate_is_rolled_back_without_the_source(server, tmp_path, work):
    stage = stage_example(server, tmp_path, "14-in-place", apply=True)
    stage.settings["pipelines"][0]["cluster"]["namespace"] = stage.namespace
    stage.until("Stable")
    stage.player.stuck.add("registry.example.com/vllm:0.10.2")
    stage.change("0.10.1", "0.10.2")
    stage.until("WaitingForProof", merges=1)
    settings = read_settings(stage.settings)

    def run_urgent_pass(minutes):
        stage.player.settle()
        stage.now += timedelta(minutes=minutes)
        with open_pipeline(settings, settings.pipelines[0]) as runner:
            return runner.run_urgent_pass(stage.now, {})

    work.clear()
    assert run_urgent_pass(0) is None
    (failed,) = run_urgent_pass(600).workloads
    assert failed.state.rejected.why == "failed"
    assert "0.10.2" not in json.dumps(stage.live("ModelServing", "chat")["spec"])
    stage.player.stuck.clear()
    for _ in range(4):
        run_urgent_pass(1)
    assert (set(work), stage.stands().state.candidate) == ({"chat"}, None)
