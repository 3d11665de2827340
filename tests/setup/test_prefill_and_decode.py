"""`init` and `validate` on a ModelServing whose prefill and decode must not cross revisions."""

import pytest

from tests.cli.shell import run
from tests.setup.cluster import namespace  # noqa: F401
from tests.setup.proposals import propose
from tests.workloads.routes.pickers.fleet import AROUND, KTHENA, ONE_PORT, pairs, role, serving
from tests.workloads.routes.pickers.specs import ROUTE, rollout

pytestmark = pytest.mark.slow
AUTOMATIC = ("--gateway-implementation", "istio", "--kubeconfig", "../kubeconfig", "--automatic")
SERVER = """\
apiVersion: networking.serving.volcano.sh/v1alpha1
kind: ModelServer
metadata: {name: chat, namespace: serving}
spec:
  inferenceEngine: vLLM
  workloadPort: {port: 8000}
  workloadSelector:
    matchLabels: {app: chat}
    pdGroup: {groupKey: %s, prefillLabels: {llm-d.ai/role: prefill}, decodeLabels: {llm-d.ai/role: decode}}
"""
SERVICE = """\
apiVersion: v1
kind: Service
metadata: {name: first, namespace: serving}
spec: {selector: {llm-d.ai/role: prefill}, ports: [{port: 8000}]}
"""
OTHER_ROUTE = ROUTE.replace("metadata: {name: chat", "metadata: {name: inner").replace(
    "name: edge", "name: in"
)
UNROUTED = rollout().partition("  route:")[0] + "  route: []\n  capacity: {}\n"
PARALLEL = "  strategy: Parallel\n  renames: Accepted\n"
IN_PLACE = "  strategy: InPlace\n"
BY_ROLE = {"rolloutStrategy": {"type": "RoleRollingUpdate"}}


@pytest.fixture
def propose_automatic(user, namespace):  # noqa: F811
    def run_init(*documents, options=()):
        moved = (text.replace("namespace: serving", f"namespace: {namespace}") for text in documents)
        return propose(user, *moved, options=(*AUTOMATIC, *options))

    return run_init


def test_a_pool_of_one_role_gets_no_component_that_would_outlast_it(propose_automatic, user):
    narrow = [
        text.replace("matchLabels: {app: chat}", "matchLabels: {llm-d.ai/role: decode}") for text in AROUND
    ]
    assert narrow != [*AROUND]
    policy = user.policy(propose_automatic(pairs(groups=4), *narrow))
    assert (policy["route"], "component" in policy["gateway"]) == ("HTTPRoute/chat", False)


@pytest.mark.parametrize(("kthena", "strategy"), [("v1.0", "Parallel"), ("v1.1", None)])
def test_a_route_to_a_pool_of_both_roles_is_found(propose_automatic, user, kthena, strategy):
    workload = propose_automatic(pairs(groups=4), *AROUND, options=("--kthena", kthena))
    policy = user.policy(workload)
    assert (policy["route"], policy.get("strategy"), policy["gate"]) == (
        "HTTPRoute/chat",
        strategy,
        "Automatic",
    )
    assert policy["gateway"] == {
        "backend": "InferencePool",
        "endpointPicker": {"template": "chat-epp"},
        "implementation": "istio",
    }
    assert "probe" in str(policy["checks"])
    reloads_all = "A change of one role reloads all of them (decode, prefill)" in str(workload["notes"])
    assert reloads_all == bool(strategy)
    assert "two revisions" not in str(workload["notes"])


def test_a_pool_that_cannot_be_split_gets_no_automatic_policy(propose_automatic, user):
    workload = propose_automatic(pairs(groups=4), ONE_PORT, ROUTE)
    assert user.policy(workload)["gate"] == "Once"
    assert "InferencePool chat holds both revisions" in str(workload["notes"])


@pytest.mark.parametrize(
    ("documents", "cause"),
    [
        ([pairs(), ONE_PORT], "InferencePool chat holds both revisions. Write `gateway`"),
        ([pairs(), *AROUND, UNROUTED], "HTTPRoute chat leads to it"),
        ([pairs(), *AROUND, rollout(), OTHER_ROUTE], "HTTPRoute inner leads to it"),
        ([pairs(groups=1), ONE_PORT, UNROUTED], "InferencePool chat"),
        ([pairs(), SERVER % "app"], "ModelServer chat pairs by app"),
        (
            [pairs(**BY_ROLE), SERVER % f"{KTHENA}/group-name", rollout().partition(PARALLEL)[0] + IN_PLACE],
            "RoleRollingUpdate",
        ),
        ([pairs().replace("- serve", "- serve\n            - http://first:8000"), SERVICE], "Service first"),
        (
            [serving(role("decode")), serving(role("prefill"), name="prompts"), ONE_PORT],
            "also holds ModelServing prompts",
        ),
        ([pairs(), *AROUND, rollout()], ""),
        ([pairs(groups=1), ONE_PORT], ""),
        ([pairs(), SERVER % f"{KTHENA}/group-name", SERVICE], ""),
        ([serving(role("decode")), serving(role("decode"), name="other"), ONE_PORT], ""),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_validate_names_each_place_where_revisions_meet(user, documents, cause):
    user.write({"specs/all.yaml": "---\n".join(documents)})
    result = user("validate", "specs", "-o", "json")
    found = [warning["message"] for warning in result.json["warnings"] if warning["code"] == "PAIRS_MIXED"]
    assert result.code == 0
    assert cause in found[0] if cause else found == []


def test_a_route_is_refused_if_each_role_rolls_by_itself(user):
    policy = rollout().replace(PARALLEL, IN_PLACE)
    user.write({"specs/all.yaml": "---\n".join([pairs(**BY_ROLE), *AROUND, policy])})
    result = run("validate", "specs")
    assert result.code != 0
    assert "no pool can hold decode and prefill" in " ".join((result.out + result.err).split())
