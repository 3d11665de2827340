"""Charts from a Helm repository and from a real OCI registry, from the user's files to the output branch."""

import json
import shutil
import socket
from contextlib import closing

import pytest
import yaml

from gitops_rollout.api.settings.chart_repositories import ChartRepository
from gitops_rollout.source.helm.release import NotRendered, RemoteChart
from gitops_rollout.source.helm.remote_charts import ChartAccess
from tests import gitrepo
from tests.cli.shell import create_team
from tests.programs import program
from tests.servers.chart_repositories import PASSWORD, HelmRepository, Registry, serve
from tests.source.helm.charts import (
    LABELLED_SERVING,
    LABELS,
    SETTINGS,
    chart,
    labelled_chart,
    release,
)
from tests.source.helm.origins import application, document, opt_in, remote_release

CHART = labelled_chart(serving=LABELLED_SERVING, settings=SETTINGS)
CHART["charts/llm/templates/_helpers.tpl"] = LABELS.replace(
    ".Chart.Version", '.Chart.Version | replace "+" "_"'
)
CHAT = ("ms/chat", "-n", "serving")
RECORD = "rollouts/.charts"
both_kinds = pytest.mark.parametrize(
    "server", [HelmRepository, pytest.param(Registry, marks=pytest.mark.slow)], indirect=True
)


@pytest.fixture
def server(request, tmp_path):
    with serve(getattr(request, "param", HelmRepository), tmp_path) as running:
        running.publish(CHART)
        yield running


@pytest.fixture
def team(server, tmp_path):
    created = create_team(tmp_path)
    configure(created, server.settings)
    created.commit({"chat.yaml": remote_release(server.url), "opt-in.yaml": opt_in()})
    return created


def configure(team, *repositories, more=""):
    team.configure(f"chartRepositories: {json.dumps(repositories)}")
    team.settings.write_text(team.settings.read_text() + more)


def read_origins(team):
    paths = (path for path in gitrepo.paths(team.output) if "helmrelease" in path or "application" in path)
    return [yaml.safe_load(gitrepo.read(team.output, "main", path)) for path in paths]


def assert_held(team, reason):
    before = gitrepo.paths(team.output), team.published()
    result = team("once")
    assert (result.code, reason in " ".join(result.err.split())) == (3, True), result.err
    assert (gitrepo.paths(team.output), team.published()) == before


@both_kinds
def test_chart_bump_opens_no_gate_image_bump_rolls_out_and_rollback_needs_no_registry(team, server):
    team.settle()
    assert read_origins(team) == []
    server.publish(CHART, "0.2.0")
    team.commit({"chat.yaml": remote_release(server.url, "0.2.0")})
    team.settle()
    assert team.gates() == []

    server.stop()
    team.commit({"chat.yaml": remote_release(server.url, "0.2.0", values={"tag": "two"})})
    team.settle()
    while team.gates():
        assert team("gate", "approve", *CHAT).code == 0
        team.settle()
    assert "engine:two" in team.published()

    shutil.rmtree(team.folder / "cache")
    assert_held(team, "cannot be fetched")
    assert "cannot be fetched" in json.dumps(team.json("status")["workloads"])
    result = team("rollback", *CHAT, "--now")
    assert "Rollback published" in result.out
    assert "engine:one" in team.published()
    server.start()
    team.settle()
    assert "engine:one" in team.published()


@pytest.mark.slow
@both_kinds
def test_other_content_under_a_version_holds_only_that_release_until_it_is_accepted(team, server):
    team.settle()
    server.publish(CHART | {"charts/llm/values.yaml": "tag: swapped"})
    shutil.rmtree(team.folder / "cache")
    team("status")
    assert_held(team, "HELM_DIGEST")
    gitrepo.commit_files(team.output, "main", {RECORD: "charts: ["})
    assert_held(team, "HELM_DIGEST")
    team.commit({"other.yaml": document("v1", "ConfigMap", "neighbour")})
    team("once")
    assert any("neighbour" in path for path in gitrepo.paths(team.output))

    gitrepo.commit_files(team.output, "main", {RECORD: "charts: {}"})
    team.settle()
    assert len(team.gates()) == 1


@pytest.mark.slow
@both_kinds
def test_wrong_login_is_reported_without_the_password_and_retried(team, server, helm):
    configure(team, server.settings, more=f"helm: {program(helm)}")
    (server.folder / "password").write_text("wrong-secret")
    result = team("once")
    assert (result.code, "wrong-secret" in result.err, read_origins(team)) == (3, False, [])
    assert "401" in result.err
    (server.folder / "password").write_text(PASSWORD)
    team.settle()
    assert "engine:one" in team.published()


@pytest.mark.slow
@pytest.mark.parametrize("server", [Registry], indirect=True)
def test_digest_selects_the_chart_and_ends_its_version_as_with_flux(team, server, helm):
    configure(team, server.settings, more=f"helm: {program(helm)}")
    team.settle()
    (entry,) = yaml.safe_load(gitrepo.read(team.output, "main", RECORD))["charts"].values()
    assert f"llm-0.1.0_{entry['manifest'][7:19]}" in team.published()
    server.publish(CHART | {"charts/llm/values.yaml": "tag: swapped"})
    team.commit({"chat.yaml": remote_release(server.url, entry["manifest"]).replace("tag:", "digest:")})
    team.settle()
    assert team.gates() == []


def test_nothing_is_fetched_without_the_setting(team, server):
    configure(team, {"url": f"{server.url}/other"})
    result = team("once")
    assert (result.code, "chartRepositories" in result.err) == (3, True)
    assert (server.requests, read_origins(team)) == ([], [])


@pytest.mark.slow
def test_registry_that_hangs_is_not_asked_in_every_pass(team):
    with closing(socket.create_server(("127.0.0.1", 0))) as silent:
        url = f"http://127.0.0.1:{silent.getsockname()[1]}"
        configure(team, {"url": url}, more="timeout: 6s")
        team.commit({"chat.yaml": remote_release(url)})
        assert "(timeout)" in team("once").err
        assert "tried again" in " ".join(team("once").err.split())


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["HelmRelease", "Application"])
def test_object_that_was_passed_on_is_stopped_and_never_pruned_or_resumed(team, server, kind):
    source = {"repoURL": server.url, "chart": "llm", "targetRevision": "0.1.0"}
    written = (
        remote_release(server.url)
        if kind == "HelmRelease"
        else application(source, syncPolicy={"automated": {}})
    )
    team.commit({"chat.yaml": written, "opt-in.yaml": None})
    team.settle()
    (passed_on,) = read_origins(team)
    assert server.requests == []

    team.commit({"opt-in.yaml": opt_in(kind, typo=1)})
    assert (team("once").code, read_origins(team)) == (3, [passed_on])
    stopped = passed_on["spec"] | ({"suspend": True} if kind == "HelmRelease" else {"syncPolicy": {}})
    for files in (
        {"opt-in.yaml": opt_in(kind)},
        {"opt-in.yaml": None},
        {"chat.yaml": document("v1", "ConfigMap")},
    ):
        team.commit(files)
        team.settle()
        assert [value["spec"] for value in read_origins(team)] == [stopped]


@pytest.mark.slow
def test_broken_or_deleted_opt_in_does_not_install_a_second_copy(team):
    team.settle()
    for content in (opt_in() + "[", None):
        team.commit({"opt-in.yaml": content})
        assert "second copy" in " ".join(team("once").err.split())
        assert read_origins(team) == []


@pytest.mark.slow
@pytest.mark.parametrize("form", ["release", "dependency", "locked"])
def test_chart_release_can_name_a_remote_chart_or_dependency(team, server, form):
    files = {
        "chat.yaml": None,
        "opt-in.yaml": release(chart="llm", spec=f"repository: {server.url}\nversion: 0.1.0"),
    }
    if form != "release":
        lock = f"dependencies: [{{name: llm, version: 0.1.0, repository: '{server.url}'}}]"
        files |= chart("wrapper", more=lock.replace("0.1.0", "0.x") if form == "locked" else lock)
        files |= {"opt-in.yaml": release(chart="wrapper"), "wrapper/Chart.lock": lock}
    team.commit(files)
    team.settle()
    assert "engine:one" in team.published()


@pytest.mark.parametrize(
    ("repository", "name", "version"),
    [
        *(
            ("oci://charts.example/team", "llm", version)
            for version in ("", "1.2", "1.x", ">=1.0.0", "latest")
        ),
        ("oci://charts.example/team-b", "llm", "1.0.0"),
        ("oci://charts.example/team", "../llm", "1.0.0"),
        ("oci://charts.example/team/%2e%2e", "llm", "1.0.0"),
        ("oci://user:word@charts.example/team", "llm", "1.0.0"),
        ("https://charts.example/team", "llm", "1.0.0"),
    ],
)
def test_only_exact_versions_below_an_allowed_url_are_accepted(repository, name, version):
    access = ChartAccess(repositories=(ChartRepository(url="oci://charts.example/team"),))
    assert access.find_repository(RemoteChart.parse("OCI://Charts.example/team/", "llm", "v1.0.0-rc.1"))
    with pytest.raises(NotRendered) as refusal:
        access.find_repository(RemoteChart.parse(repository, name, version))
    assert refusal.value.problem.code == "HELM_REMOTE"
