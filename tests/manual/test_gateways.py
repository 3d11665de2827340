"""Follow the gateway guide, and compare its table with the gateway profiles. No gateway runs here."""

import pytest
import yaml

from gitops_rollout.api.gateway_profiles import PROFILES
from tests.manual.guide import follows
from tests.manual.rollout_pages import (
    approve,
    block,
    example,
    problem_codes,
    publish_and_clone,
    published,
    revision_rollout,
    table,
)

pytestmark = pytest.mark.slow

PAGE = "guides/gateways.md"
ROWS = [
    (yaml.safe_load(written.strip("`")), steps, pools)
    for _, written, steps, pools in table(PAGE, "Find your gateway")
]
each_row = pytest.mark.parametrize(
    ("gateway", "steps", "pools"), ROWS, ids=[gateway["implementation"] for gateway, *_ in ROWS]
)


@follows(PAGE)
def test_marked_requests_reach_the_candidate_and_others_reach_stable(guide, team):
    chat = example("05/chat.yaml")
    publish_and_clone(guide, team, {"chat.yaml": chat})
    before = published(team, "ModelServing")["chat"]["spec"]
    (guide.folder / "specs/rollout.yaml").write_text(guide.block("RevisionRollout"))
    guide.run()
    (rule,) = published(team, "HTTPRoute")["chat"]["spec"]["rules"]
    (stable,) = rule["backendRefs"]
    assert published(team, "ModelServing")["chat"]["spec"] == before

    team.commit({"chat.yaml": chat.replace("0.10.1", "0.10.2")})
    team.settle()
    approve(team, "canary", "canary-traffic")
    marked, others = published(team, "HTTPRoute")["chat"]["spec"]["rules"]
    (header,), (candidate,) = marked["matches"][0]["headers"], marked["backendRefs"]
    assert (header["name"], header["value"]) == ("x-canary", "true")
    assert [backend["name"] for backend in others["backendRefs"]] == [stable["name"]]
    assert published(team, "Service").keys() - {stable["name"]} == {candidate["name"]}


def test_every_gateway_profile_has_a_row():
    assert sorted(gateway["implementation"] for gateway, *_ in ROWS) == sorted(PROFILES)


@each_row
def test_row_matches_the_profile(gateway, steps, pools):
    profile = PROFILES[gateway["implementation"]]
    assert ("header" in steps) == profile.headers
    assert (pools != "no") == profile.pools
    assert pools.startswith(("yes", "required")) == profile.weighted_pools
    assert ("without a header" in pools) != profile.pool_per_rule


@each_row
def test_documented_steps_are_accepted(gateway, steps, pools, tmp_path):
    first = {"header": True} if "header" in steps else {"weight": 5}
    spec = yaml.safe_load(block(PAGE, "RevisionRollout"))["spec"]
    spec["steps"] = [
        {"replicas": 1, "traffic": first},
        {"replicas": "50%", "traffic": {"weight": 30}},
        "100%",
    ]
    spec |= {"gateway": gateway, "route": "chat"}
    files = {name: example(f"05/{name}") for name in ("chat.yaml", "route.yaml")}
    files["picker.yaml"] = example("05/picker.yaml")
    if "endpointPicker" in gateway:
        spec["gateway"] = {**gateway, "endpointPicker": {"template": "chat-picker"}}
    codes = problem_codes(tmp_path, {**files, "rollout.yaml": revision_rollout(**spec)}, "--kthena", "v1.1")
    assert codes == (["MODEL_SERVER_MISSING"] if pools.startswith("required") else [])


@pytest.mark.parametrize("kthena", ["v0.4", "v1.0", "v1.1"])
def test_policy_is_valid_for_every_kthena_release(kthena, tmp_path):
    files = {"chat.yaml": example("05/chat.yaml"), "rollout.yaml": block(PAGE, "RevisionRollout")}
    assert problem_codes(tmp_path, files, "--kthena", kthena) == []
