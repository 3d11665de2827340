"""A kustomization that `source.paths` names is built, wherever it lies."""

import posixpath

import pytest

from gitops_rollout.service.pipeline.settings_file import load_settings
from gitops_rollout.source.reader import make_reader
from tests.programs import program
from tests.source.kustomize.support import dump, model, names

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("paths", "overlay", "text", "built"),
    [
        (["apps", "./apps/coder/"], "apps", "resources: [chat]", ["chat", "coder"]),
        (["prod", "base/coder"], "prod", "resources: [../base/chat]", ["chat", "coder"]),
        (["apps", "apps/coder"], "apps", "resources: [chat, coder]", ["chat", "coder"]),
        (["apps", "apps/coder"], "apps", "resources:\n- chat\n# - coder", ["chat"]),
    ],
    ids=["below", "among-bases", "also-listed", "commented-out"],
)
def test_a_named_folder_is_built_once(repo, tmp_path, paths, overlay, text, built):  # noqa: PLR0917
    parent = posixpath.normpath(f"{paths[1]}/..")
    files = model(f"{parent}/chat", "chat") | model(f"{parent}/coder", "coder")
    repo.write(files | {f"{overlay}/kustomization.yaml": text})
    pipeline = {
        "source": {"url": "https://git.example.test/specs", "paths": paths},
        "output": {"url": "https://git.example.test/rollouts"},
    }
    file = tmp_path / "settings.yaml"
    file.write_text(dump({"kustomize": str(program("kubectl")), "pipelines": [pipeline]}))
    settings = load_settings(file)
    source = repo.read(make_reader(settings, settings.pipelines[0], repo.repository, repo.cache))
    assert (names(source), source.problems) == (built, ())
