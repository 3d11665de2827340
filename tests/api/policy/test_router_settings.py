"""Test the `routerPolicy` field, which configures the routers' management API, and its form in the rollout
file.
"""

import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.policy.merge import PolicySelection, merge_policy
from gitops_rollout.api.policy.parsing import read_policy, read_rollout
from gitops_rollout.api.policy.policy import BUILT_IN_POLICY, Policy, Proof
from gitops_rollout.api.policy.router_settings import (
    ISOLATION,
    ROUTER_POLICY_PATH,
    RouterAuth,
    RouterMode,
    RouterSettings,
    RouterTls,
)
from tests.api.policy.documents import KINDS, document, merged, rollout

MANAGEMENT_API = "{mode: ManagementAPI, port: 9090, auth: {tokenFile: chat-token}}"
files = st.sampled_from([None, "token", "tls.crt", "ca.pem"])
auths = st.builds(RouterAuth, token_file=files, certificate_file=files, key_file=files)
managed = st.builds(
    RouterSettings,
    mode=st.just(RouterMode.MANAGEMENT_API),
    port=st.integers(1, 65535),
    path=st.just(ROUTER_POLICY_PATH) | st.just("/policy"),
    auth=auths,
    tls=st.none() | st.builds(RouterTls, ca_file=files, server_name=files),
)


def problem_paths(terms: str) -> list[str]:
    parsed, problems = read_rollout(
        document(f"{{workload: dgd/chat, routerPolicy: {terms}}}"), "serving", KINDS
    )
    assert (parsed is not None and parsed.fields is None) == bool(problems)
    return [problem.path for problem in problems]


@given(st.just(ISOLATION) | managed)
def test_router_settings_round_trip_through_the_rollout_file(terms: RouterSettings) -> None:
    policy = Policy(router_policy=terms, proof=Proof.CLUSTER)
    assert Policy.from_json(json.loads(json.dumps(policy.to_json()))) == policy


def test_default_isolation_mode_is_recorded() -> None:
    assert BUILT_IN_POLICY.to_json()["routerPolicy"] == {"mode": "Isolation"}
    assert merged("routerPolicy: {mode: Isolation}").policy == BUILT_IN_POLICY


def test_management_api_path_has_a_default() -> None:
    fields = rollout(f"routerPolicy: {MANAGEMENT_API}").fields
    assert fields is not None
    assert fields.router_policy == RouterSettings(
        mode=RouterMode.MANAGEMENT_API,
        port=9090,
        path=ROUTER_POLICY_PATH,
        auth=RouterAuth(token_file="chat-token"),
    )


def test_tls_settings_are_parsed() -> None:
    secure = (
        "{mode: ManagementAPI, port: 1, auth: {certificateFile: a.crt, keyFile: a.key}, tls: {serverName: r}}"
    )
    fields = rollout(f"routerPolicy: {secure}").fields
    assert fields is not None
    assert fields.router_policy is not None
    assert fields.router_policy.tls.server_name == "r"


@pytest.mark.parametrize(
    ("terms", "path"),
    [
        ("{mode: Isolation, port: 1}", "port"),
        ("{mode: ManagementAPI, auth: {tokenFile: t}}", "port"),
        ("{mode: ManagementAPI, port: 1}", "auth"),
        ("{mode: ManagementAPI, port: 1, auth: {}}", "auth"),
        ("{mode: ManagementAPI, port: 1, auth: {keyFile: k}, tls: {}}", "auth"),
        (
            "{mode: ManagementAPI, port: 1, auth: {tokenFile: t, keyFile: k, certificateFile: c}, tls: {}}",
            "auth",
        ),
        ("{mode: ManagementAPI, port: 1, auth: {certificateFile: c, keyFile: k}}", "tls"),
        ("{mode: ManagementAPI, port: 0, auth: {tokenFile: t}}", "port"),
        ("{mode: ManagementAPI, port: 1, path: policy, auth: {tokenFile: t}}", "path"),
        ("{mode: Guess}", "mode"),
        ("{port: 1}", "mode"),
    ],
)
def test_invalid_router_settings_are_refused_with_their_path(terms: str, path: str) -> None:
    assert problem_paths(terms) == [f"spec.routerPolicy.{path}"]


@pytest.mark.parametrize("name", ["../git-token", "/etc/passwd", "a/b", "..", ".hidden", "a\\nb"])
def test_no_policy_reaches_a_file_outside_of_its_folder(name: str) -> None:
    terms = f'{{mode: ManagementAPI, port: 1, auth: {{tokenFile: "{name}"}}}}'
    assert problem_paths(terms) == ["spec.routerPolicy.auth.tokenFile"]


def test_router_policy_is_refused_in_a_shared_policy() -> None:
    (loaded,) = load(b"metadata: {name: fleet}\nspec: {routerPolicy: {mode: Isolation}}", Limits())
    assert isinstance(loaded.value, dict)
    (problem,) = read_policy(loaded.value)[1]
    assert (problem.path, problem.code) == ("spec.routerPolicy", "POLICY_INVALID")


def test_management_api_is_refused_under_manual_proof() -> None:
    explained = merge_policy(PolicySelection(rollout=rollout(f"routerPolicy: {MANAGEMENT_API}")), {})
    assert [(problem.path, problem.code) for problem in explained.problems] == [
        ("routerPolicy", "POLICY_INVALID")
    ]
    assert explained.policy.router_policy == ISOLATION


def test_management_api_is_accepted_under_cluster_proof() -> None:
    explained = merge_policy(
        PolicySelection(rollout=rollout(f"proof: Cluster, routerPolicy: {MANAGEMENT_API}")), {}
    )
    assert (explained.problems, explained.policy.router_policy.managed) == ((), True)
    (origin,) = [entry for entry in explained.origins if entry.field == "routerPolicy"]
    assert origin.value == f"ManagementAPI at port 9090, {ROUTER_POLICY_PATH}"
