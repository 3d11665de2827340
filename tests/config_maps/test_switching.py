"""Turning versioning on or off, for a pipeline or for one ConfigMap, restarts nothing without a gate."""

import pytest

from gitops_rollout.planner.state.inputs import Command
from tests.config_maps.support import OPT_OUT, chat, config_map, rollback
from tests.reconcile.support.world import codes

pytestmark = pytest.mark.slow


def test_turning_on_at_rest_writes_nothing(running):
    before = running.refs()
    assert codes(running.poll()) == []
    assert running.refs() == before


def test_turning_on_in_mid_rollout_keeps_the_open_gate(running):
    running.turn(on=False)
    running.push(chat=chat("engine:2"))
    running.approve()
    before = running.refs()
    running.turn(on=True)
    running.poll()
    assert len(before) == 2
    assert running.refs() == before


def test_unrelated_change_keeps_the_plain_name(running):
    before = running.roles()
    running.push(chat=chat("engine:2"))
    after = running.roles(running.gate())
    assert (after["decode"] == before["decode"], after["prefill"] == before["prefill"]) == (True, False)


def test_unrelated_change_after_a_revert_keeps_the_plain_name(running):
    before = running.roles()
    running.push(engine=config_map("two"))
    running.push(engine=config_map("one"), chat=chat("engine:2"))
    assert running.roles(running.gate())["decode"] == before["decode"]


def test_turning_off_keeps_the_copy_until_the_content_changes(complete):
    before = complete.refs()
    complete.turn(on=False)
    complete.poll()
    assert complete.refs() == before
    complete.push(engine=config_map("three"))
    assert (complete.reads(), complete.reads(branch=complete.gate())) == ({"copy two"}, {"plain three"})


def test_turning_off_in_mid_rollout_still_lets_abort_restore_the_content(rolling):
    before = rolling.refs()
    rolling.turn(on=False)
    rolling.poll()
    assert rolling.refs() == before
    rolling.poll(Command.ABORT)
    assert rolling.reads() == {"plain one"}


def test_without_the_setting_a_change_is_published_at_once_and_the_warning_names_it(running):
    running.turn(on=False)
    (warning,) = running.push(engine=config_map("two")).warnings
    assert (running.gates(), running.reads(), running.copies()) == ([], {"plain two"}, [])
    assert "configMaps: Unversioned" in warning.message


def test_opted_out_config_map_changes_at_once(running):
    report = running.push(engine=config_map("two", annotations=OPT_OUT))
    assert (running.gates(), running.reads(), codes(report)) == ([], {"plain two"}, [])


def test_opting_in_with_a_change_gates_that_change(running):
    running.push(engine=config_map("two", annotations=OPT_OUT))
    running.push(engine=config_map("three"))
    assert (running.reads(), running.reads(branch=running.gate())) == ({"plain two"}, {"copy three"})


def test_opting_out_in_mid_rollout_says_that_the_candidate_restarts(rolling):
    (workload,) = rolling.push(engine=config_map("two", annotations=OPT_OUT)).workloads
    assert rolling.reads() == {"plain two"}
    assert any("restart to use its plain name" in note.message for note in workload.notes)


def test_opting_out_returns_to_the_plain_name_by_a_gate_and_can_be_rolled_back(complete):
    (first,) = complete.state()["stables"]
    complete.push(engine=config_map("two", annotations=OPT_OUT))
    assert complete.reads() == {"copy two"}
    complete.finish()
    assert complete.reads() == {"plain two"}
    complete.poll(rollback(first))
    assert complete.reads(branch=complete.gate()) == {"copy one"}
