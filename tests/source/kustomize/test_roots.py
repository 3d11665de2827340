"""Only what a kustomization lists is read; the rest is named in a warning."""

import pytest

from gitops_rollout.api.documents.load import Limits
from gitops_rollout.source.kustomize.kustomization_file import read_kustomization
from tests.source.kustomize.support import manifest, model, names, read
from tests.source.source_repo import codes, serving, warning_codes

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("parent", "overlay", "text"),
    [
        ("apps", "apps", "resources: [chat]"),
        ("models", "prod", "resources:\n- ../models/chat\n# - ../models/coder\n"),
        ("base", "prod", "resources: [../base/chat]"),
    ],
    ids=["below", "commented-out", "among-bases"],
)
def test_a_folder_that_is_switched_off_is_not_built(repo, parent, overlay, text):
    files = model(f"{parent}/chat", "chat") | model(f"{parent}/coder", "coder")
    source = read(repo, files | {f"{overlay}/kustomization.yaml": text})
    assert (names(source), source.problems) == (["chat"], ())
    assert warning_codes(source) == [(f"specs/{parent}/coder", "UNLISTED_SKIPPED")]


@pytest.mark.parametrize(
    ("text", "paths"),
    [
        ("resources: [] # - ../coder", ("coder",)),
        ("resources: []\n#-../coder/ too dear", ("coder",)),
        ("resources: []\n# resources: [../chat, '../coder']", ("chat", "coder")),
        ("resources: [\n  ../chat,\n  # ../coder, # too dear\n]", ("coder",)),
        ("resources: [../chat] #, ../coder]", ("coder",)),
        ("resources: [../chat] # like ../staging, but larger\n# monitoring", ()),
    ],
)
def test_an_entry_is_commented_out_in_any_list_style_but_not_by_prose(text, paths):
    assert read_kustomization(text.encode(), "prod", Limits()).commented_paths == paths


def test_the_base_of_an_unlisted_folder_does_not_become_a_root(repo):
    files = model("apps/chat", "chat") | model("shared", "coder")
    files["apps/kustomization.yaml"] = "resources: [chat]"
    source = read(repo, files | {"apps/coder/kustomization.yaml": "resources: [../../shared]"})
    assert (names(source), source.problems) == (["chat"], ())
    assert [file for file, _ in warning_codes(source)] == ["specs/apps/coder", "specs/shared"]


@pytest.mark.parametrize("text", ["resources: [", "resources: [https://example.com/a]", "resources: [..]"])
def test_a_broken_unlisted_folder_stops_nothing(repo, text):
    files = {"kustomization.yaml": "resources: [chat]", "draft/kustomization.yaml": text}
    source = read(repo, files | model("chat", "chat"))
    assert (names(source), source.partly_unreadable) == (["chat"], False)
    assert warning_codes(source) == [("specs/draft", "UNLISTED_SKIPPED")]


def test_folders_below_a_broken_kustomization_are_neither_built_nor_gone(repo):
    source = read(repo, {"kustomization.yaml": "resources: ["} | model("chat", "chat"))
    assert (names(source), source.partly_unreadable) == ([], True)
    assert [file for file, _ in codes(source)] == ["specs/kustomization.yaml"]


def test_a_folder_that_is_included_from_outside_the_paths_is_a_base(repo):
    repo.write({"shared/kustomization.yaml": "resources: [../specs/chat]\nnameSuffix: -prod"})
    source = read(repo, {"prod/kustomization.yaml": "resources: [../../shared]"} | model("chat", "chat"))
    assert (names(source), source.warnings) == (["chat-prod"], ())


def test_only_unlisted_files_that_hold_objects_are_named(repo):
    kustomization = {
        "resources": ["ms.yaml"],
        "patches": [{"path": "patch.yaml"}],
        "configMapGenerator": [{"name": "a", "files": ["key=used.yaml"]}],
    }
    files = {
        "kustomization.yaml": kustomization,
        "ms.yaml": manifest("Service", "chat"),
        "patch.yaml": manifest("Service", "chat", spec={"type": "NodePort"}),
        "used.yaml": manifest("Service", "sample"),
        "values.yaml": "a: 1",
        "more/coder.yaml": serving("coder"),
    }
    assert warning_codes(read(repo, files)) == [("specs/more/coder.yaml", "UNLISTED_SKIPPED")]
