"""`init` keeps a team on InferencePools, with its own endpoint picker as the template."""

import pytest

from tests.onboarding.test_policies import propose
from tests.traffic.pickers.specs import PICKER, PLUGINS, POOL, ROUTE, SERVING

ISTIO = ("--gateway", "serving/edge", "--gateway-implementation", "istio")


@pytest.mark.parametrize("routes", [[ROUTE], []], ids=["own route", "new route"])
def test_the_existing_picker_becomes_the_template(desk, routes):
    workload = propose(desk, SERVING, PICKER, PLUGINS, POOL, *routes, options=ISTIO)
    gateway = desk.policy(workload)["gateway"]
    assert (gateway["backend"], gateway["targetPort"]) == ("InferencePool", 8000)
    assert gateway["endpointPicker"] == {"template": "chat-epp"}
    assert "copy of the endpoint picker chat-epp" in str(workload["notes"])


def test_a_picker_outside_the_source_is_asked_for(desk):
    workload = propose(desk, SERVING, POOL, ROUTE, options=ISTIO)
    assert "gateway" not in desk.policy(workload)
    assert "Deployment chat-epp in namespace serving is not in the source" in str(workload["notes"])
