"""Compare our validation of specs with that of a real API server, and check that it accepts our own CRDs."""

from typing import Any

import pytest
import yaml

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.json_values import mapping
from gitops_rollout.workloads.registry import known_kinds
from gitops_rollout.workloads.rendering.injection import Injection
from tests.api.spellings import RESPELT_POLICIES, document
from tests.project.checkout import ROOT
from tests.servers.api_server import ApiServer
from tests.servers.crds import DYNAMO, KTHENA, PLURALS, install_crds
from tests.shared import shared

STRICTER = {
    "ms-frac-gpu", "ms-gang-bad", "ms-name-200", "ms-name-245", "ms-name-54", "ms-name-63", "ms-name-dots",
    "ms-neg-role-replicas", "ms-no-image", "ms-partition-over", "ms-partition-str", "ms-role-upper",
    "ms-tmpl-label-bad", "ms-worker-no-template",
}  # fmt: skip
"""Specs that we reject although the CRD schema accepts them.

The controller or its webhook would fail on them later: names that grow too long, invalid labels or
quantities, missing roles.
"""


@pytest.fixture(scope="module")
def kinds(server: ApiServer) -> ApiServer:
    """The server with the newest CRDs of Kthena and Dynamo."""
    install_crds(server, KTHENA, DYNAMO)
    server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": "serving"}})
    return server


def render_if_valid(value: Any) -> Any:
    """Return the manifest that we would publish for a spec, or None if we reject the spec."""
    kind = known_kinds(Kthena.V1_1)[value["apiVersion"].partition("/")[0], value["kind"]]
    spec = kind.check(value, "serving").spec
    if spec is None:
        return None
    rendered = kind.render(spec.text, spec.controls, Injection({}), None)
    named = {"name": spec.key.name, "namespace": spec.key.namespace}
    return {**rendered, "metadata": {**mapping(rendered.get("metadata")), **named}}


def is_accepted(server: ApiServer, value: Any) -> bool:
    answer = server.apply(value, PLURALS[value["kind"]], dry=True)
    assert answer.status in (200, 201, 400, 404, 409, 422, 500), answer
    return answer.status in (200, 201)


def test_we_reject_every_edge_case_that_the_api_server_rejects(kinds: ApiServer) -> None:
    rows = shared("found", "inputs", "consumers", "refused").glob("*/spec.yaml")
    read = {file.parent.name: yaml.safe_load(file.read_text(encoding="utf-8")) for file in rows}
    ours = {name: value for name, spec in read.items() if (value := render_if_valid(spec)) is not None}
    assert (len(read) > 50, len(ours) > 8) == (True, True)
    assert [name for name, value in ours.items() if not is_accepted(kinds, value)] == []
    assert {name for name in read.keys() - ours.keys() if is_accepted(kinds, read[name])} == STRICTER


def test_our_own_crds_are_accepted(server: ApiServer) -> None:
    for file in sorted((ROOT / "manifests/crds").glob("*.yaml")):
        server.define(yaml.safe_load(file.read_text(encoding="utf-8")))


def test_our_own_crds_accept_every_spelling_that_we_do(server):
    for file in sorted((ROOT / "manifests/crds").glob("*.yaml")):
        server.define(yaml.safe_load(file.read_text(encoding="utf-8")))

    def accepts(kind, plural, spec):
        value = {"apiVersion": "gitops-rollout.io/v1alpha1", "kind": kind, **document(spec)}
        path = f"/apis/gitops-rollout.io/v1alpha1/{plural}?dryRun=All"
        return server.ask("POST", path, value).status == 201

    specs = [typed for typed, _ in RESPELT_POLICIES] + ["soak: 30", "soak: soon", "gate: never"]
    refused = [spec for spec in specs if not accepts("RolloutPolicy", "rolloutpolicies", spec)]
    assert refused == ["soak: 30", "soak: soon", "gate: never"]
    assert accepts("Freeze", "freezes", "until: 2027-01-02 08:00 Europe/Berlin")
