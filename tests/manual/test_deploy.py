"""Follow docs/operate/deploy.md and helm-chart.md on a real API server.

docker is a stand-in; tests/project/test_image.py builds the image. No kubelet runs, so the test marks the
Deployment as available, and runs the command of `kubectl exec` here, on the pod's ConfigMap and Secret.
"""

import json

import pytest
import yaml

from gitops_rollout import __version__
from tests.cluster.support.installation import OURS
from tests.manual.clusters import get, own_cluster
from tests.manual.guide import follows
from tests.manual.pod import emulate_pod, env_command
from tests.project.checkout import ROOT
from tests.reconcile.support.specs import serving
from tests.servers import git_http

pytestmark = [pytest.mark.real, pytest.mark.slow]
IMAGE = f"registry.acme.example/gitops-rollout:{__version__}"


def mark_available(guide):
    counts = dict.fromkeys(("replicas", "updatedReplicas", "readyReplicas", "availableReplicas"), 1)
    patch = json.dumps({"status": {"observedGeneration": 1, **counts}})
    guide.shell(f"kubectl -n {OURS} patch deploy {OURS} --subresource status --type merge -p '{patch}'")


def enter_repositories(guide, file, team, git):
    settings = yaml.safe_load(file.read_text())
    settings["pipelines"][0]["kthena"] = "v1.1"  # The version of the CRD in the test data.
    for side, repository in (("source", team.source), ("output", team.output)):
        settings["pipelines"][0][side]["url"] = git.url(repository.name)
    file.write_text(yaml.safe_dump(settings, default_flow_style=None))
    (guide.folder / "username").write_text(git.username)
    (guide.folder / "password").write_text(git.password)


@follows("operate/helm-chart.md")
def test_the_service_from_the_chart_passes_doctor(guide, team, tmp_path):
    team.commit({"chat.yaml": serving()})
    guide.shell(f"cp -r {ROOT}/deploy .")
    with own_cluster(guide, tmp_path, "serving") as server, git_http.serve(team.folder) as git:
        guide.run(until="helm upgrade")
        enter_repositories(guide, guide.folder / "gitops-rollout.yaml", team, git)
        guide.run(until="rollout status")
        mark_available(guide)
        variables = emulate_pod(guide, server, tmp_path / "pod")
        guide.replace(f"kubectl -n {OURS} exec deploy/{OURS} --", env_command(variables))
        assert "cluster" in guide.run()


@follows("operate/deploy.md")
def test_the_installed_service_has_its_image_credentials_and_permissions(guide, team, tmp_path):
    team.commit({"chat.yaml": serving()})
    docker = guide.stand_in("docker")
    guide.shell(f"cp -r {ROOT}/deploy {ROOT}/manifests .")
    with own_cluster(guide, tmp_path, "serving") as server, git_http.serve(team.folder) as git:
        guide.run(until="kubectl apply")
        overlay = guide.folder / "deploy/overlays/production"
        enter_repositories(guide, overlay / "gitops-rollout.yaml", team, git)
        with (overlay / "kustomization.yaml").open("a") as kustomization:
            kustomization.write(guide.block("NetworkPolicy"))

        guide.run(until="rollout status")
        mark_available(guide)
        assert "successfully rolled out" in guide.step()
        pod = get(guide, f"deploy -n {OURS} {OURS}")["spec"]["template"]["spec"]
        (container,) = pod["containers"]
        assert docker.read_text().splitlines() == [f"build -t {IMAGE} .", f"push {IMAGE}"]
        assert container["image"] == IMAGE
        anywhere = get(guide, f"networkpolicy -n {OURS} {OURS}")["spec"]["egress"][1]
        assert 10902 in [port["port"] for port in anywhere["ports"]]

        variables = emulate_pod(guide, server, tmp_path / "pod")
        guide.replace(f"kubectl -n {OURS} exec deploy/{OURS} --", env_command(variables))
        assert "cluster" in guide.run()
