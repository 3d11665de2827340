"""A stored policy keeps its meaning and its digest when a later release changes a default."""

from functools import cache

import pytest

from gitops_rollout.api import value_model
from gitops_rollout.api.policy import fields
from gitops_rollout.api.policy.checks import Check, LowTraffic
from gitops_rollout.api.policy.gateway import Traffic
from gitops_rollout.api.policy.policy import Cleanup, Policy, Step, Timeouts
from gitops_rollout.api.policy.probe import Probe
from gitops_rollout.api.policy.short_form import SHORT_POLICY
from gitops_rollout.api.policy.strategy import Capacity, Strategy
from gitops_rollout.planner.state.format_version import FORMAT
from gitops_rollout.planner.state.migrations import migrate
from gitops_rollout.planner.state.model import Accepted
from gitops_rollout.planner.state.stable_answers import probe_fingerprint

PROBE = {"name": "probe", "noData": "Hold", "onFailure": "Hold", "external": True, "beforeTraffic": True}
CHECKS = [{**PROBE, "probe": {"timeout": 30, "maxRatio": 3}}]
RELEASED = {
    "steps": [
        {"name": "1", "replicas": 1, "soak": "0s", "gate": "Merge", "traffic": {}, "checks": CHECKS},
        {"name": "all", "replicas": "100%", "soak": "0s", "gate": "Merge"},
    ],
    "soak": "0s",
    "proof": "Manual",
    "suspend": False,
    "deletion": "Gate",
    "revisionHistoryLimit": 10,
}
"""A policy as release 0.6.0 stored it."""
NEW_DEFAULTS = [
    (Policy, "rollback_window", 9),
    (Policy, "cleanup", Cleanup.DEADLINE),
    (Policy, "strategy", Strategy.PARALLEL),
    (Policy, "renames", True),
    (Timeouts, "progress", 60),
    (Capacity, "keep_stable", True),
    (Step, "has_auto_soak", True),
    (Traffic, "header", True),
    (Traffic, "weight", 50),
    (Check, "low_traffic", LowTraffic.PASS),
    (Probe, "compare_answers", True),
]


def read(policy, number):
    return migrate({"format": number, "accepted": {"policy": policy}}, number)["accepted"]["policy"]


@pytest.mark.parametrize(("model", "attribute", "default"), NEW_DEFAULTS)
@pytest.mark.parametrize("number", [1, 7, FORMAT])
def test_a_new_default_does_not_change_a_stored_policy(monkeypatch, number, model, attribute, default):
    meaning = Policy.from_json(read(RELEASED, 7))
    stored = meaning.to_json() if number == FORMAT else RELEASED
    monkeypatch.setattr(model.model_fields[attribute], "default", default)
    for module, name in ((value_model, "_layout"), (fields, "declared_fields")):
        monkeypatch.setattr(module, name, cache(getattr(module, name).__wrapped__))
    assert value_model._layout(model).defaults[attribute] == default
    assert Policy.from_json(read(stored, number)) == meaning


def test_a_migrated_policy_is_spelled_like_a_new_one():
    migrated = read(RELEASED, 7)
    assert Policy.from_json(migrated).to_json() == migrated
    assert SHORT_POLICY.shorten(migrated) == RELEASED


def test_a_current_policy_must_state_every_value():
    with pytest.raises(ValueError, match="a recorded policy must have"):
        Policy.from_json(read(RELEASED, FORMAT))


def test_digests_are_those_of_earlier_releases():
    accepted = Accepted("", {}, read(RELEASED, 7))
    assert accepted.policy_digest == "932f273161e7891a63552833677ee104"
    assert probe_fingerprint(accepted.parsed_policy.steps[0].checks[0].probe) == "2fd0d7b108babc1b"
