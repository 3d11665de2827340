"""Choosing a workload's policy: its RevisionRollout, its annotation, its folder, or the pipeline default."""

from gitops_rollout.api.policy.policy import BUILT_IN_POLICY, Deletion
from tests.source.source_repo import SourceRepo, codes, key, policy, serving, warning_codes

OWN = """\
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {name: chat}
spec: {workload: ms/chat, policyRef: standard, soak: 5m}
"""
NAMED = "  annotations: {gitops-rollout.io/policy: standard}\n"
FOLDER = '{gitops-rollout.io/folder: "true"}'


def soak(repo: SourceRepo, name: str = "chat", default: str | None = None) -> int:
    return repo.read().policy(key(name), default).policy.soak


def test_without_any_policy_there_is_one_gate_for_everything(repo: SourceRepo) -> None:
    repo.write({"specs/a.yaml": serving("chat")})
    assert repo.read().policy(key("chat")).policy == BUILT_IN_POLICY


def test_a_spec_names_its_policy(repo: SourceRepo) -> None:
    repo.write(
        {"specs/p.yaml": policy("standard", "{soak: 1m}"), "specs/a.yaml": serving("chat", extra=NAMED)}
    )
    assert soak(repo) == 60


def test_a_revision_rollout_overrides_the_policy_it_refers_to(repo: SourceRepo) -> None:
    repo.write({"specs/p.yaml": policy("standard", "{soak: 1m, deletion: Keep}"), "specs/own.yaml": OWN})
    repo.write({"specs/a.yaml": serving("chat")})
    decided = repo.read().policy(key("chat")).policy
    assert (decided.soak, decided.deletion) == (300, Deletion.KEEP)


def test_the_policy_of_the_nearest_folder_holds(repo: SourceRepo) -> None:
    repo.write(
        {
            "specs/p.yaml": policy("all", "{soak: 1m}", FOLDER),
            "specs/team/p.yaml": policy("team", "{soak: 2m}", FOLDER),
        }
    )
    repo.write(
        {
            "specs/a.yaml": serving("a"),
            "specs/team/x/b.yaml": serving("b"),
            "specs/teams/c.yaml": serving("c"),
        }
    )
    assert [soak(repo, name) for name in "abc"] == [60, 120, 60]


def test_the_pipelines_default_comes_last(repo: SourceRepo) -> None:
    repo.write({"specs/p.yaml": policy("standard", "{soak: 1m}"), "specs/a.yaml": serving("chat")})
    assert (soak(repo), soak(repo, default="standard")) == (0, 60)


def test_an_unknown_policy_name_affects_only_its_spec(repo: SourceRepo) -> None:
    repo.write({"specs/a.yaml": serving("chat", extra=NAMED), "specs/b.yaml": serving("other")})
    source = repo.read()
    assert [problem.code for problem in source.policy(key("chat")).problems] == ["POLICY_UNKNOWN"]
    assert source.policy(key("other")).problems == ()


def test_a_refused_policy_is_not_replaced_by_another_one(repo: SourceRepo) -> None:
    repo.write({"specs/p.yaml": policy("standard", "{soak: soon}", FOLDER), "specs/a.yaml": serving("chat")})
    source = repo.read()
    assert codes(source) == [("specs/p.yaml", "POLICY_INVALID")]
    assert [problem.code for problem in source.policy(key("chat")).problems] == ["POLICY_UNKNOWN"]


def test_a_policy_in_two_files_is_refused_in_both(repo: SourceRepo) -> None:
    repo.write(
        {"specs/p.yaml": policy("standard", "{soak: 1m}"), "specs/q.yaml": policy("standard", "{soak: 1m}")}
    )
    repo.write({"specs/a.yaml": serving("chat", extra=NAMED)})
    source = repo.read()
    assert codes(source) == [("specs/p.yaml", "DUPLICATE"), ("specs/q.yaml", "DUPLICATE")]
    assert source.policy(key("chat")).problems


def test_a_folder_has_one_policy(repo: SourceRepo) -> None:
    repo.write({"specs/p.yaml": policy("one", "{}", FOLDER), "specs/q.yaml": policy("two", "{}", FOLDER)})
    repo.write({"specs/a.yaml": serving("chat")})
    source = repo.read()
    assert [code for _, code in codes(source)] == ["POLICY_INVALID", "POLICY_INVALID"]
    assert source.policy(key("chat")).problems


def test_two_rollouts_of_one_workload_are_refused(repo: SourceRepo) -> None:
    repo.write(
        {"specs/a.yaml": f"{serving('chat')}---\n{OWN}---\n{OWN.replace('name: chat}', 'name: again}')}"}
    )
    source = repo.read()
    assert [code for _, code in codes(source)] == ["DUPLICATE", "DUPLICATE"]
    assert source.policy(key("chat")).problems


def test_a_revision_rollout_without_a_workload_gets_a_warning(repo: SourceRepo) -> None:
    repo.write({"specs/own.yaml": OWN.replace("ms/chat", "ms/chad"), "specs/a.yaml": serving("chat")})
    assert warning_codes(repo.read()) == [("specs/own.yaml", "POLICY_UNUSED")]


def test_policies_are_not_published(repo: SourceRepo) -> None:
    repo.write(
        {"specs/p.yaml": policy("standard", "{}"), "specs/own.yaml": OWN, "specs/a.yaml": serving("chat")}
    )
    assert len(repo.read().passthrough) == 0


def test_marks_hold_only_gitops_rollout_annotations(repo: SourceRepo) -> None:
    extra = "  annotations: {gitops-rollout.io/moved-from: old/chat, team: a}\n"
    repo.write({"specs/a.yaml": serving("chat", extra=extra)})
    assert repo.read().annotations == {key("chat"): {"gitops-rollout.io/moved-from": "old/chat"}}


def test_a_revision_rollout_is_not_called_unused_while_its_workload_is_unreadable(repo: SourceRepo) -> None:
    for broken in ("a: [", serving("Chat")):
        repo.write({"specs/own.yaml": OWN, "specs/a.yaml": broken})
        source = repo.read()
        assert (source.partly_unreadable, warning_codes(source)) == (True, [])
