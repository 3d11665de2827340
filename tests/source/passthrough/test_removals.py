"""Removing pass-through objects in real passes: when a removal is held, and how the hold is lifted."""

import re

import pytest

from gitops_rollout.reconcile.report.workload_view import view_of
from tests.reconcile.support.specs import config, policy, serving
from tests.reconcile.support.world import codes
from tests.source.passthrough.manifests import exposed_workload, manifest, route, service

pytestmark = pytest.mark.slow

CHAT = {"service-chat", "httproute.gateway.networking.k8s.io-chat"}


def objects(world):
    files = (path.rpartition("/")[2].removesuffix(".yaml") for path in world.tree() if "/_" in path)
    return set(files) - {"kustomization"}


def printed_entries(report):
    """Copy the entries for confirmDeletion out of the warnings, as a user would."""
    return tuple(
        entry for warning in report.warnings for entry in re.findall(r"'(\w+/[^']+)'", warning.message)
    )


def configs(*names):
    return {f"specs/{name}.yaml": config(name) for name in names}


def test_service_and_route_stay_until_the_workload_is_deleted(world):
    world.commit(
        {"specs/chat.yaml": exposed_workload("chat"), "specs/b.yaml": exposed_workload("b"), **configs("x")}
    )
    world.poll()
    world.commit({"specs/chat.yaml": None})
    assert codes(world.poll()) == ["STILL_NEEDED"]
    # Neither an unrelated removal nor a confirmation changes that.
    world.commit({"specs/x.yaml": None})
    world.configure(confirm_deletion=("svc/chat -n serving",))
    for _ in ("delete", "unprotected"):
        world.poll()
        assert objects(world) >= CHAT
        assert "configmap-x" not in objects(world)
        world.merge()
    world.poll()
    assert [path for path in world.tree() if "chat" in path] == []
    assert codes(world.poll()) == ["CONFIRMATION_UNUSED"]


def test_service_and_route_of_a_remaining_workload_go_when_confirmed(world):
    world.commit({"specs/chat.yaml": exposed_workload("chat")})
    world.poll()
    world.commit({"specs/chat.yaml": serving()})
    report = world.poll()
    assert (objects(world), codes(report)) == (CHAT, ["STILL_NEEDED"])
    world.configure(confirm_deletion=printed_entries(report))
    assert (codes(world.poll()), objects(world)) == ([], set())


def test_renamed_service_and_route_are_swapped_in_one_commit(world):
    world.commit({"specs/chat.yaml": exposed_workload("chat")})
    world.poll()
    world.commit({"specs/chat.yaml": serving() + service("new") + route("new", "name: new")})
    report = world.poll()
    assert (len(report.commits), codes(report), objects(world) & CHAT) == (1, [], set())


def test_a_hold_does_not_hold_later_removals_and_can_be_confirmed(world):
    world.commit({"specs/chat.yaml": serving(), "specs/b.yaml": serving("b"), **configs("x", "w", "z")})
    world.poll()
    world.commit(dict.fromkeys(configs("x", "w")))
    world.commit({"specs/z.yaml": None})
    world.poll()
    assert objects(world) == {"configmap-x", "configmap-w"}
    world.commit({"specs/b.yaml": None})
    report = world.poll()
    assert (len(world.gates("b")), codes(report)) == (1, ["DELETION_HELD"])
    assert printed_entries(report) == ("ConfigMap/w -n serving", "ConfigMap/x -n serving")
    world.configure(confirm_deletion=printed_entries(report))
    assert (codes(world.poll()), objects(world)) == ([], set())


def test_a_namespace_is_not_emptied_in_instalments(world):
    other = {f"specs/{name}.yaml": config(name, namespace="other") for name in "wxz"}
    world.commit({"specs/chat.yaml": serving(), **other})
    world.poll()
    world.commit({"specs/x.yaml": None, "specs/w.yaml": None})
    world.commit({"specs/z.yaml": None})
    assert (len(printed_entries(world.poll())), len(objects(world))) == (3, 3)


def test_a_kept_workload_holds_its_service_but_no_other_removal(world):
    chat = serving(policy="keep") + service()
    keep = policy("keep", "{deletion: Keep}")
    world.commit({"specs/chat.yaml": chat, "specs/p.yaml": keep, **configs("x", "w")})
    world.poll()
    world.commit({"specs/chat.yaml": None, "specs/x.yaml": None})
    report = world.poll()
    assert objects(world) == {"service-chat", "configmap-w"}
    assert printed_entries(report) == ("Service/chat -n serving",)


def test_a_volume_is_protected_and_kept_like_its_claim(world):
    storage = manifest("v1", "PersistentVolume", "disk", namespace="")
    storage += manifest("v1", "PersistentVolumeClaim", "weights", "spec: {volumeName: disk}")
    world.commit({"specs/chat.yaml": serving(), "specs/storage.yaml": storage})
    world.poll()
    world.commit({"specs/storage.yaml": None})
    report = world.poll()
    assert "Prune=false" in world.read("rollouts/_cluster/persistentvolume-disk.yaml")
    assert (codes(report), len(objects(world))) == (["KEPT"], 2)
    world.configure(confirm_deletion=printed_entries(report))
    assert (codes(world.poll()), objects(world)) == ([], set())


def test_a_new_workload_holds_an_object_that_the_same_commit_removes(world):
    world.commit({"specs/b.yaml": serving("b"), "specs/s.yaml": service("db", "app: db"), **configs("x")})
    world.poll()
    world.commit({"specs/chat.yaml": serving() + "            args: [http://db]\n", "specs/s.yaml": None})
    assert "STILL_NEEDED" in codes(world.poll())
    assert "service-db" in objects(world)


def test_a_third_removal_is_held_alone_and_the_open_gates_stay(world):
    world.commit({f"specs/{name}.yaml": serving(name) for name in "abcdefghijkl"})
    world.poll()
    for name in "abc":
        world.commit({f"specs/{name}.yaml": None})
        report = world.poll()
    assert printed_entries(report) == ("ModelServing/c -n serving",)
    assert [len(world.gates(name)) for name in "abc"] == [1, 1, 0]


def test_a_begun_deletion_that_is_held_is_not_shown_as_progressing(world):
    world.commit({f"specs/{name}.yaml": serving(name) for name in "ab"})
    world.poll()
    world.commit({"specs/a.yaml": None})
    world.poll()
    world.commit({"specs/broken.yaml": "{"})
    view = view_of(next(report for report in world.poll().workloads if report.key.name == "a"), world.now)
    assert (view.state.withdraw.stage, view.status.reason, view.health) == (
        "delete",
        "DeletionHeld",
        "warning",
    )
