"""A user's Service is published with the selector of its workload's state, in every kind of pass."""

import pytest
import yaml

from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.reconcile.objects import service_publishing
from gitops_rollout.workloads.autoscalers.targets import restore_source_spec
from tests import gitrepo
from tests.reconcile.support.services import (
    merge_until,
    model_serving,
    rollout,
    selected,
    service,
)
from tests.reconcile.support.specs import config
from tests.reconcile.support.world import codes

pytestmark = pytest.mark.slow

BY_NAME = {"modelserving.volcano.sh/name": "chat"}
PATH = "rollouts/serving/_others/service-chat.yaml"


def offer(world, selector):
    files = {"specs/service.yaml": service(selector), "specs/rollout.yaml": rollout("ms", "Service/chat")}
    world.commit({**files, "specs/chat.yaml": model_serving(app="chat")})
    world.settle()
    world.commit({"specs/chat.yaml": model_serving("engine:2", app="chat")})
    world.settle()


def merge_until_both(world):
    while len(selected(world, "chat")) < 2:
        world.merge()
        world.settle()


@pytest.fixture
def renamed(world):
    offer(world, BY_NAME)
    merge_until(world, "complete", "chat")
    assert selected(world, "chat") == {"2": 4}
    return world


@pytest.mark.parametrize("selector", [BY_NAME, {"app": "chat"}])
def test_service_selects_stable_then_both_then_the_candidate(world, selector):
    offer(world, selector)
    journey = [sorted(pods) for _, pods in merge_until(world, "complete", "chat")]
    assert list(dict.fromkeys(map(tuple, journey))) == [("1",), ("1", "2"), ("2",)]
    published = yaml.safe_load(world.read(PATH))
    assert restore_source_spec(published) == yaml.safe_load(service(selector))
    assert (world.read(PATH) == service(selector)) == (selector != BY_NAME)


@pytest.mark.parametrize(
    "damage",
    [{}, {"specs/service.yaml": "kind: ["}, {"specs/service.yaml": None}, {"specs/chat.yaml": "kind: ["}],
    ids=["intact", "broken Service", "deleted Service", "broken spec"],
)
def test_abort_selects_stable_in_its_first_commit(world, damage):
    offer(world, {"app": "chat"})
    merge_until_both(world)
    world.commit({"specs/notes.yaml": config("notes"), **damage})
    world.settle()
    assert set(selected(world, "chat")) == {"1", "2"}
    report = world.poll(Command.ABORT)
    assert PATH in gitrepo.git(world.output, "show", "--name-only", report.commits[0])
    assert selected(world, "chat") == {"1": 4}
    world.settle()
    assert selected(world, "chat") == {"1": 4}


def test_edit_in_mid_rollout_is_published_with_the_narrow_selector(world):
    offer(world, {"app": "chat"})
    world.merge()
    world.commit({"specs/service.yaml": service({"app": "chat"}, sessionAffinity="ClientIP")})
    world.settle()
    assert "sessionAffinity: ClientIP" in world.read(PATH)
    assert set(selected(world, "chat")) == {"1"}


def test_skipped_workload_keeps_its_selector_without_a_read_of_its_state(renamed, monkeypatch):
    monkeypatch.setattr(service_publishing, "read_intact_state", None)
    renamed.settle()
    renamed.commit({"specs/notes.yaml": "# nothing\n"})
    assert not renamed.poll().workloads
    assert selected(renamed, "chat") == {"2": 4}


def test_selector_outlasts_edits_of_the_output_and_an_unreadable_source(renamed):
    for content in (service(BY_NAME), None):
        renamed.edit({PATH: content})
        renamed.poll()
        assert selected(renamed, "chat") == {"2": 4}
    renamed.edit({"rollouts/serving/chat/rollout.yaml": "state: ["})
    renamed.poll()
    assert selected(renamed, "chat") == {"2": 4}
    gitrepo.git(renamed.source, "update-ref", "-d", "refs/heads/main")
    assert "SOURCE_UNREACHABLE" in codes(renamed.poll())
    assert selected(renamed, "chat") == {"2": 4}


def test_named_service_stays_when_it_is_renamed_in_the_source(renamed):
    renamed.commit({"specs/service.yaml": service(BY_NAME, name="llm")})
    assert "ROUTE_UNKNOWN" in codes(renamed.settle())
    assert selected(renamed, "chat") == selected(renamed, "llm") == {"2": 4}
    renamed.commit({"specs/rollout.yaml": rollout("ms", "Service/llm")})
    renamed.settle()
    assert PATH not in renamed.tree()


def test_service_is_published_as_written_once_its_workload_is_deleted(renamed):
    renamed.commit({"specs/chat.yaml": None, "specs/rollout.yaml": None})
    renamed.settle()
    while renamed.gates():
        assert "gitops-rollout.io/follows" in renamed.read(PATH)
        renamed.merge()
        renamed.settle()
    assert renamed.read(PATH) == service(BY_NAME)


def test_new_workload_with_the_same_labels_is_noticed(world):
    offer(world, {"app": "chat"})
    world.commit({"specs/twin.yaml": model_serving(name="twin", app="chat")})
    assert "also selects the pods of ModelServing twin" in str(world.settle().workloads[0].problems)
