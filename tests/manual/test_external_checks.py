"""Follow the guide to external checks, with the workload of example 09."""

import json

import pytest
import yaml

from tests.manual.guide import DOCS, follows
from tests.manual.rollout_pages import (
    approve,
    code_spans,
    example,
    publish_and_clone,
    published,
    revision_rollout,
)

pytestmark = pytest.mark.slow

PAGE = "guides/external-checks.md"


def weights(team):
    rule = published(team, "HTTPRoute")["chat"]["spec"]["rules"][-1]
    return [backend["weight"] for backend in rule["backendRefs"]]


@follows(PAGE)
def test_candidate_gets_its_weight_only_after_the_verdict(guide, team):
    chat, steps = example("09/chat.yaml"), yaml.safe_load(guide.block("steps"))
    gateway = {"parentRefs": [{"name": "edge"}], "backend": "Service"}
    rollout = revision_rollout("ms/chat", strategy="Parallel", renames="Accepted", gateway=gateway, **steps)
    publish_and_clone(guide, team, {"chat.yaml": chat, "rollout.yaml": rollout})
    team.settle()
    approve(team, "attach")
    team.commit({"chat.yaml": chat.replace("0.10.1", "0.10.2")})
    team.settle()
    approve(team, "tenth", "tenth-traffic")

    guide.run(until="check pass")
    (check,) = json.loads((guide.folder / "checks.json").read_text())
    assert (check["state"], team.gates(), len(weights(team))) == ("ready", [], 1)
    assert set(check) <= set(
        code_spans((DOCS / PAGE).read_text("utf-8").partition("`check list` reports")[2])
    )

    guide.run()
    (check,) = team.json("check", "list", "ms/chat", "-n", "serving")
    assert (check["state"], check["link"]) == ("passed", "https://ci.example.com/runs/7")
    approve(team, "tenth-traffic")
    assert weights(team) == [90, 10]
