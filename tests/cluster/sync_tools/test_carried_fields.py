"""The output's sync objects get the carried fields, and the tables know every field of the real CRDs."""

import pytest
import yaml

from gitops_rollout.output.render.flux import FLUX_FILES, FLUX_OBJECTS_FILE, render_flux
from gitops_rollout.setup.deploy.sync import SyncTool, build_sync_setup
from gitops_rollout.setup.planner import parse_pipeline
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.lint.manifests.sync_fields import FIELDS, Treatment
from tests.project.checkout import build_kustomization
from tests.servers.sync_tools import argocd, flux, real_controllers
from tests.servers.sync_tools.objects import reference, with_metadata

URL = "https://git.example.com/team/specs"
PIPELINE = parse_pipeline({"source": {"url": URL}, "output": {"url": URL, "branch": "rollouts"}})


def build(tool, *live):
    return build_sync_setup(tool, PIPELINE, ClusterFacts(live), is_alone=True).objects


def test_a_flux_tenant_keeps_its_account_key_dependencies_and_shard(tmp_path):
    shard = {"sharding.fluxcd.io/key": "gpu"}
    git = reference(*flux.REPOSITORY, "flux-system", "git") | {"spec": {"url": URL}}
    old = with_metadata(
        reference(*flux.KUSTOMIZATION, "team", "old"), "labels", shard | {f"{flux.GROUP}/name": "root"}
    )
    old["spec"] = {
        "path": "./specs",
        "sourceRef": {"kind": "GitRepository", "name": "git", "namespace": "flux-system"},
        "serviceAccountName": "tenant",
        "decryption": {"provider": "sops", "secretRef": {"name": "age"}},
        "dependsOn": [{"name": "operators"}],
    }

    source, parent = build(SyncTool.FLUX, git, old)

    listed = render_flux("rollouts", {"traffic": ["a/chat"]}, ["a/_others"], dict.fromkeys(FLUX_FILES))
    (tmp_path / "all.yaml").write_bytes(listed.files[FLUX_OBJECTS_FILE])
    overlay = {
        "resources": ["all.yaml"],
        "namespace": parent["spec"]["targetNamespace"],
        "patches": parent["spec"]["patches"],
    }
    (tmp_path / "kustomization.yaml").write_text(yaml.safe_dump(overlay))
    traffic, others = build_kustomization(tmp_path)
    assert source["metadata"] == {"name": "rollouts", "namespace": "flux-system", "labels": shard}
    for value in (parent, traffic, others):
        assert (value["metadata"]["namespace"], value["spec"]["serviceAccountName"]) == ("team", "tenant")
        assert value["spec"]["sourceRef"] == old["spec"]["sourceRef"] | {"name": "rollouts"}
        assert shard.items() <= value["metadata"]["labels"].items()
        assert not value["spec"].get("wait")
    assert others["spec"]["decryption"] == old["spec"]["decryption"]
    assert others["spec"]["dependsOn"] == [{"name": "operators", "namespace": "team"}]
    assert "dependsOn" not in traffic["spec"] | parent["spec"]
    # A later init, after the old owner was removed, writes the same objects.
    assert build(SyncTool.FLUX, git, source, parent, traffic, others) == [source, parent]


def test_applications_keep_the_project_options_and_subscriptions():
    subscription = {"notifications.argoproj.io/subscribe.on-sync-failed.slack": "llm"}
    old = with_metadata(reference(*argocd.APPLICATION, "cd", "old"), "annotations", subscription)
    old["spec"] = {
        "project": "llm",
        "source": {"repoURL": URL, "path": "specs"},
        "syncPolicy": {"syncOptions": ["CreateNamespace=true", "Replace=true"]},
    }
    for application_set in build(SyncTool.ARGOCD, old):
        template = application_set["spec"]["template"]
        assert template["spec"]["project"] == "llm"
        options = {*template["spec"]["syncPolicy"]["syncOptions"]} - {"FailOnSharedResource=true"}
        assert options == {"ServerSideApply=true", "CreateNamespace=true"}
        assert subscription.items() <= template["metadata"]["annotations"].items()


CHECKED_ELSEWHERE = {"template"}
"""The Application that a template yields has its own table."""


def list_unknown(table, schema, prefix=""):
    for name, member in schema.get("properties", {}).items():
        path = prefix + ("source" if name == "sources" else name)
        fields = member.get("items", member)
        has_leaves = any(known.startswith(f"{path}.") for known in table)
        is_refused = path in table and table[path].treatment is Treatment.HOLDS and not has_leaves
        if path not in table and not has_leaves:
            yield path
        elif not is_refused and name not in CHECKED_ELSEWHERE:
            yield from list_unknown(table, fields, f"{path}.")


@pytest.mark.real
@pytest.mark.parametrize("kind", FIELDS)
def test_every_field_of_the_crd_is_classified(kind):
    crds = real_controllers.read_crds("argocd" if kind.startswith("Application") else "flux")
    found = [crd["spec"]["versions"] for crd in crds if crd["spec"]["names"]["kind"] == kind]
    if not found:
        pytest.skip("FLUX_HELM_CONTROLLER is not set")
    (stored,) = (version for version in found[0] if version["storage"])
    assert list(list_unknown(FIELDS[kind], stored["schema"]["openAPIV3Schema"]["properties"]["spec"])) == []
