"""A rollout file of any released format is read into one model, and is rewritten only with a real change."""

import hashlib
from dataclasses import asdict, replace

import pytest
import yaml
from hypothesis import example, given
from hypothesis import strategies as st

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.semantics.canonical import canonical_bytes
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.format_version import FORMAT
from gitops_rollout.planner.state.inherited import NOTHING_INHERITED
from gitops_rollout.planner.state.migrations import BadRolloutFile
from gitops_rollout.planner.state.rollout_file import (
    NAME,
    add_approval,
    parse_rollout_file,
    serialize_rollout_file,
)
from tests.corpus.bundles import FOLDER, unpack
from tests.drawn import drawn

KEY = WorkloadKey("serving", "ModelServing", "chat")
PATH = f"rollouts/serving/chat/{NAME}"
FORMATS = range(1, FORMAT + 1)
LAST_FORMAT_WITH = {
    "shrinks_early": 3,
    "lacks_planned_counts": 3,
    "lacks_addresses": 3,
    "keeps_addresses": 7,
    "lacks_service_precautions": 4,
    "lacks_deadlines": 7,
    "keeps_services_in_place": 4,
    "skips_pacing": 4,
    "has_smaller_rounds": 6,
    "ignores_ordinal_gaps": 6,
}


def parse(raw):
    return parse_rollout_file(KEY, {NAME: raw})


@pytest.fixture(scope="module")
def stored(tmp_path_factory):
    worlds = {
        number: unpack(FOLDER / f"format-{number}" / "first_step", tmp_path_factory.mktemp("world"))
        for number in FORMATS
    }
    return {number: world.read(PATH).encode() for number, world in worlds.items()}


@pytest.mark.parametrize("number", FORMATS)
def test_a_file_inherits_the_rules_of_its_release(stored, number):
    state = parse(stored[number]).state
    assert asdict(state.inherited) == {flag: number <= last for flag, last in LAST_FORMAT_WITH.items()}
    assert state.formerSizes == (number < 3)


@pytest.mark.parametrize("number", FORMATS)
def test_writing_a_migrated_state_loses_only_the_inherited_rules(stored, number):
    file = parse(stored[number])
    written = serialize_rollout_file(file)
    assert yaml.safe_load(written)["state"]["format"] == FORMAT
    assert parse(written).state == replace(file.state, inherited=NOTHING_INHERITED)


@pytest.mark.parametrize("number", FORMATS)
@pytest.mark.parametrize("edit", [{"attempt": 9}, {"rejected": None, "turns": 0}])
def test_any_edit_of_the_stored_state_is_noticed(stored, number, edit):
    document = yaml.safe_load(stored[number])
    document["state"] |= edit
    with pytest.raises(BadRolloutFile):
        parse(emit(document).encode())


@pytest.mark.parametrize("place", ["", "published"])
def test_a_sealed_key_that_the_model_lacks_is_refused_and_not_dropped(stored, place):
    document = yaml.safe_load(stored[FORMAT])
    state = document["state"]
    state.get(place, state)["later"] = 1
    document["seal"] = hashlib.sha256(b"gitops-rollout/seal\n" + canonical_bytes(state)).hexdigest()
    with pytest.raises(BadRolloutFile, match="later"):
        parse(emit(document).encode())


@drawn(100)
@example(value=1e20)
@given(value=st.floats(allow_nan=False, allow_infinity=False) | st.integers(-(2**63), 2**63 - 1) | st.text())
def test_any_stored_value_keeps_the_seal(stored, value):
    file = parse(stored[FORMAT])
    state = replace(file.state, orphans={"chat": {"value": value}})
    assert parse(serialize_rollout_file(replace(file, state=state))).state == state


@pytest.mark.parametrize("number", FORMATS)
def test_a_gate_changes_only_the_approval_of_an_old_file(stored, number):
    file = parse(stored[number])
    approval = replace(file.approved, step="next")
    assert add_approval(stored[number], file.approved).strip() == stored[number].strip()
    assert parse(add_approval(stored[number], approval)) == replace(file, approved=approval)
