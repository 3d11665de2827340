"""Every way to weaken a policy is found, and a stricter or equal policy is not reported."""

import pytest
import yaml

from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.policy.short_form import SHORT_POLICY
from gitops_rollout.api.policy.weakening import find_weakenings

CHECK = {"name": "errors", "preset": "errors", "max": 0.01, "noData": "Hold", "onFailure": "Rollback"}
COUNTS = {"decode": 10, "router": 1}
WEEKDAYS = {"cron": "0 9 * * 1-5", "duration": "8h", "tz": "UTC"}


def policy(steps="[1, 50%, 100%]", soak="30m", gate="Merge", check=(), traffic=None, **fields):
    checks = [] if check is None else [{k: v for k, v in (CHECK | dict(check)).items() if v is not None}]
    written = [
        {"name": f"s{str(size).rstrip('%')}", "replicas": size, "soak": soak, "gate": gate, "checks": checks}
        for size in yaml.safe_load(steps)
    ]
    written[0] |= {"traffic": traffic} if traffic else {}
    base = Policy().to_json() | {"proof": "Cluster", "windows": [WEEKDAYS]}
    return Policy.from_json(SHORT_POLICY.expand(base | {"steps": written} | fields))


@pytest.mark.parametrize(
    ("change", "expected"),
    [
        ({"steps": "[1, 100%]"}, "3 steps → 2"),
        ({"steps": "[1, 90%, 100%]"}, "replicas 50% → 90% at step s50"),
        ({"steps": "[40%, 50%, 100%]"}, "replicas 1 → 40% at step s1"),
        ({"steps": "[80%, 85%, 90%, 100%]"}, "replicas 1 → 80% at step s1; replicas 50% → 80% at step s50"),
        ({"soak": "1m"}, "soak 30m → 1m"),
        ({"gate": "Automatic"}, "gate Merge → Automatic"),
        ({"proof": "Manual"}, "proof Cluster → Manual"),
        ({"check": None}, "check errors removed"),
        ({"check": {"max": 0.5}}, "check errors max 0.01 → 0.5"),
        ({"check": {"max": None, "maxRatio": 2}}, "check errors max removed"),
        ({"check": {"onFailure": "Hold"}}, "check errors onFailure Rollback → Hold"),
        ({"check": {"warmup": 1800}}, "check errors warmup 1m → 30m"),
        ({"check": {"lowTraffic": "Pass"}}, "check errors lowTraffic Hold → Pass"),
        ({"check": {"minRequests": 1}}, "check errors minRequests 20 → 1"),
        (
            {"check": {"preset": None, "query": "vector(0)", "minRequests": 20}},
            "check errors measures something else",
        ),
        ({"windows": []}, "windows removed"),
        ({"windows": [WEEKDAYS | {"cron": "0 9 * * *"}]}, "windows open at other times"),
        ({"deletion": "Automatic"}, "deletion Gate → Automatic"),
        ({"failureThreshold": 50}, "failureThreshold 3 → 50"),
        ({"capacity": {"maxUnavailable": "50%"}}, "capacity.maxUnavailable 0 → 50%"),
        ({"timeouts": {"drain": "1s", "rollback": "10m"}}, "timeouts.drain 10m → 1s"),
    ],
)
def test_a_weakening_is_named(change, expected):
    assert "; ".join(find_weakenings([policy()], policy(**change), COUNTS)) == expected


def test_more_traffic_at_a_step_is_a_weakening():
    old, new = policy(traffic={"weight": 1}), policy(traffic={"header": True})
    assert find_weakenings([old], new, COUNTS) == ("traffic 1% → 10% at step s1",)


@pytest.mark.parametrize(
    "change",
    [
        {"steps": "[1, 25%, 50%, 100%]"},
        {"steps": "[1, 20%, 60%, 100%]"},
        {"steps": "[10%, 25%, 100%]"},
        {"soak": "1h"},
        {"check": {"name": "failures"}},
        {"check": {"max": 0.001, "minRequests": 500}},
        {"windows": [{"cron": "0 10 * * 2-4", "duration": "4h", "tz": "UTC"}]},
        {"deletion": "Keep", "failureThreshold": 1, "revisionHistoryLimit": 5},
    ],
)
def test_a_stricter_or_equivalent_policy_is_not_reported(change):
    assert find_weakenings([policy()], policy(**change), COUNTS) == ()
