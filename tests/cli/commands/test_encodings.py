"""Files that Windows tools have saved give the same result as UTF-8, in every command."""

import codecs
import json
import re

import pytest

from tests import gitrepo
from tests.cli.shell import create_team, run
from tests.programs import program
from tests.reconcile.support.deployments import deployment, dump
from tests.reconcile.support.specs import config, policy, serving

pytestmark = pytest.mark.slow

ENCODINGS = {
    "utf-16-le": lambda text: codecs.BOM_UTF16_LE + text.encode("utf-16-le"),
    "utf-16-be": lambda text: codecs.BOM_UTF16_BE + text.encode("utf-16-be"),
    "utf-8-sig": lambda text: text.encode("utf-8-sig"),
}
PATCH = "- {op: replace, path: /spec/replicas, value: 6}\n"
KUSTOMIZATION = """\
resources: [chat.yaml]
patches: [{path: patch.yaml, target: {kind: ModelServing}}]
"""
RELEASE = """\
apiVersion: gitops-rollout.io/v1alpha1
kind: ChartRelease
metadata: {name: chat, namespace: serving}
spec: {chart: ../charts/chat, valuesFiles: [../values/chat.yaml]}
"""
CHART = {
    "charts/chat/Chart.yaml": "apiVersion: v2\nname: chat\nversion: 1.0.0\n",
    "charts/chat/templates/chat.yaml": serving(image="IMAGE").replace("IMAGE", "{{ .Values.image }}"),
}
SYNC_OBJECT = """\
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: models, namespace: flux-system}
spec: {path: ./specs, prune: true, sourceRef: {kind: GitRepository, name: flux-system}}
"""


def list_files(layout, image):
    """Return the files that a user saves. A chart's own files are not among them."""
    server = dump(deployment(image))
    return {
        "plain": {"specs/chat.yaml": f"{serving(image=image)}---\n{config()}", "specs/policy.yaml": policy()},
        "json": {"specs/chat.json": json.dumps(deployment(image))},
        "without a policy": {"specs/chat.yaml": server},
        "flux": {"specs/chat.yaml": server, "clusters/production/models.yaml": SYNC_OBJECT},
        "kustomize": {
            "specs/chat.yaml": f"{config()}---\n{serving(image=image)}---\n{policy()}",
            "specs/patch.yaml": PATCH,
            "specs/kustomization.yaml": KUSTOMIZATION,
        },
        "helm": {"specs/release.yaml": RELEASE, "values/chat.yaml": f"# café\nimage: {image}\n"},
    }[layout]


def run_commands(folder, layout, encode, monkeypatch):
    """Return each command's exit code and output, and the files that a pass has published."""
    checkout = folder / "checkout"
    checkout.mkdir(parents=True)
    monkeypatch.chdir(checkout)
    gitrepo.git(checkout, "init", "--quiet", "--initial-branch=main")
    for tag in ("0.10.1", "0.10.2"):
        saved = {path: encode(text) for path, text in list_files(layout, f"vllm/vllm-openai:{tag}").items()}
        chart = {path: text.encode() for path, text in CHART.items() if layout == "helm"}
        for path, content in (saved | chart).items():
            (checkout / path).parent.mkdir(parents=True, exist_ok=True)
            (checkout / path).write_bytes(content)
        gitrepo.git(checkout, "add", ".")
        gitrepo.git(checkout, "commit", "--quiet", "--message=Change")
    output = gitrepo.make_bare(folder / "output.git")
    pipeline = {"source": {"url": str(checkout), "paths": ["specs"]}, "output": {"url": str(output)}}
    (folder / "settings.yaml").write_bytes(encode(json.dumps({"pipelines": [pipeline]})))
    results = [
        run("diff", "HEAD~", "HEAD", "--exit-code"),
        run("validate", "specs"),
        run("once", "--config", str(folder / "settings.yaml"), "--cache", str(folder / "cache")),
        run("init"),
    ]
    published = {path: gitrepo.read(output, "main", path) for path in gitrepo.paths(output)}
    commands = [(result.code, mask(result.out + result.err, folder)) for result in results]
    return commands, {path: mask(text, folder) for path, text in published.items()}


def mask(text, folder):
    """Hide paths, times and the IDs of commits."""
    text = " ".join(text.replace(str(folder), "").split())
    return re.sub(r"\b[0-9a-f]{7,}\b|\d\d:\d\d:\d\d", "", text)


@pytest.mark.parametrize("encoding", ENCODINGS)
@pytest.mark.parametrize("layout", ["plain", "json", "without a policy", "flux", "kustomize", "helm"])
def test_every_command_reads_a_saved_file_as_it_reads_utf_8(layout, encoding, tmp_path, monkeypatch):
    if layout in ("kustomize", "helm"):
        program(layout)
    expected = run_commands(tmp_path / "a", layout, str.encode, monkeypatch)
    assert [code for code, _ in expected[0][:3]] == [4, 0, 0], expected
    assert "0.10.2" in str(expected[1])
    assert run_commands(tmp_path / "b", layout, ENCODINGS[encoding], monkeypatch) == expected


def test_a_generator_keeps_the_bytes_of_its_file(tmp_path):
    program("kustomize")
    team = create_team(tmp_path)
    team.configure("name: default")
    generator = "namespace: serving\nconfigMapGenerator: [{name: engine, files: [engine.yaml]}]\n"
    team.commit({"kustomization.yaml": generator, "engine.yaml": ENCODINGS["utf-16-le"]("a: 1")})
    team.settle()
    (path,) = (path for path in gitrepo.paths(team.output) if "engine" in path)
    assert "engine.yaml: //5hADoAIAAxAA==" in gitrepo.read(team.output, "main", path)
