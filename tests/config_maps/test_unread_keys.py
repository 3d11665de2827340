"""A key that a workload's pods cannot read is no part of its revision."""

import pytest

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.workloads.changes.references import find_readable_keys
from tests import gitrepo
from tests.config_maps.support import PLAIN, config_map
from tests.reconcile.support.world import codes
from tests.workloads.modelserving.manifests import pod, role, serving

pytestmark = pytest.mark.slow

ENGINE = {"name": "engine"}
ITEMS = {**ENGINE, "items": [{"key": "a", "path": "b"}]}


def env(keys):
    return [{"name": key, "valueFrom": {"configMapKeyRef": {**ENGINE, "key": key}}} for key in keys]


def mounting(*mounts, **volume):
    containers = [{"volumeMounts": [{"name": "config", **mount}]} for mount in mounts]
    return {"volumes": [{"name": "config", **volume}], "containers": containers}


@pytest.mark.parametrize(
    ("template", "keys"),
    [
        (pod(env=env("ab")), {"a", "b"}),
        (pod(env=env("a"), envFrom=[{"configMapRef": ENGINE}]), None),
        (pod(env=env("a"), envFrom=[{"configMapRef": {"name": "other"}}]), {"a"}),
        ({"eppConfig": {"configMapRef": {**ENGINE, "key": "a"}}}, {"a"}),
        (mounting({}, configMap=ITEMS), {"a"}),
        (mounting({}, projected={"sources": [{"configMap": ITEMS}]}), {"a"}),
        (mounting({}, configMap={**ENGINE, "items": []}), None),
        (mounting({"subPath": "a"}, {"subPath": "./b"}, configMap=ENGINE), {"a", "b"}),
        (mounting({"subPath": "a"}, {}, configMap=ENGINE), None),
        (mounting({"subPathExpr": "$(ROLE)"}, configMap=ENGINE), None),
        (mounting({"subPath": "..data/a"}, configMap=ENGINE), None),
        (mounting(configMap=ENGINE), None),
    ],
)
def test_only_references_that_select_keys_hide_the_others(template, keys):
    assert find_readable_keys(template, "serving", "engine") == keys


def reader(name, keys):
    manifest = serving(role("decode", pod(env=env(keys))), replicas=2)
    return emit({**manifest, "metadata": {"name": name, "namespace": "serving"}})


def engine(a="1", b="1", c="1"):
    return config_map("", data={"a": a, "b": b, "c": c})


def gated(world):
    return [name for name in ("chat", "embed") if world.gates(f"{name}/")]


@pytest.fixture
def shared(world):
    world.push(chat=reader("chat", "a"), embed=reader("embed", "b"), engine=engine())
    return world


def test_each_key_rolls_out_only_its_reader_and_the_plain_name_follows(shared):
    head = shared.head()
    report = shared.push(engine=engine(c="2"))
    assert (shared.changed(head), gated(shared), codes(report)) == ([PLAIN], [], [])

    shared.push(engine=engine(a="2", c="3"))
    assert (gated(shared), shared.plain()) == (["chat"], "1")
    text = gitrepo.git(shared.output, "log", "-1", "--format=%B", shared.gate())
    assert "[engine]/a" in text
    assert "[engine]/c" not in text
    shared.finish()
    assert shared.plain() == "2"

    shared.push(engine=engine(a="2", b="2"))  # chat is on a copy by now
    assert (gated(shared), shared.manifest(PLAIN)["data"]["b"]) == (["embed"], "1")


def test_unread_key_neither_replaces_a_gate_nor_retries_an_aborted_revision(shared):
    shared.push(engine=engine(a="2"))
    gates = shared.gates()
    shared.push(engine=engine(a="2", c="2"))
    assert shared.gates() == gates
    shared.poll(Command.ABORT)
    shared.push(engine=engine(a="2", c="3"))
    assert gated(shared) == []
    shared.push(engine=engine(c="4"))
    assert (gated(shared), shared.manifest(PLAIN)["data"]["c"]) == ([], "4")


def test_newly_read_key_is_current_although_the_plain_name_is_held(shared):
    shared.push(engine=engine(b="2", c="2"))
    shared.push(chat=reader("chat", "ac"))
    variable = shared.roles(shared.gate())["decode"]["spec"]["containers"][0]["env"][1]
    copy = variable["valueFrom"]["configMapKeyRef"]["name"]
    assert shared.manifest(f"rollouts/serving/chat/capacity/configmaps/{copy}.yaml")["data"]["c"] == "2"
