"""Test `diff` and `validate` on files, folders and Git revisions: verdicts, messages and exit codes."""

import json
from pathlib import Path

import jsonpatch
import pytest

from tests import gitrepo
from tests.cli.shell import Team, run
from tests.reconcile.support.specs import config, policy, serving

NAME = "ModelServing/chat -n serving"


def write_specs(folder: Path, **files: str) -> Path:
    folder.mkdir(exist_ok=True)
    for name, text in files.items():
        (folder / f"{name}.yaml").write_text(text, encoding="utf-8")
    return folder


@pytest.fixture
def two(tmp_path: Path) -> tuple[Path, Path]:
    """Two folders. In the second, `chat` has another image, one spec is added and one is deleted."""
    old = write_specs(tmp_path / "old", chat=serving(), left=serving("left"), notes=config())
    return old, write_specs(
        tmp_path / "new", chat=serving(image="engine:2"), came=serving("came"), notes=config()
    )


def test_folders_are_compared_workload_by_workload(two: tuple[Path, Path]) -> None:
    workloads = run("diff", *two, "-o", "json").json["workloads"]
    assert [(workload["name"], workload["verdict"]) for workload in workloads] == [
        ("came", "NEW"),
        ("chat", "RESTART"),
        ("left", "DELETED"),
    ]


def test_revisions_of_git_are_compared_without_a_checkout(
    team: Team, monkeypatch: pytest.MonkeyPatch
) -> None:
    team.commit({"chat.yaml": serving()})
    team.commit({"chat.yaml": serving(image="engine:2")})
    monkeypatch.chdir(team.source)
    result = run("diff", "main~1", "main", "--path", "specs", "--exit-code")
    assert result.code == 4
    assert "ms/chat -n serving: RESTART" in result.out


def test_revision_missing_from_a_shallow_checkout_suggests_fetch_depth(
    team: Team, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    team.commit({"chat.yaml": serving()})
    team.commit({"chat.yaml": serving(image="engine:2")})
    gitrepo.git(tmp_path, "clone", "--quiet", "--depth=1", f"file://{team.source}", str(tmp_path / "shallow"))
    monkeypatch.chdir(tmp_path / "shallow")
    result = run("diff", "HEAD~1", "HEAD")
    assert (result.code, "fetch-depth" in result.err) == (2, True)
    monkeypatch.chdir(team.source)
    assert "fetch-depth" not in run("diff", "nowhere", "HEAD").err


@pytest.mark.parametrize("broken", ["kind: [\n", "a: b\n\tc: d\n"])
def test_unreadable_file_is_not_reported_as_deleted(tmp_path: Path, broken: str) -> None:
    old = write_specs(tmp_path / "old", chat=serving())
    new = write_specs(tmp_path / "new", chat=broken)
    there, back = run("diff", old, new, "-o", "json"), run("diff", new, old, "-o", "json")
    assert (there.code, back.code) == (3, 3)
    assert there.json["workloads"] == back.json["workloads"] == []


def test_valid_workloads_are_compared_despite_an_invalid_one(tmp_path: Path) -> None:
    old = write_specs(tmp_path / "old", chat=serving(), other=serving("other"))
    new = write_specs(tmp_path / "new", chat=serving(replicas=-1), other=serving("other", "engine:2"))
    result = run("diff", old, new, "-o", "json")
    assert [(workload["name"], workload["verdict"]) for workload in result.json["workloads"]] == [
        ("other", "RESTART")
    ]
    assert [error["file"] for error in result.json["errors"]] == [str(new / "chat.yaml")]


def test_file_refused_on_both_sides_is_reported_once(tmp_path: Path) -> None:
    file = write_specs(tmp_path, chat=serving(replicas=-1)) / "chat.yaml"
    assert len(run("diff", file, file, "-o", "json").json["errors"]) == 1


def test_renaming_a_role_under_role_rolling_update_is_refused(tmp_path: Path) -> None:
    rolling = "  rolloutStrategy: {type: RoleRollingUpdate}\n"
    old = write_specs(tmp_path / "old", chat=serving(extra=rolling))
    new = write_specs(tmp_path / "new", chat=serving(extra=rolling).replace("decode", "gen"))
    result = run("diff", old, new, "-o", "json")
    assert (result.code, result.json["workloads"][0]["verdict"]) == (3, "REJECT")
    assert [(error["path"], error["code"]) for error in result.json["errors"]] == [
        ("spec.template.roles", "ROLE_SET")
    ]


def test_json_patch_turns_the_old_spec_into_the_new_one(two: tuple[Path, Path]) -> None:
    old, new = (folder / "chat.yaml" for folder in two)
    patch = run("diff", old, new, "-o", "jsonpatch").json
    assert [operation["op"] for operation in patch] == ["replace"]
    text = {
        "spec": {
            "template": {"roles": [{"entryTemplate": {"spec": {"containers": [{"image": "engine:1"}]}}}]}
        }
    }
    changed = json.dumps(jsonpatch.apply_patch(text, patch))
    assert "engine:2" in changed


def test_json_patches_of_several_workloads_are_keyed_by_workload(two: tuple[Path, Path]) -> None:
    for folder in two:
        write_specs(folder, more=serving("more"))
    patches = run("diff", *two, "-o", "jsonpatch").json
    assert (set(patches), patches["ModelServing/more -n serving"]) == (
        {NAME, "ModelServing/more -n serving"},
        [],
    )


def test_two_sides_without_workloads_say_so(tmp_path: Path) -> None:
    result = run(
        "diff", write_specs(tmp_path / "a", notes=config()), write_specs(tmp_path / "b", notes=config())
    )
    assert (result.code, result.out) == (0, "No workload on either side.\n")


def test_missing_path_is_a_usage_error_that_names_it(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    result = run("diff", "nowhere", tmp_path)
    assert result.code == 2
    assert "'nowhere' is neither a file nor a folder" in result.err


def test_validate_reports_every_problem_of_every_file(tmp_path: Path) -> None:
    extra = "  rolloutStrategy: {rollingUpdateConfiguration: {partition: 110%}}\n"
    write_specs(
        tmp_path, a=serving("a", replicas=-1), b=serving("b", replicas=-1, extra=extra), c=serving("c")
    )
    result = run("validate", tmp_path)
    assert result.code == 3
    assert result.out == "1 workload valid, 3 problems.\n"


def test_validate_takes_revisions_of_git(team: Team, monkeypatch: pytest.MonkeyPatch) -> None:
    team.commit({"chat.yaml": serving()})
    monkeypatch.chdir(team.source)
    assert run("validate", gitrepo.head(team.source)).out == "1 workload valid, 0 problems.\n"


NAMED = serving(policy="careful")
CAREFUL, CARELESS = policy("careful"), policy("careful", "{steps: [100%]}")


def test_new_and_deleted_workloads_show_pod_counts(two: tuple[Path, Path]) -> None:
    result = run("diff", *two)
    assert "ms/came -n serving: NEW\n  decode: NEW, 4 pods" in result.out
    assert "ms/left -n serving: DELETED\n  decode: DELETED, 4 pods" in result.out


def test_exit_code_counts_deleted_pods_as_restarts(tmp_path: Path) -> None:
    old, new = write_specs(tmp_path / "old", chat=serving()), write_specs(tmp_path / "new", notes=config())
    assert run("diff", old, new, "--exit-code").code == 4


def test_apparent_rename_suggests_the_moved_from_annotation(tmp_path: Path) -> None:
    old, new = (
        write_specs(tmp_path / "old", chat=serving()),
        write_specs(tmp_path / "new", chat=serving("talk")),
    )
    (_, added) = sorted(
        run("diff", old, new, "-o", "json").json["workloads"], key=lambda workload: workload["name"]
    )
    assert [warning["code"] for warning in added["warnings"]] == ["LOOKS_MOVED"]
    assert 'gitops-rollout.io/moved-from: "ms/chat -n serving"' in added["warnings"][0]["message"]


def test_scaling_shows_the_change_in_pods(tmp_path: Path) -> None:
    old, new = (
        write_specs(tmp_path / "old", chat=serving()),
        write_specs(tmp_path / "new", chat=serving(replicas=6)),
    )
    assert "decode: SCALE_ONLY, +2 pods" in run("diff", old, new).out


def test_policy_change_is_reported(tmp_path: Path) -> None:
    old = write_specs(tmp_path / "old", chat=NAMED, policy=CAREFUL)
    new = write_specs(tmp_path / "new", chat=NAMED, policy=CARELESS)
    (chat,) = run("diff", old, new, "-o", "json").json["workloads"]
    assert [change["path"] for change in chat["changes"]] == ["policy/steps"]


def test_deleting_a_policy_in_use_is_refused(tmp_path: Path) -> None:
    old = write_specs(tmp_path / "old", chat=NAMED, policy=CAREFUL)
    new = write_specs(tmp_path / "new", chat=NAMED)
    result = run("diff", old, new, "-o", "json")
    assert (result.code, [error["code"] for error in result.json["errors"]]) == (3, ["POLICY_UNKNOWN"])


def test_validate_requires_the_policies_that_a_folder_refers_to(tmp_path: Path) -> None:
    folder = write_specs(tmp_path / "specs", chat=NAMED)
    elsewhere = write_specs(tmp_path / "policies", policy=CAREFUL)
    assert [run("validate", *paths).code for paths in ((folder,), (folder, elsewhere))] == [3, 0]


def test_validating_a_single_file_does_not_require_its_policy(tmp_path: Path) -> None:
    assert run("validate", write_specs(tmp_path, chat=NAMED) / "chat.yaml").code == 0


def test_change_to_an_unversioned_config_map_is_a_warning(tmp_path: Path) -> None:
    volumes = "volumes: [{name: run, configMap: {name: start}}]\n          containers:"
    mounts = serving().replace("containers:", volumes)
    old = write_specs(tmp_path / "old", chat=mounts, start=config("start", "a"))
    new = write_specs(tmp_path / "new", chat=mounts, start=config("start", "b"))
    (chat,) = run("diff", old, new, "--config-maps", "Unversioned", "-o", "json").json["workloads"]
    assert (chat["verdict"], [warning["code"] for warning in chat["warnings"]]) == (
        "NO_CHANGE",
        ["UNGATED_CONFIG"],
    )


def test_unchanged_workloads_are_one_line(tmp_path: Path) -> None:
    folder = write_specs(tmp_path, a=serving("a"), b=serving("b"), c=serving("c"))
    assert run("diff", folder, folder).out == "3 workloads: NO_CHANGE\n"


def test_piped_output_is_not_truncated(tmp_path: Path) -> None:
    long = f"engine:{'x' * 100}"
    old, new = (
        write_specs(tmp_path / "old", chat=serving()),
        write_specs(tmp_path / "new", chat=serving(image=long)),
    )
    assert all(long in run("diff", old, new, "-o", form).out for form in ("text", "markdown"))


def test_added_container_is_shown_as_yaml(tmp_path: Path) -> None:
    guard = "- {name: guard, image: 'guard:1', command: [watch, the, pods, of, this, very, serving, group]}"
    old = write_specs(tmp_path / "old", chat=serving())
    new = write_specs(tmp_path / "new", chat=f"{serving()}          {guard}\n")
    assert "containers[guard]: added\n      command:\n" in run("diff", old, new).out


def test_changed_argument_is_shown_with_its_option(tmp_path: Path) -> None:
    plain = serving().replace("image: ", "args: [--max-model-len, '8192']\n            image: ")
    old = write_specs(tmp_path / "old", chat=plain)
    new = write_specs(tmp_path / "new", chat=plain.replace("8192", "16384"))
    assert "args[1]: 8192 → 16384 (after --max-model-len)" in run("diff", old, new).out


def test_removing_replicas_keeps_the_published_count_and_warns(tmp_path: Path) -> None:
    old = write_specs(tmp_path / "old", chat=serving(replicas=4))
    new = write_specs(tmp_path / "new", chat=serving(replicas=4).replace("  replicas: 4\n", ""))
    result = run("diff", old, new)
    first, warning = result.out.splitlines()
    assert first == "ms/chat -n serving: NO_CHANGE"
    assert "the source no longer sets a count: replicas 4 stays published" in warning
