"""Rewriting a spec without changing its meaning (a respelling) changes no file and no ref of the output."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
import yaml
from hypothesis import Phase, given
from hypothesis import strategies as st

from gitops_rollout.api.json_values import mapping
from tests.drawn import drawn
from tests.reconcile.support.specs import serving
from tests.reconcile.support.world import World
from tests.respell import respelled
from tests.source.source_repo import policy
from tests.workloads.modelserving.strategies import servings

pytestmark = pytest.mark.slow

PHASES_WITHOUT_SHRINKING = (Phase.explicit, Phase.reuse, Phase.generate)
SERIALIZERS = (
    json.dumps,
    lambda value: yaml.safe_dump(value, sort_keys=False),
    lambda value: "\ufeff# words\r\n---\r\n" + yaml.safe_dump(value, indent=7).replace("\n", "\r\n"),
    lambda value: json.dumps(value, indent=1, ensure_ascii=True) + "\n---\n---\n# nothing\n",
)


@contextmanager
def temporary_world() -> Iterator[World]:
    with TemporaryDirectory() as folder:
        yield World(Path(folder))


@drawn(20, phases=PHASES_WITHOUT_SHRINKING)
@given(st.data())
def test_a_respelling_of_what_is_stable_changes_no_byte(data: st.DataObject) -> None:
    value = data.draw(servings())
    with temporary_world() as world:
        world.commit({"specs/a.yaml": json.dumps(value)})
        world.settle()
        before = world.refs()
        assert len(before) == 1
        world.commit({"specs/a.yaml": data.draw(st.sampled_from(SERIALIZERS))(data.draw(respelled(value)))})
        assert world.poll().had_nothing_to_push
        assert world.refs() == before


@drawn(10, phases=PHASES_WITHOUT_SHRINKING)
@given(st.data())
def test_a_respelling_in_mid_rollout_changes_no_byte(data: st.DataObject) -> None:
    second = data.draw(servings())
    plain = mapping(yaml.safe_load(serving())["spec"])["template"]
    first = {**second, "spec": {**mapping(second["spec"]), "template": plain}}
    with temporary_world() as world:
        world.commit({"specs/a.yaml": json.dumps(first)})
        world.settle()
        world.commit({"specs/a.yaml": json.dumps(second)})
        world.settle()
        for _ in range(3):
            before = world.refs()
            spell = data.draw(st.sampled_from(SERIALIZERS))
            world.commit({"specs/a.yaml": spell(data.draw(respelled(second)))})
            assert world.poll().had_nothing_to_push
            assert world.refs() == before
            if world.gates():
                world.merge()
                world.settle()


@pytest.mark.parametrize("written", ["  replicas: 1\n", ""])
def test_explicit_and_omitted_replicas_are_not_equivalent(world: World, written: str) -> None:
    spelled = {text: serving().replace("  replicas: 4\n", text) for text in ("  replicas: 1\n", "")}
    world.commit({"specs/a.yaml": spelled[written]})
    world.settle()
    before = world.refs()
    world.commit({"specs/a.yaml": next(text for key, text in spelled.items() if key != written)})
    report = world.poll()
    assert [workload.change_summary for workload in report.workloads] == ["follow its controls"]
    assert world.refs().keys() == before.keys()


def test_a_respelt_policy_changes_no_byte_and_its_rollout_finishes(world):
    def commit_policy(spec):
        annotations = "{gitops-rollout.io/folder: 'True'}"
        world.commit({"specs/policy.yaml": policy("slow", spec, annotations)})

    commit_policy("{steps: [12.5%, 50%, 100%], gate: Merge, timeouts: {drain: 90m}}")
    world.commit({"specs/a.yaml": serving()})
    world.settle()
    world.commit({"specs/a.yaml": serving(image="engine:2")})
    world.settle()
    (gate,) = world.gates()
    assert "-12-5pct-" in gate
    for drain in ("1.5h", "PT1H30M"):
        before = world.refs()
        commit_policy(f"{{steps: [12.50 %, 50 %, 100 percent], gate: merge, timeouts: {{drain: {drain}}}}}")
        assert world.poll().had_nothing_to_push
        assert world.refs() == before
        world.merge()
        world.settle()
    while world.gates():
        last_gate = world.gate()
        world.merge()
        world.settle()
    assert not any("engine:1" in text for path, text in world.tree().items() if "/capacity/" in path)
    assert "-complete" in last_gate
