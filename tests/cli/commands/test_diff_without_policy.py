"""`diff` compares model servers without a policy as Flux, Argo CD or kubectl would apply them."""

import subprocess
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from shutil import which
from threading import Thread

import pytest
import yaml

from tests.cli.shell import run
from tests.cli.support.local_files import settings, write
from tests.cli.support.own_repositories import (
    CHART,
    FLUX,
    REMOTE,
    URL,
    application,
    changes,
    config_map,
    document,
    flux,
    helm_release,
    source,
)
from tests.cli.support.plain_servers import server, website
from tests.reconcile.support.specs import serving

slow = pytest.mark.slow
IMAGE = "vllm/vllm-openai"


OVERLAYS = {
    "base/chat.yaml": server(),
    "base/kustomization.yaml": "resources: [chat.yaml]",
    "staging/kustomization.yaml": "{resources: [../base], replicas: [{name: chat, count: 1}]}",
    "prod/kustomization.yaml": "resources: [../base]",
    "mkdocs.yml": "site_name: fleet",
}
RESTART = [("chat", "RESTART", 4, 8)]


@pytest.mark.parametrize(
    ("after", "expected", "code"),
    [
        ({"llm/chat.yaml": server("v2")}, RESTART, 4),
        ({"llm/chat.yaml": server(replicas=5)}, [("chat", "SCALE_ONLY", 1, 2)], 0),
        ({"llm/chat.yaml": server(image="registry.example.com/own")}, RESTART, 4),
        ({"llm/chat.yaml": None, "models/all.yaml": server()}, [], 0),
        ({"llm/chat.yaml": server(name="code")}, [("code", "NEW", 4, 8), ("chat", "DELETED", 4, 8)], 4),
        ({"examples/chat.yaml": server("v2"), "compose.yaml": "services: {}"}, [], 0),
        ({"llm/web.yaml": website(replicas=9)}, [], 0),
    ],
    ids=["image", "replicas", "one side", "moved", "renamed", "example", "website"],
)
def test_plain_manifests(edit, after, expected, code):
    result = edit({"llm/chat.yaml": server(), "llm/web.yaml": website()}, after)
    assert (changes(result), result.code, result.json["notCompared"]) == (expected, code, [])


@pytest.mark.parametrize(
    ("replicas", "expected"),
    [(1, [("RESTART", 1, 2), ("SCALE_ONLY", -3, -6)]), (6, [("RESTART", 4, 8), ("SCALE_ONLY", 2, 4)])],
)
def test_a_new_image_and_count_lists_restarted_and_scaled_pods_apart(edit, replicas, expected):
    (workload,) = edit({"chat.yaml": server()}, {"chat.yaml": server("v2", replicas)}).json["workloads"]
    assert [(part["verdict"], part["pods"], part["gpus"]) for part in workload["components"]] == expected


@pytest.mark.parametrize(
    ("spec", "sentence"),
    [
        ("", "Rolling update: up to 1 extra pod with 2 GPUs, and up to 1 of 4 unavailable."),
        ("strategy: {type: Recreate}", "Recreate: all pods stop first, so requests fail"),
        ("strategy: {rollingUpdate: {maxSurge: 50%, maxUnavailable: 0}}", "4 GPUs, and up to 0 of 4"),
    ],
)
def test_the_deployments_own_update_is_described(edit, spec, sentence):
    edit({"chat.yaml": server(spec=spec)}, {"chat.yaml": server("v2", spec=spec)})
    result = run("diff")
    assert sentence in " ".join(result.out.split())
    assert not {"gate", "GATED", "canary", "RevisionRollout"} & {*(result.out + result.err).split()}


def test_markdown_says_what_clients_notice_and_keeps_it_text(edit):
    before, after = (
        server(args=f'[--model, org/a, --served-model-name, "{name}"]') for name in ("@all", "new")
    )
    edit({"@all/chat.yaml": before}, {"@all/chat.yaml": after})
    lines = run("diff", "-o", "markdown").out.splitlines()
    assert lines[2] == "### deploy/chat -n ai (`@all`): RESTART"
    assert "- server: RESTART, 4 pods, 8 GPUs" in lines
    assert any("requests for the model @\u2060all will fail" in line for line in lines)


@pytest.mark.parametrize("is_reloaded", [False, True])
def test_a_mounted_config_map_restarts_pods_only_with_reloader(edit, is_reloaded):
    chat = server(pod="volumes: [{name: settings, configMap: {name: settings}}]")
    if is_reloaded:
        chat = chat.replace(
            "namespace: ai", 'namespace: ai, annotations: {reloader.stakater.com/auto: "true"}'
        )
    result = edit(
        {"llm/chat.yaml": chat, "config/a.yaml": config_map(a="1")}, {"config/a.yaml": config_map(a="2")}
    )
    assert (changes(result), result.code) == ((RESTART, 4) if is_reloaded else ([], 0))
    assert ("restarts no pod" in result.out) is not is_reloaded


def test_a_broken_manifest_is_refused_and_not_deleted(edit):
    result = edit({"llm/chat.yaml": server()}, {"llm/chat.yaml": server() + "  - ["})
    assert (changes(result), result.code, result.json["notCompared"]) == ([], 3, ["llm"])


def test_two_files_are_compared_as_workloads(tmp_path):
    write(tmp_path, {"a.yaml": server(), "b.yaml": server("v2")})
    result = run("diff", tmp_path / "a.yaml", tmp_path / "b.yaml", "-o", "json")
    assert (changes(result), result.json["objects"]) == (RESTART, [])


@slow
def test_each_overlay_has_its_own_result(edit):
    result = edit(OVERLAYS, {"base/chat.yaml": server("v2")})
    assert changes(result) == [("chat", "RESTART", 4, 8), ("chat", "RESTART", 1, 2)]
    assert [workload["deployedBy"] for workload in result.json["workloads"]] == ["prod", "staging"]
    assert (result.code, result.json["errors"]) == (4, [])
    assert changes(run("diff", "--path", "prod", "-o", "json")) == RESTART
    assert len(run("diff", "-o", "jsonpatch").json) == 2


@slow
def test_a_server_that_changes_its_environment_has_not_moved(edit):
    result = edit({"staging/chat.yaml": server()}, {"staging/chat.yaml": None, "prod/chat.yaml": server()})
    assert changes(result) == [("chat", "NEW", 4, 8), ("chat", "DELETED", 4, 8)]


@slow
@pytest.mark.parametrize(
    "helm",
    [
        {"valuesObject": {"tag": "v2", "login": "hunter2"}},
        {"values": "{tag: v2, login: hunter2}"},
        {"parameters": [{"name": "tag", "value": "v2"}, {"name": "login", "value": "hunter2"}]},
        {"valueFiles": ["/envs/new.yaml"]},
    ],
    ids=lambda helm: next(iter(helm)),
)
def test_an_applications_values_are_rendered_and_no_secret_is_shown(edit, helm):
    before = {**CHART, "argocd/chat.yaml": application(path="chart"), "envs/new.yaml": "tag: v2"}
    result = edit(before, {"argocd/chat.yaml": application(path="chart", helm=helm)})
    assert (changes(result), result.code, result.json["notCompared"]) == (RESTART, 4, [])
    for form in ("json", "text", "markdown", "jsonpatch"):
        printed = run("diff", "-o", form)
        assert "hunter2" not in printed.out + printed.err


def application_set(generator):
    template = yaml.safe_load(application(name="chat-{{env}}", path="chart", helm={"values": "tag: {{tag}}"}))
    spec = {"generators": [generator], "template": template}
    return document("argoproj.io/v1alpha1", "ApplicationSet", "chat", "argocd", spec=spec)


def tags(**by_environment):
    return {"list": {"elements": [{"env": env, "tag": tag} for env, tag in by_environment.items()]}}


PATCH = {"target": {"kind": "Deployment"}, "patch": "- {op: replace, path: /spec/replicas, value: 6}"}
VALUES_FROM = [{"kind": "ConfigMap", "name": "settings"}]
TWO_SOURCES = application({"ref": "values"}, path="chart", helm={"valueFiles": ["$values/envs/a.yaml"]})
FOLLOWED = {
    "second source": (
        {**CHART, "argocd/chat.yaml": TWO_SOURCES, "envs/a.yaml": "tag: v1"},
        {"envs/a.yaml": "tag: v2"},
        RESTART,
    ),
    "ApplicationSet": (
        {**CHART, "argocd/set.yaml": application_set(tags(dev="v1", prod="v1"))},
        {"argocd/set.yaml": application_set(tags(dev="v2", prod="v1"))},
        RESTART,
    ),
    "removed Application": (
        {"llm/chat.yaml": server(), "argocd/chat.yaml": application(path="llm")},
        {"argocd/chat.yaml": None},
        [("chat", "DELETED", 4, 8)],
    ),
    "chart version in a pod label": (
        {**CHART, "argocd/chat.yaml": application(path="chart")},
        {"chart/Chart.yaml": "{apiVersion: v2, name: llm, version: 1.0.1}"},
        RESTART,
    ),
    "chart without a sync object": (
        {**CHART, "chart/values-prod.yaml": "tag: v1"},
        {"chart/values-prod.yaml": "tag: v2"},
        RESTART,
    ),
    "chart at the root": (
        {path.removeprefix("chart/"): content for path, content in CHART.items()},
        {"values.yaml": "{tag: v2, login: none}"},
        RESTART,
    ),
    "ModelServing in two overlays": (
        {**OVERLAYS, "base/chat.yaml": serving(), "staging/kustomization.yaml": "resources: [../base]"},
        {"base/chat.yaml": serving(image="engine:2")},
        [("chat", "RESTART", 4, 0)] * 2,
    ),
    "Flux images": (
        {**FLUX, "llm/chat.yaml": server()},
        {"cluster/apps.yaml": flux(images=[{"name": "vllm/vllm-openai", "newTag": "v2"}])},
        RESTART,
    ),
    "Flux patches": (
        {**FLUX, "llm/chat.yaml": server()},
        {"cluster/apps.yaml": flux(patches=[PATCH])},
        [("chat", "SCALE_ONLY", 2, 4)],
    ),
    "overridden image": (
        {
            "cluster/apps.yaml": flux(images=[{"name": "vllm/vllm-openai", "newTag": "v5"}]),
            "llm/a.yaml": server(),
        },
        {"llm/a.yaml": server("v2")},
        [],
    ),
    "Flux variables": (
        {
            "cluster/apps.yaml": flux(postBuild={"substituteFrom": VALUES_FROM}),
            "cluster/settings.yaml": config_map(TAG="v1"),
            "llm/chat.yaml": server("${TAG}", "${REPLICAS:=4}"),
            "llm/kustomization.yaml": "resources: [chat.yaml]",
        },
        {"cluster/settings.yaml": config_map(TAG="v2")},
        RESTART,
    ),
    "HelmRelease values": (
        {**CHART, **FLUX, "llm/chat.yaml": helm_release()},
        {"llm/chat.yaml": helm_release(values={"tag": "v2"})},
        RESTART,
    ),
    "HelmRelease valuesFrom": (
        {
            **CHART,
            **FLUX,
            "llm/chat.yaml": helm_release(valuesFrom=VALUES_FROM),
            "llm/values.yaml": config_map(**{"values.yaml": "tag: v1"}),
        },
        {"llm/values.yaml": config_map(**{"values.yaml": "tag: v2"})},
        RESTART,
    ),
    "chart of a HelmRelease": (
        {**CHART, **FLUX, "llm/chat.yaml": helm_release()},
        {"chart/values.yaml": "{tag: v2, login: none}"},
        RESTART,
    ),
    "beside an unchanged remote chart": (
        {"llm/chat.yaml": server(), "argocd/a.yaml": application(**REMOTE, targetRevision="1.0.0")},
        {"llm/chat.yaml": server(replicas=3)},
        [("chat", "SCALE_ONLY", -1, -2)],
    ),
}


@slow
@pytest.mark.parametrize("case", FOLLOWED)
def test_sync_objects_and_charts_are_followed(edit, case):
    before, after, expected = FOLLOWED[case]
    result = edit(before, after)
    assert (changes(result), result.json["notCompared"], result.json["errors"]) == (expected, [], [])


REPOSITORY = {"cluster/source.yaml": source("HelmRepository", url=REMOTE["repoURL"])}
INFLATED = "helmCharts: [{name: vllm, repo: 'https://charts.example.com', version: %s}]"
UNKNOWN = {
    "remote Application": (
        {"argocd/chat.yaml": application(**REMOTE, targetRevision="1.0.0")},
        {"argocd/chat.yaml": application(**REMOTE, targetRevision="1.1.0")},
    ),
    "remote HelmRelease": (
        {**FLUX, **REPOSITORY, "llm/chat.yaml": helm_release("1.0.0")},
        {"llm/chat.yaml": helm_release("1.0.0", values={"login": "hunter2"})},
    ),
    "chart repository": (
        {**FLUX, **REPOSITORY, "llm/chat.yaml": helm_release("1.0.0")},
        {"cluster/source.yaml": source("HelmRepository", url="https://other.example.com")},
    ),
    "Git tag": (
        {"llm/chat.yaml": server(), "argocd/chat.yaml": application(path="llm", targetRevision="v1")},
        {"argocd/chat.yaml": application(path="llm", targetRevision="v2")},
    ),
    "other repository": (
        {"argocd/chat.yaml": application(path="elsewhere", targetRevision="v1")},
        {"argocd/chat.yaml": application(path="elsewhere", targetRevision="v2")},
    ),
    "cluster generator": (
        {**CHART, "argocd/set.yaml": application_set({"clusters": {"values": {"tag": "v1"}}})},
        {"argocd/set.yaml": application_set({"clusters": {"values": {"tag": "v2"}}})},
    ),
    "helmCharts": (
        {"llm/kustomization.yaml": INFLATED % "1.0.0"},
        {"llm/kustomization.yaml": INFLATED % "2.0.0"},
    ),
    "template": (
        {"llm/chat.yaml.j2": server(), "llm/code.yaml": server(name="code")},
        {"llm/chat.yaml.j2": server("v2")},
    ),
}


@pytest.mark.parametrize(
    "case", [pytest.param(case, marks=[slow] if index else []) for index, case in enumerate(UNKNOWN)]
)
def test_a_change_that_cannot_be_rendered_is_not_known(edit, case):
    result = edit(*UNKNOWN[case])
    assert (changes(result), result.code, len(result.json["notCompared"])) == ([], 4, 1)
    for form in ("text", "markdown"):
        printed = " ".join(run("diff", "-o", form).out.split())
        assert "is not known" in printed
        assert "hunter2" not in printed


@slow
@pytest.mark.parametrize("code", ["KUSTOMIZE_MISSING", "HELM_MISSING"])
def test_a_missing_program_makes_the_result_unknown(edit, tmp_path, monkeypatch, code):
    before, after, _ = FOLLOWED["second source" if code == "HELM_MISSING" else "Flux images"]
    (tmp_path / "git").symlink_to(which("git"))
    monkeypatch.setenv("PATH", str(tmp_path))
    result = edit(before, after)
    assert (result.code, {warning["code"] for warning in result.json["warnings"]}) == (4, {code})


@slow
def test_a_remote_chart_is_fetched_only_on_request(edit, tmp_path):
    requests = []

    class Handler(SimpleHTTPRequestHandler):
        def log_message(self, *_):
            requests.append(self.path)

    write(tmp_path, CHART)
    for command in (["package", "chart"], ["package", "chart", "--version=1.1.0"], ["repo", "index", "."]):
        subprocess.run(["helm", *command], cwd=tmp_path, check=True, capture_output=True)
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(Handler, directory=tmp_path)) as charts:
        Thread(target=charts.serve_forever, daemon=True).start()
        remote = {"repoURL": f"http://127.0.0.1:{charts.server_port}", "chart": "llm"}
        result = edit(*({"a.yaml": application(**remote, targetRevision=v)} for v in ("1.0.0", "1.1.0")))
        assert (result.json["notCompared"], requests) == (["a.yaml"], [])
        result = run("diff", "--fetch-charts", "-o", "json")
        charts.shutdown()
    assert (changes(result), result.json["notCompared"]) == (RESTART, []), result.out


@slow
@pytest.mark.parametrize(
    "more", [{}, {"gitops-rollout.yaml": settings("name: prod")}], ids=["alone", "settings"]
)
def test_servers_with_and_without_a_policy_are_listed_once(edit, more):
    policy = {"workload": "Deployment/code", "strategy": "Parallel", "renames": "Accepted"}

    def files(tag):
        return {
            "specs/code.yaml": server(tag, 2, "code"),
            "specs/embed.yaml": server(tag, 1, "embed"),
            "argocd/chat.yaml": application(path="chart", helm={"valuesObject": {"tag": tag}}),
        }

    rollout = document("gitops-rollout.io/v1alpha1", "RevisionRollout", "code", spec=policy)
    own = {"specs/policy.yaml": rollout, "specs/big.yaml": serving("big")}
    specs = application(name="specs", path="specs")
    result = edit({**CHART, **more, **own, "argocd/specs.yaml": specs, **files("v1")}, files("v2"))
    assert sorted(changes(result)) == [*RESTART, ("code", "RESTART", 2, 4), ("embed", "RESTART", 1, 2)]
    assert {each["name"] for each in result.json["workloads"] if "deployedBy" in each} == {"chat", "embed"}


@slow
@pytest.mark.parametrize("options", [(), ("--pipeline", "prod")], ids=len)
def test_settings_cannot_make_diff_run_a_program_of_the_repository(edit, options):
    edit({"specs/chat.yaml": server(), "specs/kustomization.yaml": "resources: [chat.yaml]"}, {})
    files = {
        "gitops-rollout.yaml": "kustomize: ./tool\n" + settings("name: prod"),
        "tool": "#!/bin/sh\nexit 9",
    }
    write(Path.cwd(), {**files, "specs/chat.yaml": server("v2")})
    Path("tool").chmod(0o755)
    result = run("diff", "-o", "json", *options)
    assert (changes(result), "runs only with --config" in result.err) == (RESTART, True)


@slow
def test_files_with_the_same_server_are_environments(edit):
    result = edit({"prod.yaml": server(), "staging.yaml": server(replicas=1)}, {"prod.yaml": server("v2")})
    assert (changes(result), result.json["workloads"][0]["deployedBy"]) == (RESTART, "prod.yaml")


@slow
@pytest.mark.parametrize(("user", "expected"), [("dev", RESTART), ("clusters/prod", []), ("all", [])])
def test_an_environment_that_is_the_base_of_another_is_compared_too(edit, user, expected):
    pinned = {
        "resources": ["../" * (user.count("/") + 1) + "prod"],
        "images": [{"name": IMAGE, "newTag": "v0"}],
    }
    before = {
        "prod/chat.yaml": server(image=IMAGE),
        "prod/kustomization.yaml": "resources: [chat.yaml]",
        f"{user}/kustomization.yaml": yaml.safe_dump(pinned),
    }
    assert changes(edit(before, {"prod/chat.yaml": server("v2", image=IMAGE)})) == expected


@slow
def test_a_local_dependency_is_compared_only_within_its_chart(edit):
    dependencies = "[{name: llm, version: 1.0.0, repository: 'file://../chart'}]"
    umbrella = {
        "all/Chart.yaml": f"{{apiVersion: v2, name: all, version: 1.0.0, dependencies: {dependencies}}}"
    }
    assert changes(edit(CHART | umbrella, {"chart/values.yaml": "{tag: v2, login: none}"})) == RESTART


def by_cluster(source):
    template = {"metadata": {"name": "{{name}}"}, "spec": {"source": {"repoURL": URL, **source}}}
    spec = {"generators": [{"clusters": {}}], "template": template}
    return document("argoproj.io/v1alpha1", "ApplicationSet", "chat", "argocd", spec=spec)


@slow
@pytest.mark.parametrize(
    "reader",
    [
        {"envs/helmfile.yaml": "releases: [{name: chat, chart: ../chart, values: [eu.yaml]}]"},
        {"k/kustomization.yaml": "helmCharts: [{name: llm, valuesFile: ../envs/eu.yaml}]"},
        {"set.yaml": by_cluster({"path": "chart", "helm": {"valueFiles": ["../envs/{{name}}.yaml"]}})},
        {"app.yaml": application(path="envs", plugin={"name": "own"})},
    ],
    ids=["helmfile", "helmCharts", "cluster generator", "plugin"],
)
def test_a_file_that_an_unbuilt_tool_may_read_is_not_known(edit, reader):
    before = CHART | reader | {"envs/eu.yaml": "tag: v1", "mkdocs.yml": "site_name: a"}
    result = edit(before, {"envs/eu.yaml": "tag: v2", "mkdocs.yml": "site_name: b"})
    assert (result.code, result.json["notCompared"]) == (4, ["envs/eu.yaml"])


@slow
def test_a_malformed_literal_of_a_secret_is_not_quoted(edit):
    kustomization = (
        "{resources: [chat.yaml], secretGenerator: [{name: s, literals: ['U=hunter1', 'T=hunter2']}]}"
    )
    before = {"chat.yaml": server(), "kustomization.yaml": kustomization}
    result = edit(before, {"kustomization.yaml": kustomization.replace("T=", "T:")})
    assert (result.code, "hunter" in result.out + result.err) == (3, False)


@slow
@pytest.mark.parametrize(("folder", "code"), [("production", 0), ("prod-eu", 4), ("staging", 4)])
def test_another_spelling_of_an_environment_is_no_deletion(edit, folder, code):
    assert (
        edit({"prod/chat.yaml": server()}, {"prod/chat.yaml": None, f"{folder}/chat.yaml": server()}).code
        == code
    )


@slow
def test_a_changed_server_that_is_taken_for_an_example_is_named(edit):
    result = edit({"llm/chat.yaml": server(), "demo/chat.yaml": server()}, {"demo/chat.yaml": server("v2")})
    assert [(each["file"], each["code"]) for each in result.json["warnings"]] == [
        ("demo/chat.yaml", "FILE_SKIPPED")
    ]
    assert changes(run("diff", "--path", "demo", "-o", "json")) == RESTART
