"""Test `export` without a cluster. tests/manual/test_leave.py applies its result to one."""

from pathlib import Path

import pytest
import yaml

from gitops_rollout.workloads.rendering.prune_protection import is_protected
from tests import gitrepo
from tests.cli.support.config_maps import CHAT, engine, reader
from tests.project.checkout import ROOT
from tests.reconcile.support.specs import config, policy, serving

pytestmark = pytest.mark.slow

BARE = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: bare}\n"
ROLE = "apiVersion: rbac.authorization.k8s.io/v1\nkind: ClusterRole\nmetadata: {name: reader}\n"


def listed_objects(folder):
    """Return the objects that a folder's kustomization leads to, by kind/name."""
    objects = {}
    for resource in yaml.safe_load((folder / "kustomization.yaml").read_text())["resources"]:
        if (folder / resource).is_dir():
            objects |= listed_objects(folder / resource)
        else:
            manifest = yaml.safe_load((folder / resource).read_text())
            objects[f"{manifest['kind']}/{manifest['metadata']['name']}"] = manifest
    return objects


def test_export_has_the_published_objects_and_only_the_copy_in_use(team, tmp_path):
    team.configure("configMaps: Versioned, defaultNamespace: serving")
    others = {"policy.yaml": policy(spec="{steps: [100%]}"), "bare.yaml": BARE, "role.yaml": ROLE}
    team.commit({"chat.yaml": reader(), "engine.yaml": engine("bf16"), **others})
    team.settle()
    team.commit({"engine.yaml": engine("fp8")})
    team.settle()
    for step in ("100pct", "complete"):
        assert team("gate", "approve", *CHAT, "--step", step).code == 0

    result = team.json("export", tmp_path / "plain")

    objects = listed_objects(tmp_path / "plain")
    assert objects["ModelServing/chat"] == yaml.safe_load(team.published())
    (container,) = objects["ModelServing/chat"]["spec"]["template"]["roles"][0]["entryTemplate"]["spec"][
        "containers"
    ]
    copy = f"ConfigMap/{container['envFrom'][0]['configMapRef']['name']}"
    assert "fp8" in objects[copy]["data"]["engine.yaml"]
    assert objects.keys() == {
        "ModelServing/chat",
        copy,
        "ConfigMap/engine",
        "ConfigMap/bare",
        "ClusterRole/reader",
    }
    assert objects["ConfigMap/bare"]["metadata"]["namespace"] == "serving"
    assert sorted(item["kind"] for item in result["leftOut"]) == ["ConfigMap", *["ControllerRevision"] * 2]
    assert not result["verified"]
    assert ["name no cluster" in warning for warning in result["warnings"]] == [True]


@pytest.mark.parametrize(
    ("tree", "at_rest"),
    [
        ("graph-example/11-complete", True),
        ("graph-example/24-abort-complete", True),
        ("routed-example/12-complete", True),
        ("graph-example/10-drained", False),
        ("graph-example/23-abort-drained", False),
        ("routed-example/01-attach", False),
        ("routed-example/03-offered", False),
        ("routed-example/20-abort", False),
    ],
)
def test_only_a_workload_at_rest_is_exported_with_its_route(team, tmp_path, tree, at_rest):
    golden = ROOT / "tests/golden" / tree
    files = {str(path.relative_to(golden)): path.read_text() for path in golden.rglob("*") if path.is_file()}
    gitrepo.commit_files(team.output, "main", files)
    team.commit({"notes.yaml": config()})

    result = team("export", tmp_path / "plain")

    assert (result.code, (tmp_path / "plain").exists()) == (int(not at_rest), at_rest), result.err
    if at_rest:
        manifests = [yaml.safe_load(text) for path, text in files.items() if path.endswith(".yaml")]
        # A retired pool has lost its prune protection.
        running = [item for item in manifests if is_protected(item) and "revision" not in item]
        assert "HTTPRoute" in {item["kind"] for item in running}
        for item in running:
            if item["metadata"]["name"] == "assist-frontend":  # the address becomes a plain Service
                item["metadata"] = {"name": "assist-frontend", "namespace": "serving"}
        exported = listed_objects(tmp_path / "plain").values()
        assert sorted(exported, key=str) == sorted(running, key=str)
        assert "the source may have changes" in result.err
    else:
        assert "run: gitops-rollout" in result.err


def test_the_remedy_for_a_rollout_allows_the_export(stable, tmp_path):
    stable.commit({"chat.yaml": serving(image="engine:2", policy="steps")})
    stable.settle()
    assert "gitops-rollout abort" in stable("export", tmp_path / "plain").err
    assert stable("abort", *CHAT).code == 0
    result = stable("export", tmp_path / "plain")
    assert (result.code, "the source has another" in result.err) == (0, True)
    assert "engine:1" in (tmp_path / "plain/serving/chat/modelserving.yaml").read_text()


@pytest.mark.parametrize("content", [None, "{"])
@pytest.mark.parametrize(
    "path",
    [
        "chat/rollout.yaml",
        "chat/capacity/modelserving.yaml",
        "chat/capacity/kustomization.yaml",
        "_others/configmap-notes.yaml",
        "_others/kustomization.yaml",
    ],
)
def test_a_damaged_output_is_refused(team, tmp_path, path, content):
    team.commit({"chat.yaml": serving(), "notes.yaml": config()})
    team.settle()
    gitrepo.commit_files(team.output, "main", {f"rollouts/serving/{path}": content})
    result = team("export", tmp_path / "plain")
    assert (result.code, "gitops-rollout once" in result.err) == (1, True)
    assert not (tmp_path / "plain").exists()


def test_export_overwrites_nothing_and_leaves_no_partial_result(stable, tmp_path):
    for name, taken in (("file", "kustomization.yaml"), ("folder", "serving")):
        (tmp_path / name).mkdir()
        (tmp_path / name / taken).write_text("mine")
        assert stable("export", tmp_path / name).code == 1
        assert [path.read_text() for path in (tmp_path / name).rglob("*")] == ["mine"]


@pytest.mark.parametrize("operation", ["write_bytes", "rename"])
def test_an_interrupted_export_leaves_nothing_and_can_be_repeated(stable, tmp_path, monkeypatch, operation):
    folder = tmp_path / "plain"
    folder.mkdir()
    original = getattr(Path, operation)

    def interrupt(path, argument):
        if path.name == "kustomization.yaml":
            raise KeyboardInterrupt
        return original(path, argument)

    with monkeypatch.context() as patch:
        patch.setattr(Path, operation, interrupt)
        assert stable("export", folder).code != 0
    assert list(folder.iterdir()) == []
    assert stable("export", folder).code == 0
    assert "ModelServing/chat" in listed_objects(folder)


def test_an_empty_output_is_refused(team, tmp_path):
    assert "nothing is published" in team("export", tmp_path / "plain").err


def test_an_encrypted_object_keeps_its_bytes_and_gets_its_namespace_from_a_patch(team, tmp_path):
    cipher = "ENC[AES256_GCM,data:AAAA,iv:AAAA,tag:AAAA,type:str]"
    secret = f"{BARE.replace('ConfigMap', 'Secret')}stringData:\n  key: {cipher}\nsops:\n  mac: {cipher}\n"
    team.configure("defaultNamespace: serving")
    team.commit({"chat.yaml": serving(), "secret.yaml": secret})
    team.settle()
    assert team("export", tmp_path / "plain").code == 0
    folder = tmp_path / "plain/serving/_others"
    assert (folder / "secret-bare.yaml").read_text() == secret
    (patch,) = yaml.safe_load((folder / "kustomization.yaml").read_text())["patches"]
    assert (patch["target"], '"serving"' in patch["patch"]) == ({"kind": "Secret", "name": "bare"}, True)
