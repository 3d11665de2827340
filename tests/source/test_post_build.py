"""A build substitutes the Flux variables that Git states, and leaves the others to Flux."""

from pathlib import Path

import pytest

from gitops_rollout.api.semantics.flux_variables import Variables
from gitops_rollout.source.config_maps import find_config_map
from gitops_rollout.source.kustomize.runner import KustomizeRunner
from tests.programs import program
from tests.source.helm.charts import SERVING, objects, pod_template
from tests.source.helm.origins import document, kustomization

POST_BUILD = {
    "substitute": {"APP": "chat"},
    "substituteFrom": [
        {"kind": kind, "name": "cluster", "file": "/vars.yaml"} for kind in ("ConfigMap", "Secret")
    ],
}
WORKLOAD = (
    SERVING.replace("{{ .Release.Name }}", "'${APP}', namespace: serving")
    .replace("{{ .Values.tag }}", "${TAG}")
    .replace("replicas: 2", "replicas: ${COUNT:=2}")
)


def read(repo, manifests, post_build=POST_BUILD, tag="one", **files):
    variables = document(
        "v1", "ConfigMap", "cluster", data={"TAG": tag, "APP": "other", "TOKEN": "overridden"}
    )
    variables += document("v1", "Secret", "cluster", stringData={"TOKEN": "hidden"})
    build = kustomization("chat.yaml", post_build=post_build)
    repo.write(
        {"vars.yaml": variables, "specs/chat.yaml": manifests, "specs/kustomization.yaml": build} | files
    )
    return repo.read(repo.reader(builder=KustomizeRunner(Path(program("kustomize")))))


@pytest.mark.parametrize(
    ("written", "expected", "remaining"),
    [
        ("${A} $A $${A} $$", "a-b-c $A ${A} $", []),
        ("${NONE:=x} ${EMPTY:-y} ${A:=z} ${NONE:=${A}}", "x y a-b-c a-b-c", []),
        ("${A:=${B:=${C:=x}}} ${B:=${C:=${A}}}", "a-b-c a-b-c", []),
        ("${A:2} ${A:2:1} ${A/-/.} ${A//-/.} ${A^^}", "b-c b a.b-c a.b.c A-B-C", []),
        ("${SECRET:=x} $${A} ${PRICE}", "${SECRET:=x} $${A} $${5}", ["SECRET"]),
        ("${NONE} ${A%-*}", "${NONE} ${A%-*}", ["A", "NONE"]),
    ],
)
def test_expressions(written, expected, remaining):
    variables = Variables({"A": "a-b-c\n", "EMPTY": "", "SECRET": None, "PRICE": "${5}"})
    assert variables.substitute(written) == (expected, remaining)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("uses", "documents"),
    [("${TEXT}" * 20_000, 1), ("${TEXT}", 200), ("${TEXT//x/" + "y" * 50_000 + "}", 1)],
    ids=["uses", "documents", "replacement"],
)
def test_variables_of_a_build_share_one_limit(repo, uses, documents):
    manifests = (document("v1", "ConfigMap", f"m{number}", data={"a": uses}) for number in range(documents))
    (problem,) = read(repo, "".join(manifests), {"substitute": {"TEXT": "x" * 200_000}}).problems
    assert (problem.code, "too large" in problem.message) == ("LIMIT", True)


@pytest.mark.slow
def test_unclosed_variables_take_linear_time():
    assert Variables({}).substitute("${a" * 300_000) == ("${a" * 300_000, [])


def test_workload_follows_the_config_map_in_git(repo):
    for tag in ("one", "two"):
        source = read(repo, WORKLOAD, tag=tag)
        assert (source.problems, [key.name for key in source.specs]) == ((), ["chat"])
        assert pod_template(source)["spec"]["containers"][0]["image"] == f"engine:{tag}"


def test_default_is_not_taken_if_an_unseen_secret_may_define_the_variable(repo):
    unseen = POST_BUILD | {
        "substituteFrom": [*POST_BUILD["substituteFrom"], {"kind": "Secret", "name": "more"}]
    }
    (problem,) = read(repo, WORKLOAD, unseen).problems
    assert "only Flux knows the value of COUNT" in problem.message


@pytest.mark.slow
def test_value_that_a_later_entry_in_the_cluster_may_override_gets_a_warning(repo):
    in_git = POST_BUILD["substituteFrom"][0]
    in_cluster = {"kind": "ConfigMap", "name": "overrides"}
    manifest = document("v1", "ConfigMap", "engine", data={"a": "${TAG} $${TOKEN} ${APP}"})
    (warning,) = read(repo, manifest, POST_BUILD | {"substituteFrom": [in_git, in_cluster]}).warnings
    assert ": TAG is published" in warning.message
    assert "ConfigMap overrides" in warning.message
    assert read(repo, manifest, POST_BUILD | {"substituteFrom": [in_cluster, in_git]}).warnings == ()


def test_secret_values_are_left_to_flux(repo):
    source = read(
        repo,
        document("v1", "Secret", "hub", stringData={"token": "${TOKEN}"})
        + document("v1", "Secret", "mixed", stringData={"token": "${TOKEN}", "key": "plain"})
        + document("v1", "ConfigMap", "engine", data={"url": "${APP}:${TOKEN}"}),
    )
    found = objects(source)
    assert (found["hub"]["stringData"], found["engine"]["data"]) == (
        {"token": "${TOKEN}"},
        {"url": "chat:${TOKEN}"},
    )
    assert ("mixed" in found, len(source.warnings)) == (False, 1)
    assert find_config_map(source, "serving", "engine").status.name == "UNVERSIONED"


def test_route_with_a_secret_variable_is_not_copied(repo):
    route = document("gateway.networking.k8s.io/v1", "HTTPRoute", spec={"hostnames": ["${TOKEN}"]})
    policy = document(
        "gitops-rollout.io/v1alpha1", "RevisionRollout", spec={"workload": "ms/chat", "route": "chat"}
    )
    source = read(repo, WORKLOAD + route + policy)
    assert [problem.code for problem in source.policy(*source.specs).problems] == ["PLACEHOLDER"]


@pytest.mark.parametrize(
    ("post_build", "reason"),
    [
        ({"substitutes": {}}, "substitute"),
        ({"substituteFrom": [{"kind": "Secret", "name": "a", "file": "/none.yaml"}]}, "no file none.yaml"),
        ({"substituteFrom": [{"kind": "Secret", "name": "a", "file": "/vars.yaml"}]}, "has no Secret a"),
        ({"substitute": {"TAG": "a: b: c"}}, "not valid YAML"),
    ],
)
def test_bad_annotation_fails_the_build(repo, post_build, reason):
    (problem,) = read(repo, WORKLOAD, post_build).problems
    assert (problem.file, reason in problem.message) == ("specs/kustomization.yaml", True)
