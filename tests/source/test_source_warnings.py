"""Warnings that need more than one document, and the commands that show the warnings about manifests."""

from copy import replace

import pytest

from gitops_rollout.source.lint.manifests.tool_files import check_tool_files
from tests.cli.shell import run
from tests.reconcile.support.world import World, codes
from tests.source.manifests import encrypted, manifest
from tests.source.source_repo import policy, serving, warning_codes

TARGET = "{kind: ModelServing, name: chat}"
KTHENA = "workload.serving.volcano.sh/v1alpha1"
KEDA = manifest("keda.sh/v1alpha1", "ScaledObject", f"spec: {{scaleTargetRef: {TARGET}}}")


def kthena_autoscaler(spec):
    return manifest(KTHENA, "AutoscalingPolicy", f"spec: {spec}")


def test_an_autoscaler_over_a_published_count_is_named_until_the_policy_yields_the_count(repo):
    groups = {
        "keda": KEDA,
        "hpa": manifest("autoscaling/v2", "HorizontalPodAutoscaler", f"spec: {{scaleTargetRef: {TARGET}}}"),
        "one": kthena_autoscaler("{homogeneousTarget: {target: {targetRef: {name: chat}}}}"),
        "many": kthena_autoscaler(
            f"{{heterogeneousTarget: {{params: [{{target: {{targetRef: {TARGET}}}}}]}}}}"
        ),
    }
    others = {
        "roles": kthena_autoscaler(f"{{disaggregatedTarget: {{targetRef: {TARGET}}}}}"),
        "deployment": KEDA.replace("kind: ModelServing, ", ""),
        "elsewhere": KEDA.replace("namespace: serving", "namespace: other"),
    }
    files = {
        f"specs/{name}.yaml": text.replace("name: chat,", f"name: {name},")
        for name, text in (groups | others).items()
    }
    scaled = policy("scaled", "{replicasFrom: Cluster}")
    repo.write({**files, "specs/chat.yaml": serving("chat"), "specs/policy.yaml": scaled})
    expected = [(f"specs/{name}.yaml", "AUTOSCALER_CONFLICT") for name in sorted([*groups, "roles"])]
    assert warning_codes(repo.read()) == expected
    from_cache = repo.read(replace(repo.reader(), default_policy="scaled"))
    assert warning_codes(from_cache) == [("specs/roles.yaml", "AUTOSCALER_CONFLICT")]


class OneIgnoreFile:
    def __init__(self, content):
        self.content = content

    def read(self, _commit, path):
        return self.content.encode() if path == ".sourceignore" else None


@pytest.mark.parametrize(
    ("patterns", "matches"),
    [
        ("draft.yaml", True),
        ("old/", True),
        ("/specs/**/d*.yaml", True),
        ("/*\n!/clusters", True),
        ("/*\n!/specs", False),
        ("*.md\n# draft.yaml", False),
        ("/old", False),
        ("draft.yaml/", False),
        ("specs/*.yaml", False),
    ],
)
def test_a_sourceignore_is_named_if_it_matches_a_file_that_is_read(patterns, matches):
    warnings = check_tool_files(OneIgnoreFile(patterns), "", ["specs"], [], ["specs/old/draft.yaml"])
    assert [warning.file for warning in warnings] == [".sourceignore"] * matches


def test_validate_diff_and_a_pass_show_the_same_warnings(tmp_path):
    files = {
        "chat.yaml": serving("chat", image="engine:${TAG}"),
        "booster.yaml": manifest(KTHENA, "ModelBooster", "", "gitops-rollout.io/polcy: slow"),
        "job.yaml": manifest("batch/v1", "Job", "", "argocd.argoproj.io/hook: PreSync"),
        "scale.yaml": kthena_autoscaler(f"{{disaggregatedTarget: {{targetRef: {TARGET}}}}}"),
        "token.yaml": encrypted(),
        ".argocd-source-chat.yaml": "kustomize: {images: ['engine:7']}\n",
    }
    expected = {
        "PLACEHOLDER",
        "UNMANAGED_KIND",
        "ANNOTATION_IGNORED",
        "HOOK_IGNORED",
        "AUTOSCALER_CONFLICT",
        "SOPS_PUBLISHED",
        "OVERRIDE_IGNORED",
    }
    for folder, contents in (("old", {"chat.yaml": serving("chat")}), ("new", files)):
        (tmp_path / folder).mkdir()
        for name, text in contents.items():
            (tmp_path / folder / name).write_text(text, encoding="utf-8")
    world = World(tmp_path)
    world.commit({f"specs/{name}": text for name, text in files.items()})
    assert expected <= set(codes(world.poll()))
    validated = run("validate", tmp_path / "new", "-o", "json")
    assert (validated.code, {warning["code"] for warning in validated.json["warnings"]}) == (0, expected)
    compared = run("diff", tmp_path / "old", tmp_path / "new", "-o", "json")
    assert {code for code in expected if code in compared.out} == expected


def leader_worker_set(image, annotations="gitops-rollout.io/policy: slow"):
    spec = (
        f"spec: {{leaderWorkerTemplate: {{workerTemplate: {{spec: {{containers: [{{image: {image}}}]}}}}}}}}"
    )
    return manifest("leaderworkerset.x-k8s.io/v1", "LeaderWorkerSet", spec, annotations)


def write_folder(folder, **files):
    folder.mkdir()
    for name, text in files.items():
        (folder / f"{name}.yaml").write_text(text, encoding="utf-8")
    return folder


def test_an_edit_under_a_policy_that_is_ignored_fails_exit_code(tmp_path):
    old, new = (write_folder(tmp_path / image, set=leader_worker_set(image)) for image in ("old", "new"))
    compared = run("diff", old, new, "--exit-code")
    assert (compared.code, "RESTART" in compared.out, "NOT GATED" in compared.out) == (4, True, True)
    validated = run("validate", new)
    assert (validated.code, validated.out.startswith("NOT GATED")) == (0, True)


def test_an_edit_of_a_server_without_a_policy_fails_exit_code(tmp_path):
    old, new = (write_folder(tmp_path / image, set=leader_worker_set(image, "")) for image in ("old", "new"))
    assert run("diff", old, new, "--exit-code").code == 4


def test_a_folder_policy_over_only_unmanaged_kinds_is_named(tmp_path):
    for_folder = manifest(
        "gitops-rollout.io/v1alpha1", "RolloutPolicy", "spec: {soak: 5m}", "gitops-rollout.io/folder: 'true'"
    ).replace(" namespace: serving,", "")
    folder = write_folder(tmp_path / "specs", set=leader_worker_set("engine", ""), policy=for_folder)
    warnings = run("validate", folder, "-o", "json").json["warnings"]
    assert [warning["code"] for warning in warnings] == ["POLICY_UNUSED"]
