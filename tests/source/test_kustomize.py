"""A folder with a kustomization is built with kustomize, never read file by file."""

from pathlib import Path

import pytest

from gitops_rollout.source.confined_process import run_confined
from gitops_rollout.source.kustomize import runner
from gitops_rollout.source.kustomize.runner import KustomizeRunner
from gitops_rollout.source.parsed_source import Source
from tests.source.source_repo import SourceRepo, codes, config, key, kustomize_runner, serving, warning_codes

pytestmark = pytest.mark.slow

BASE: dict[str, str | bytes | None] = {
    "base/kustomization.yaml": "resources: [chat.yaml]\nconfigMapGenerator: [{name: w, literals: [a=b]}]",
    "base/chat.yaml": serving("chat"),
}


def read_with_kustomize(repo: SourceRepo, *paths: str) -> Source:
    return repo.read(repo.reader(*paths, builder=kustomize_runner()))


def test_an_overlay_is_built_out_of_a_base_outside_the_configured_folders(repo: SourceRepo) -> None:
    repo.write(BASE | {"specs/prod/kustomization.yaml": "resources: [../../base]\nnamespace: prod\n"})
    source = read_with_kustomize(repo)
    assert (set(source.specs), source.problems) == ({key("chat", "prod")}, ())
    assert source.specs.file(key("chat", "prod")) == "base/chat.yaml"


def test_built_objects_carry_no_kustomize_annotations(repo: SourceRepo) -> None:
    repo.write(BASE | {"specs/prod/kustomization.yaml": "resources: [../../base]\n"})
    (other,) = read_with_kustomize(repo).passthrough.values()
    assert (other.file, other.document) == ("base/kustomization.yaml", 0)
    assert b"config.kubernetes.io" not in other.raw
    assert other.raw.startswith(b"apiVersion: v1\ndata:\n  a: b\nkind: ConfigMap\n")


def test_the_patches_of_an_overlay_are_applied(repo: SourceRepo) -> None:
    operation = "- {op: replace, path: /spec/replicas, value: 5}"
    patch = f"patches:\n- patch: |\n    {operation}\n  target: {{kind: ModelServing}}\n"
    repo.write(BASE | {"specs/kustomization.yaml": f"resources: [../base]\n{patch}"})
    assert read_with_kustomize(repo).specs[key("chat")].controls["replicas"] == 5


def test_a_patch_that_replaces_a_list_is_named_as_the_cause(repo: SourceRepo) -> None:
    patch = """\
apiVersion: workload.serving.volcano.sh/v1alpha1
kind: ModelServing
metadata: {name: chat, namespace: serving}
spec: {template: {roles: [{name: decode, replicas: 3}]}}
"""
    overlay = "resources: [../base]\npatches: [{path: roles.yaml}]\n"
    repo.write(BASE | {"specs/kustomization.yaml": overlay, "specs/roles.yaml": patch})
    messages = {problem.path: problem.message for problem in read_with_kustomize(repo).problems}
    assert "replaces whole lists of custom kinds" in messages["spec.template.roles[0].workerReplicas"]


def test_a_missing_field_is_not_blamed_on_a_patch_if_there_is_none(repo: SourceRepo) -> None:
    base = {"base/chat.yaml": serving("chat").replace("      workerReplicas: 0\n", "")}
    repo.write(BASE | base | {"specs/kustomization.yaml": "resources: [../base]\n"})
    (problem,) = read_with_kustomize(repo).problems
    assert problem.message == "write 0 for a role without workers"


def test_a_base_among_the_configured_folders_is_not_built_on_its_own(repo: SourceRepo) -> None:
    overlays = {
        f"specs/{name}/kustomization.yaml": f"resources: [../base]\nnamespace: {name}\n"
        for name in ("one", "two")
    }
    repo.write({f"specs/{path}": content for path, content in BASE.items()} | overlays)
    assert set(read_with_kustomize(repo).specs) == {key("chat", "one"), key("chat", "two")}


def test_a_component_is_not_built_on_its_own(repo: SourceRepo) -> None:
    component = "apiVersion: kustomize.config.k8s.io/v1alpha1\nkind: Component\nnameSuffix: -x\n"
    repo.write(
        {f"specs/{path}": content for path, content in BASE.items()}
        | {"specs/part/kustomization.yaml": component}
    )
    repo.write({"specs/top/kustomization.yaml": "resources: [../base]\ncomponents: [../part]\n"})
    source = read_with_kustomize(repo)
    assert (set(source.specs), source.problems) == ({key("chat-x")}, ())


@pytest.mark.parametrize("name", ["kustomization.yaml", "kustomization.yml", "Kustomization"])
def test_files_beside_and_below_a_kustomization_are_not_read_on_their_own(
    repo: SourceRepo, name: str
) -> None:
    repo.write(
        {f"specs/{name}": "resources: [a.yaml]", "specs/a.yaml": config("a"), "specs/values/b.yaml": "a: 1"}
    )
    source = read_with_kustomize(repo)
    assert (len(source.passthrough), source.problems, source.partly_unreadable) == (1, (), False)


def test_without_a_binary_the_folder_is_refused_as_a_whole(repo: SourceRepo) -> None:
    repo.write(BASE | {"specs/kustomization.yaml": "resources: [../base]", "plain/a.yaml": serving("a")})
    source = repo.read(repo.reader("specs", "plain"))
    assert (set(source.specs), source.partly_unreadable) == ({key("a")}, True)
    assert codes(source) == [("specs/kustomization.yaml", "KUSTOMIZE_MISSING")]


@pytest.mark.parametrize(
    ("kustomization", "code"),
    [
        ("resources: [https://example.com/base.yaml]", "KUSTOMIZE_REMOTE"),
        ("resources: ['http://127.0.0.1:1/a.yaml']", "KUSTOMIZE_REMOTE"),
        ("Re\u017fources: ['http://127.0.0.1:1/a.yaml']", "KUSTOMIZE_REMOTE"),
        ("resources: [github.com/example/base]", "KUSTOMIZE_REMOTE"),
        ("resources: ['git@example.com:team/base']", "KUSTOMIZE_REMOTE"),
        ("resources: ['ssh://example.com/team/base']", "KUSTOMIZE_REMOTE"),
        ("resources: [../../../etc]", "KUSTOMIZE_REMOTE"),
        ("resources: [/etc/passwd]", "KUSTOMIZE_REMOTE"),
        ("components: ['../base?ref=main']", "KUSTOMIZE_REMOTE"),
        ("patches: [{path: 'https://example.com/p.yaml'}]", "KUSTOMIZE_REMOTE"),
        ("configMapGenerator: [{name: a, files: ['k=http://127.0.0.1:1/a']}]", "KUSTOMIZE_REMOTE"),
        ("openapi: {path: 'http://127.0.0.1:1/a'}", "KUSTOMIZE_REMOTE"),
        ("helmCharts: [{name: a, repo: 'https://example.com'}]", "KUSTOMIZE_FORBIDDEN"),
        ("HelmCharts: [{name: a}]", "KUSTOMIZE_FORBIDDEN"),
        ("transformers: [a.yaml]", "KUSTOMIZE_FORBIDDEN"),
        ("generators: [a.yaml]", "KUSTOMIZE_FORBIDDEN"),
        ("resources: [a.yaml]\nresources: [b.yaml]", "DUPLICATE_KEY"),
        ("resources: [a.yaml]\n---\nresources: [b.yaml]", "KUSTOMIZE_FAILED"),
        ("- a", "KUSTOMIZE_FAILED"),
        ("configMapGenerator: [{name: a, files: [../plain/a.yaml]}]", "KUSTOMIZE_FAILED"),
        ("nonsense: true", "KUSTOMIZE_FAILED"),
    ],
)
def test_a_forbidden_or_invalid_kustomization_is_refused_alone(
    repo: SourceRepo, kustomization: str, code: str
) -> None:
    repo.write({"specs/x/kustomization.yaml": kustomization, "plain/a.yaml": serving("a")})
    source = read_with_kustomize(repo, "specs", "plain")
    assert (set(source.specs), source.partly_unreadable) == ({key("a")}, True)
    assert codes(source) == [("specs/x/kustomization.yaml", code)]


def test_a_build_error_is_deterministic_and_uses_repository_paths(repo: SourceRepo) -> None:
    repo.write({"specs/kustomization.yaml": "resources: [a.yaml]", "specs/a.yaml": "kind: Odd\n"})
    first, second = read_with_kustomize(repo).problems, read_with_kustomize(repo).problems
    assert first == second
    assert "a.yaml" in first[0].message
    assert "/tmp" not in first[0].message


def test_a_build_that_takes_too_long_is_given_up(repo: SourceRepo) -> None:
    repo.write(BASE | {"specs/kustomization.yaml": "resources: [../base]"})
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(runner, "run_confined", lambda _, *limits: run_confined(["/bin/sleep", "60"], *limits))
        source = repo.read(repo.reader(builder=kustomize_runner(timeout=0.001)))
    assert codes(source) == [("specs/kustomization.yaml", "KUSTOMIZE_FAILED")]
    assert set(read_with_kustomize(repo).specs) == {key("chat")}


def test_a_base_of_a_kustomization_that_cannot_be_read_is_not_built_on_its_own(repo: SourceRepo) -> None:
    repo.write({f"specs/{path}": content for path, content in BASE.items()})
    repo.write({"specs/top/kustomization.yaml": "resources: [../base]\nresources: [../base]\n"})
    source = read_with_kustomize(repo)
    assert (len(source.specs), source.partly_unreadable) == (0, True)
    assert {file for file, _ in codes(source)} == {
        "specs/base/kustomization.yaml",
        "specs/top/kustomization.yaml",
    }


def test_a_cycle_of_kustomizations_is_reported(repo: SourceRepo) -> None:
    repo.write(
        {"specs/a/kustomization.yaml": "resources: [../b]", "specs/b/kustomization.yaml": "resources: [../a]"}
    )
    source = read_with_kustomize(repo)
    assert [code for _, code in codes(source)] == ["KUSTOMIZE_FAILED", "KUSTOMIZE_FAILED"]


def test_a_kustomization_that_is_a_link_is_refused_as_a_whole(repo: SourceRepo) -> None:
    repo.write({"specs/x/a.yaml": serving("a"), "base/kustomization.yaml": "resources: [a.yaml]"})
    repo.link("specs/x/kustomization.yaml", "../../base/kustomization.yaml")
    source = read_with_kustomize(repo)
    assert (len(source.specs), codes(source)) == (0, [("specs/x/kustomization.yaml", "OUT_OF_BOUNDS")])


def test_links_are_not_followed_by_a_build(repo: SourceRepo) -> None:
    repo.write({"specs/kustomization.yaml": "configMapGenerator: [{name: a, files: [x.txt]}]"})
    repo.link("specs/x.txt", "/etc/hostname")
    source = read_with_kustomize(repo)
    assert (len(source.passthrough), codes(source)) == (0, [("specs/kustomization.yaml", "KUSTOMIZE_FAILED")])


def test_an_object_that_two_builds_produce_is_refused_naming_both(repo: SourceRepo) -> None:
    overlays = {f"specs/{name}/kustomization.yaml": "resources: [../../base]" for name in ("one", "two")}
    repo.write(BASE | overlays)
    source = read_with_kustomize(repo)
    assert set(source.refused) == {key("chat")}
    assert all(place in source.problems[0].message for place in ("specs/one", "specs/two"))
    assert [held.kind for held in source.refused_objects] == ["ConfigMap"]


def test_a_build_changes_when_anything_it_reads_does(repo: SourceRepo) -> None:
    repo.write(BASE | {"specs/kustomization.yaml": "resources: [../base]"})
    read_with_kustomize(repo)
    repo.write({"base/chat.yaml": serving("chat", image="engine:2")})
    assert "engine:2" in str(read_with_kustomize(repo).specs[key("chat")].text)


def test_a_secret_out_of_a_generator_is_still_a_secret(repo: SourceRepo) -> None:
    repo.write({"specs/kustomization.yaml": "secretGenerator: [{name: a, literals: [a=b]}]"})
    source = read_with_kustomize(repo)
    assert (len(source.passthrough), [code for _, code in warning_codes(source)]) == (
        0,
        ["SECRET_NOT_PUBLISHED"],
    )


@pytest.mark.parametrize(
    "program", ["#!/bin/sh\nexec /bin/sleep 60\n", "#!/bin/sh\nwhile :; do echo a: b; done\n", "", "\x7fELF"]
)
def test_a_binary_that_misbehaves_refuses_the_folder_and_nothing_else(
    repo: SourceRepo, tmp_path: Path, program: str
) -> None:
    binary = tmp_path / "kustomize"
    binary.write_text(program)
    binary.chmod(0o755)
    repo.write(
        {
            "specs/x/kustomization.yaml": "resources: [a.yaml]",
            "specs/x/a.yaml": config("a"),
            "plain/a.yaml": serving("a"),
        }
    )
    source = repo.read(
        repo.reader("specs", "plain", builder=KustomizeRunner(binary, timeout=2.0, max_output_bytes=10_000))
    )
    assert set(source.specs) == {key("a")}
    assert [file for file, _ in codes(source)] == ["specs/x/kustomization.yaml"]


def test_a_binary_that_is_gone_refuses_the_folder(repo: SourceRepo, tmp_path: Path) -> None:
    repo.write(BASE | {"specs/kustomization.yaml": "resources: [../base]"})
    source = repo.read(repo.reader(builder=KustomizeRunner(tmp_path / "kustomize")))
    assert codes(source) == [("specs/kustomization.yaml", "KUSTOMIZE_FAILED")]
