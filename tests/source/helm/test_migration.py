"""Follow docs/guides/helm.md for a release that the real helm installed on an API server."""

import os
import re
import subprocess
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
import yaml

from tests import gitrepo
from tests.cli.documentation.test_examples import build_every_commit
from tests.cluster.support.applying import create_applying_pipeline
from tests.programs import program
from tests.project.checkout import ROOT
from tests.servers.crds import PLURALS
from tests.source.helm.charts import LABELLED_SERVING, SETTINGS, chart_file, labelled_chart

GUIDE = (ROOT / "docs/guides/helm.md").read_text(encoding="utf-8")
CHART_FILE = "charts/llm/Chart.yaml"
FILES = labelled_chart(
    serving=LABELLED_SERVING, settings=SETTINGS + "  {{ if .Values.extra }}extra: here{{ end }}\n"
) | {CHART_FILE: chart_file().replace("app-0.1.0", '"1.0"')}


def open_shell(team, folder, helm):
    """Write the chart to a checkout, and return a function that runs a command there as an administrator."""
    checkout, programs, kubeconfig = folder / "checkout", folder / "bin", folder / "admin"
    for path, text in {**FILES, "specs/chat-values.yaml": ""}.items():
        (checkout / path).parent.mkdir(parents=True, exist_ok=True)
        (checkout / path).write_text(text, encoding="utf-8")
    programs.mkdir()
    (programs / "helm").symlink_to(program(helm))
    (programs / "kubectl").symlink_to(program("kubectl"))
    kubeconfig.write_text(yaml.safe_dump({**team.server.kubeconfig(), "current-context": "test"}), "utf-8")
    environment = {"PATH": f"{programs}:{os.defpath}", "HOME": str(folder), "KUBECONFIG": str(kubeconfig)}

    def shell(command):
        script = ["sh", "-ec", command.replace("-n serving", f"-n {team.namespace}")]
        return subprocess.check_output(script, cwd=checkout, env=environment, text=True)

    return shell


def find_command(start, name="modelserving chat"):
    line = next(line for line in GUIDE.splitlines() if line.startswith(start))
    return line.replace("modelserving chat", name)


def publish(team, applier):
    """Run a pass. For Flux, keep the pipeline from the cluster and apply the output in its place."""
    team("once", port=1 if applier == "flux" else None)
    if applier == "flux":
        with TemporaryDirectory() as folder:
            for manifest in build_every_commit(team.team.output, Path(folder))[0]:
                assert team.server.apply(manifest, PLURALS[manifest["kind"]]).status in (200, 201)


@pytest.mark.parametrize(("helm", "applier"), [("helm3", "flux"), ("helm", "flux"), ("helm", "own")])
def test_a_release_is_taken_over_and_bumped_without_a_change_to_its_pods(server, tmp_path, helm, applier):
    team = create_applying_pipeline(server, tmp_path)
    shell = open_shell(team, tmp_path, helm)
    shell("helm install chat charts/llm -n serving --set tag=installed,extra=true")
    installed = team.get("ModelServing", "chat").body

    shell(find_command("helm get values"))
    (declaration,) = re.findall(r"^```yaml\n(.*?)^```", GUIDE, re.MULTILINE | re.DOTALL)
    gitrepo.commit_files(team.team.source, "main", FILES)
    team.commit({"chat.yaml": declaration, "chat-values.yaml": shell("cat specs/chat-values.yaml")})
    compared = team("adopt")
    assert compared.code == 0, compared.err

    publish(team, applier)
    if applier == "flux":
        for name in ("modelserving chat", "configmap settings"):
            position = shell(find_command("kubectl get modelserving", name)).split().index("helm")
            shell(find_command("kubectl patch", name).replace("/0", f"/{position}"))
    else:
        assert team("adopt", "--take").code == 0
    shell(find_command("kubectl delete secret"))
    assert shell("helm list -n serving --short") == ""

    gitrepo.commit_files(team.team.source, "main", {CHART_FILE: chart_file(version="0.2.0")})
    publish(team, applier)
    running = team.get("ModelServing", "chat").body
    assert (running["metadata"]["uid"], running["spec"]) == (installed["metadata"]["uid"], installed["spec"])
    assert set(gitrepo.branches(team.team.output)) == {"main"}

    team.commit({"chat-values.yaml": "tag: installed"})
    publish(team, applier)
    assert "extra" not in team.get("ConfigMap", "settings").body["data"]
