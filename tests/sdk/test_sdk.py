"""The supported Python API, used on the files that a user writes."""

import re

import pytest
import yaml

from gitops_rollout import sdk
from tests import gitrepo
from tests.project.checkout import ROOT

CHAT = (ROOT / "examples/14-in-place/specs/chat.yaml").read_text("utf-8")
POLICY = (ROOT / "examples/14-in-place/specs/policy.yaml").read_text("utf-8")
NEW_IMAGE = CHAT.replace("0.10.1", "0.10.2")
KEY = sdk.WorkloadKey("serving", "ModelServing", "chat")


def write_specs(folder, chat, **other_files):
    folder.mkdir(exist_ok=True)
    for name, text in {"chat": chat, "policy": POLICY, **other_files}.items():
        (folder / f"{name}.yaml").write_text(text, "utf-8")
    return folder


def test_a_respelling_keeps_the_revision_and_a_new_image_restarts(tmp_path):
    before, respelled, changed = (
        sdk.load_specs(write_specs(tmp_path / str(number), text), kthena="v1.1")
        for number, text in enumerate([CHAT, yaml.safe_dump(yaml.safe_load(CHAT)), NEW_IMAGE])
    )
    assert sdk.diff(before, respelled)[KEY].verdict is sdk.Verdict.NO_CHANGE
    assert sdk.diff(before, changed)[KEY].restarts
    first, same, other = (sdk.revision_id(specs.workloads[KEY]) for specs in (before, respelled, changed))
    assert first == same != other


def test_an_unreadable_file_is_reported_and_refuses_the_diff(tmp_path):
    specs = sdk.load_specs(write_specs(tmp_path, CHAT, broken="a: [\n"))
    assert list(specs.workloads) == [KEY]
    assert [problem.file for problem in specs.problems] == [f"{tmp_path}/broken.yaml"]
    with pytest.raises(sdk.Refused, match=r"broken\.yaml"):
        sdk.diff(specs, specs)


def test_an_unknown_version_or_location_is_a_settings_error(tmp_path):
    with pytest.raises(sdk.BadSettings, match=r"v1\.0"):
        sdk.load_specs(tmp_path, kthena="v99")
    with pytest.raises(sdk.BadSettings, match="neither a file nor a folder"):
        sdk.load_specs(tmp_path / "missing")


def test_a_pass_publishes_the_predicted_revision(tmp_path):
    source, output = tmp_path / "specs.git", tmp_path / "output.git"
    for repository in (source, output):
        gitrepo.make_bare(repository)
    gitrepo.commit_files(source, "main", {"specs/chat.yaml": CHAT, "specs/policy.yaml": POLICY})
    pipeline = {"source": {"url": str(source)}, "output": {"url": str(output)}}
    config = tmp_path / "settings.yaml"
    config.write_text(yaml.safe_dump({"cache": str(tmp_path / "cache"), "pipelines": [pipeline]}), "utf-8")

    report = sdk.run_pass(config)

    predicted = sdk.revision_id(sdk.load_specs(write_specs(tmp_path / "specs", CHAT)).workloads[KEY])
    assert [workload.state.stable for workload in report.workloads] == [predicted]
    assert report.commits
    assert not sdk.run_pass(config).commits


def test_the_example_in_the_manual_compares_the_checkout_with_main(tmp_path, monkeypatch, capsys):
    repository, checkout = tmp_path / "specs.git", tmp_path / "checkout"
    gitrepo.make_bare(repository)
    gitrepo.commit_files(repository, "main", {"chat.yaml": CHAT, "policy.yaml": POLICY})
    gitrepo.git(tmp_path, "clone", "--quiet", str(repository), str(checkout))
    monkeypatch.chdir(write_specs(checkout, NEW_IMAGE))
    (example,) = re.findall(
        r"```python\n(.*?)```", (ROOT / "docs/reference/python-api.md").read_text("utf-8"), re.S
    )
    exec(example, {})
    assert re.fullmatch(r"chat restarts as r[0-9a-f]{10}\n", capsys.readouterr().out)
