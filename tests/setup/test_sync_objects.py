"""`init` reads the repository's Flux and Argo CD objects, and names what a hand-over would lose."""

import re

import pytest

from tests.setup.manifests import argo, document, flux, holds
from tests.setup.specs import serving

pytestmark = pytest.mark.slow

UNPLACED = re.sub(r"\n *namespace: serving|, namespace: serving", "", serving())
WEB = """\
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: serving}
spec: {template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: "web:1"}]}}}
"""


def test_folders_and_namespaces_come_from_the_sync_objects(user):
    user.has(
        {
            "apps/kustomization.yaml": "resources: [sync.yaml]",
            "apps/sync.yaml": flux("chat", "apps/chat/app", targetNamespace="llm")
            + argo("voice", "apps/voice", destination={"namespace": "speech"}),
            "apps/chat/app/kustomization.yaml": "resources: [chat.yaml]",
            "apps/chat/app/chat.yaml": UNPLACED,
            "apps/voice/voice.yaml": UNPLACED.replace("chat", "voice"),
        }
    )
    proposal = user.init("--no-policy")
    assert {pipeline["defaultNamespace"]: pipeline["source"]["paths"] for pipeline in user.pipelines} == {
        "llm": ["apps/chat/app"],
        "speech": ["apps/voice"],
    }
    assert not holds(proposal)
    assert "voice" in user("once", "--pipeline", "speech").out


@pytest.mark.parametrize(
    ("overlay", "paths", "held"),
    [
        ("images: [{name: web, newTag: '2'}]", ["apps/base/chat"], set()),
        ("images: [{name: vllm, newTag: '2'}]", ["apps/production"], {"apps:unrelated", "edge:dependsOn"}),
    ],
)
def test_another_application_stays_behind_unless_the_overlay_shapes_the_workload(user, overlay, paths, held):
    user.has(
        {
            "clusters/sync.yaml": flux("apps", "apps/production")
            + flux("edge", "edge", dependsOn=[{"name": "apps"}]),
            "apps/production/kustomization.yaml": f"resources: [../base/chat, ../base/web]\n{overlay}",
            "apps/base/chat/kustomization.yaml": "resources: [chat.yaml]",
            "apps/base/chat/chat.yaml": serving(),
            "apps/base/web/kustomization.yaml": "resources: [web.yaml]",
            "apps/base/web/web.yaml": WEB,
        }
    )
    assert holds(user.init("--no-policy")) == held
    assert user.pipelines[0]["source"]["paths"] == paths


OLD = {"kind": "Kustomization", "name": "old", "namespace": "flux-system"}
NOTIFICATION = "notification.toolkit.fluxcd.io/v1"
CASES = {
    "fields": (
        flux(
            "old",
            "specs",
            patches=[{"target": {"kind": "Model.*"}}],
            images=[{"name": "vllm"}],
            targetNamespace="other",
            prune=False,
            future=False,
        )
        + document(
            "source.toolkit.fluxcd.io/v1",
            "GitRepository",
            "git",
            {"ref": {"tag": "v1"}, "verify": {"mode": "HEAD"}},
        ),
        "old:patches old:images old:targetNamespace old:prune old:future git:ref.tag git:verify",
    ),
    "fields without effect": (
        flux(
            "old",
            "specs",
            patches=[{"patch": WEB}],
            images=[{"name": "nginx"}],
            postBuild={"substitute": {"A": "b"}},
            targetNamespace="serving",
            force=False,
            wait=True,
        ),
        "",
    ),
    "references": (
        flux("old", "specs")
        + flux(
            "far", "edge", "team", dependsOn=[{"name": "old", "namespace": "flux-system"}], healthChecks=[OLD]
        )
        + flux("namesake", "edge", "team", dependsOn=[{"name": "old"}], patches=[{"target": OLD}])
        + document(NOTIFICATION, "Alert", "page", {"eventSources": [OLD]}, namespace="team")
        + document(NOTIFICATION, "Alert", "all", {"eventSources": [OLD | {"name": "*"}]})
        + document(NOTIFICATION, "Receiver", "hook", {"resources": [OLD]}),
        "far:dependsOn far:healthChecks page:eventSources hook:resources",
    ),
    "two accounts": (
        flux("a", "specs", serviceAccountName="a") + flux("b", "specs", dependsOn=[{"name": "a"}]),
        "a:serviceAccountName",
    ),
    "application": (
        argo(
            "old",
            "specs",
            ignoreDifferences=[{"kind": "ModelServing"}],
            syncPolicy={"syncOptions": ["Replace=true", "Force=false", "Validate=false"]},
        )
        + document(
            "argoproj.io/v1alpha1",
            "AppProject",
            "llm",
            {"namespaceResourceBlacklist": [{"group": "apps", "kind": "*"}]},
        ),
        "old:ignoreDifferences old:syncPolicy.automated.enabled old:syncPolicy.syncOptions.Replace "
        "llm:namespaceResourceBlacklist",
    ),
    "destinations": (
        argo("old", "specs")
        + document("argoproj.io/v1alpha1", "AppProject", "llm", {"destinations": [{"namespace": "other"}]}),
        "llm:destinations",
    ),
    "malformed": (
        flux("a", "../..")
        + argo("b", ["specs"], sources=3)
        + flux("old", "specs", sourceRef=[], images=7, dependsOn="a")
        + "---\nargoproj.io/v1: [",
        "",
    ),
}


@pytest.mark.parametrize("case", CASES)
def test_whatever_would_be_lost_is_named(user, case):
    declared, expected = CASES[case]
    user.has({"specs/chat.yaml": serving(), "clusters/sync.yaml": declared})
    assert holds(user.init("--no-policy")) == set(expected.split())
    warnings = user("validate", "specs", "-o", "json").json["warnings"]
    refusals = [warning["message"] for warning in warnings if warning["code"] == "HAND_OVER_REFUSED"]
    assert holds({"toDo": refusals}) == set(expected.split())


@pytest.mark.parametrize("word", ["yes", "2026-01-01"])
@pytest.mark.parametrize(("sync", "is_named"), [(flux, True), (argo, False)])
def test_a_word_that_flux_reads_otherwise_is_named_if_no_overlay_is_written(user, word, sync, is_named):
    thing = (
        f"apiVersion: example.com/v1\nkind: Thing\nmetadata: {{name: a, namespace: serving}}\nspec: {word}"
    )
    user.has({"sync.yaml": sync("chat", "specs"), "specs/chat.yaml": serving(), "specs/thing.yaml": thing})
    said = " ".join(user("init", "--no-policy").out.split())
    assert ("`yes` or `off` in specs/thing.yaml" in said) == is_named
