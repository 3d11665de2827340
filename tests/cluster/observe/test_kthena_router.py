"""Test when an HTTPRoute counts as accepted by Kthena's router, which writes no status."""

from dataclasses import replace

from gitops_rollout.cluster.observe.read_results import Unreadable
from gitops_rollout.cluster.observe.routing.kthena_router import check_pods_served
from gitops_rollout.cluster.observe.routing.route_acceptance import check_route_accepted
from gitops_rollout.planner.state.facts import Answer
from gitops_rollout.workloads.routes.kthena.objects import RouterObjects

PARENTS = [{"name": "default"}]
METADATA = {"name": "chat", "namespace": "serving", "labels": {"app": "chat"}}
SERVERS = {("serving", "chat"): {"spec": {"workloadSelector": {"matchLabels": {"app": "chat"}}}}}


def test_only_other_gateways_have_to_write_a_status():
    route, pools = {"metadata": METADATA, "spec": {"parentRefs": PARENTS}}, {"chat": {"metadata": METADATA}}
    answers = [
        check_route_accepted(route, pools, {("serving", "default"): controller}).answer
        for controller in ("volcano.sh/kthena-router", "istio.io/gateway-controller")
    ]
    assert answers == [Answer.YES, Answer.NO]


def test_pods_need_a_model_server_that_no_model_route_of_the_gateway_targets():
    def check(objects):
        return check_pods_served([{"metadata": METADATA}], PARENTS, "serving", objects)

    def with_route(parents):
        spec = {"parentRefs": parents, "rules": [{"targetModels": [{"modelServerName": "chat"}]}]}
        return RouterObjects({("serving", "chat"): {"spec": spec}}, SERVERS)

    assert "None selects chat" in check(RouterObjects()).description
    assert "wins over any HTTPRoute" in check(with_route(PARENTS)).description
    assert check(with_route([{"name": "elsewhere"}])).answer is Answer.YES
    assert check(with_route([])).answer is Answer.NO
    assert check(replace(with_route([]), needs_parents=True)).answer is Answer.YES
    assert check(Unreadable("forbidden")).answer is Answer.UNKNOWN
