"""The Helm example, from its files to the output branch."""

import json

import pytest
import yaml

from tests import gitrepo
from tests.cli.shell import create_team, run
from tests.programs import program
from tests.project.checkout import ROOT
from tests.source.helm.charts import BUMP, RELEASE, SERVING, SETTINGS, chart, labelled_chart, release
from tests.source.helm.origins import FLUX_SOURCE, document, helm_release, opt_in

pytestmark = pytest.mark.slow

SPECS = ROOT / "examples/11-helm-chart/specs"


def edit(path, old, new):
    return {path: (SPECS / path).read_text(encoding="utf-8").replace(old, new)}


def test_a_bump_opens_no_gate_a_broken_chart_deletes_nothing_and_a_new_tag_rolls(tmp_path):
    program("helm")
    team = create_team(tmp_path)
    team.copy(SPECS)
    team.settle()
    team.commit(edit("charts/llm/Chart.yaml", "0.1.0", "0.2.0"))
    team.settle()
    assert team.gates() == []
    assert team.published().partition("\nspec:")[2].count("helm.sh/chart: llm-0.1.0") == 1

    before = gitrepo.paths(team.output), team.published()
    team.commit(edit("production/values.yaml", "0.10.1", '""'))
    refused = team("once")
    assert (refused.code, "HELM_FAILED" in refused.err) == (3, True)
    assert (gitrepo.paths(team.output), team.published(), team.gates()) == (*before, [])

    team.commit(edit("production/values.yaml", "0.10.1", "0.10.2"))
    team.settle()
    assert team("gate", "approve", "ms/chat", "-n", "serving").code == 0
    spec = team.published().partition("\nspec:")[2]
    assert ("vllm:0.10.2" in spec, "helm.sh/chart: llm-0.2.0" in spec) == (True, True)


def helm_release_files(description, **spec):
    in_git = {"chart": "charts/llm", "sourceRef": {"kind": "GitRepository", "name": "git"}}
    git = document(FLUX_SOURCE, "GitRepository", "git", spec={"url": "https://git.example/specs"})
    crd = document(
        "apiextensions.k8s.io/v1",
        "CustomResourceDefinition",
        "as.example.com",
        "",
        spec={"group": description},
    )
    return chart(serving=SERVING) | {
        "charts/llm/crds/crd.yaml": crd,
        RELEASE: opt_in()
        + helm_release(chart={"spec": in_git | {"reconcileStrategy": "Revision"}}, **spec)
        + git,
    }


def test_crd_of_a_helm_release_is_upgraded_only_if_flux_would(tmp_path):
    program("helm")
    team = create_team(tmp_path)

    def publish(description, **spec):
        gitrepo.commit_files(team.source, "main", helm_release_files(description, **spec))
        passed = team("once")
        assert passed.code == 0, passed.err
        (path,) = (path for path in gitrepo.paths(team.output) if "as.example.com" in path)
        return yaml.safe_load(gitrepo.read(team.output, "main", path)), passed.out + passed.err

    first, _ = publish("first")
    assert first["metadata"]["annotations"]["kustomize.toolkit.fluxcd.io/ssa"] == "IfNotPresent"
    second, said = publish("second")
    assert (second, "CreateReplace" in said) == (first, True)
    third, _ = publish("second", upgrade={"crds": "CreateReplace"})
    assert (third["spec"], "IfNotPresent" in str(third)) == ({"group": "second"}, False)


def test_unknown_field_refuses_only_a_release_that_is_not_published_yet(tmp_path):
    program("helm")
    team = create_team(tmp_path)

    def run_with(**spec):
        gitrepo.commit_files(team.source, "main", helm_release_files("first", **spec))
        passed = team("once")
        return passed.code, "spec.install.future" in passed.out + passed.err, len(team.gates())

    assert run_with(install={"future": True}) == (3, True, 0)
    assert run_with() == (0, False, 0)
    assert run_with(install={"future": True}, values={"tag": "two"}) == (0, True, 1)


def test_doctor_reports_a_missing_helm_and_the_next_pass_notices_a_new_one(tmp_path, monkeypatch):
    program("helm")
    team = create_team(tmp_path)
    team.copy(SPECS)
    with monkeypatch.context() as patched:
        patched.setattr("gitops_rollout.source.helm.runner.which", lambda _: None)
        assert team("once").code == 3
        checked = team("doctor")
    assert (checked.code != 0, "HELM_MISSING" in checked.out) == (True, True)
    team.settle()
    assert "vllm:0.10.1" in team.published()


def test_a_config_map_from_a_chart_is_versioned_by_its_data_alone(tmp_path):
    program("helm")
    team = create_team(tmp_path)
    pipeline = {"source": {"url": str(team.source)}, "output": {"url": str(team.output)}, "kthena": "v1.1"}
    settings = tmp_path / "settings.json"
    content = {"cache": str(tmp_path / "cache"), "pipelines": [pipeline | {"configMaps": "Versioned"}]}
    settings.write_text(json.dumps(content), encoding="utf-8")

    def gates_after(files):
        gitrepo.commit_files(team.source, "main", files)
        passed = run("once", "--config", settings)
        assert passed.code == 0, passed.err
        return team.gates()

    reading = SERVING + "            envFrom: [{configMapRef: {name: settings}}]\n"
    assert gates_after(labelled_chart(serving=reading, settings=SETTINGS) | {RELEASE: release()}) == []
    assert gates_after(BUMP) == []
    assert len(gates_after({RELEASE: release(spec="values: {size: 2}")})) == 1
