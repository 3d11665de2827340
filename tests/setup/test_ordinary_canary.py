"""A sound workload under the policy of `init` rolls out without a single warning."""

import re

import pytest
import yaml

from tests.reconcile.support.clients import Team, create_team
from tests.reconcile.support.deployments import deployment, dump
from tests.reconcile.support.services import graph, model_serving, service
from tests.reconcile.support.world import list_warnings
from tests.written_policies import nothing_derived

pytestmark = pytest.mark.slow

IMAGE = "vllm/vllm-openai:v1.0.0"
SERVICE = {"specs/service.yaml": service({"app": "chat"})}


def make_sound(value):
    """Give every pod a readiness probe and a graceful stop."""
    if isinstance(value, dict) and "containers" in value:
        value["terminationGracePeriodSeconds"] = 600
        value["containers"][0] |= {
            "readinessProbe": {"httpGet": {"path": "/health", "port": 8000}},
            "lifecycle": {"preStop": {"sleep": {"seconds": 120}}},
        }
    elif isinstance(value, dict | list):
        for member in value.values() if isinstance(value, dict) else value:
            make_sound(member)
    return value


@pytest.mark.parametrize(
    ("spec", "others"),
    [
        (dump(deployment(IMAGE, replicas=2)), SERVICE),
        (model_serving(IMAGE, replicas=2, app="chat"), SERVICE),
        (graph(IMAGE), {}),
    ],
    ids=["Deployment", "ModelServing", "graph"],
)
def test_commands_name_the_new_object_and_do_not_warn(user, spec, others):
    spec = dump(make_sound(yaml.safe_load(spec)))
    user.has({"specs/chat.yaml": spec, **others})
    user("init")
    user.push()
    user("once")
    user.has({"specs/chat.yaml": spec.replace("v1.0.0", "v1.0.1")})
    for command in ("validate specs", "diff HEAD~1 HEAD", "once", "status", "status chat --verbose"):
        result = user(*command.split())
        assert "warning" not in (result.out + result.err).lower()
    (gate,) = user.gates().values()
    assert ("are ADDED" in " ".join(gate.split()), "WARN" in gate) == (True, False)
    new = user("history", "chat", "-o", "json").json["revisions"][0]
    for text in (gate, user("history", "chat").out):
        assert re.search(rf"{new['revision']} \([^)]*\), object {new['object']}", " ".join(text.split()))


@nothing_derived()  # its pods have no engine that could answer the probe
def test_no_pass_of_an_observed_deployment_warns(tmp_path):
    team = create_team(Team, tmp_path)
    team.start(replicas=2)
    warnings = set()
    for _ in range(40):
        team.later(minutes=1)
        report = team.poll()
        warnings |= list_warnings(report)
        if team.gates():
            team.merge()
        elif not report.workloads[0].state.offered:
            break
    assert not warnings
    assert team.served == "2"
