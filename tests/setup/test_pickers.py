"""`init` keeps a team on InferencePools, with its own endpoint picker as the template."""

import pytest
import yaml

from tests.setup.cluster import create, namespace  # noqa: F401
from tests.setup.proposals import propose
from tests.workloads.routes.pickers.specs import ONE_POOL, PICKER, PLUGINS, POOL, ROUTE, SERVING, objective

ISTIO = ("--gateway", "serving/edge", "--gateway-implementation", "istio")


@pytest.mark.slow
@pytest.mark.parametrize("routes", [[ROUTE], []], ids=["own route", "new route"])
def test_the_existing_picker_becomes_the_template(user, routes):
    workload = propose(user, SERVING, PICKER, PLUGINS, POOL, *routes, options=ISTIO)
    gateway = user.policy(workload)["gateway"]
    assert (gateway["backend"], gateway.get("targetPort")) == ("InferencePool", None)
    assert gateway["endpointPicker"] == {"template": "chat-epp"}
    assert "copy of the endpoint picker chat-epp" in str(workload["notes"])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("pools", "is_routed"),
    [("poolSelector: {matchLabels: {helm.sh/chart: v1}}", False), ("poolSelector: {}", True)],
)
def test_no_route_is_proposed_that_an_objective_would_hold(user, pools, is_routed):
    pool = POOL.replace("serving}", "serving, labels: {helm.sh/chart: v1}}")
    workload = propose(user, SERVING, PICKER, PLUGINS, pool, ROUTE, objective(pools), options=ISTIO)
    assert ("gateway" in user.policy(workload)) == is_routed
    assert ("InferenceObjective serving/gold refers to" in str(workload["notes"])) != is_routed


@pytest.mark.slow
def test_a_route_is_proposed_for_an_objective_with_one_pool(user):
    workload = propose(user, SERVING, PICKER, PLUGINS, POOL, ROUTE, objective(ONE_POOL), options=ISTIO)
    assert "gateway" in user.policy(workload)
    assert "the other revision get the default priority" in str(workload["notes"])
    assert "also cover" not in str(workload["notes"])
    assert user("validate", "specs").err.count("OBJECTIVE_ON_ONE_POOL") == 1


def test_a_picker_outside_the_source_is_asked_for(user):
    workload = propose(user, SERVING, POOL, ROUTE, options=ISTIO)
    assert workload["file"] is None
    assert "Deployment chat-epp in namespace serving is not in the source" in str(workload["notes"])


def test_a_picker_in_the_cluster_is_copied_without_pods(server, user, namespace):  # noqa: F811
    deployment, service, _ = PICKER.replace(", nodePort: 30001", "").split("---\n")
    for manifest in (deployment, service, POOL):
        create(server, namespace, manifest)
    source = (text.replace("namespace: serving", f"namespace: {namespace}") for text in (SERVING, ROUTE))
    workload = propose(user, *source, options=("--kubeconfig", "../kubeconfig", *ISTIO))
    policy, *objects = yaml.safe_load_all((user.checkout / workload["file"]).read_bytes())
    assert policy["spec"]["gateway"]["endpointPicker"] == {"template": "chat-template-epp", "replicas": 1}
    copy, _, pool = (value["spec"] for value in objects)
    assert (copy["replicas"], pool["endpointPickerRef"]["failureMode"]) == (0, "FailOpen")
    assert "app" not in copy["template"]["metadata"]["labels"]
    for value in objects:
        create(server, namespace, yaml.safe_dump(value))
