"""Follow docs/operate/deploy.md on a real API server.

docker is a stand-in; tests/project/test_image.py builds the image. No kubelet runs, so the test marks the
Deployment as available, and runs the command of `kubectl exec` here, on the pod's ConfigMap and Secret.
"""

import base64
import json

import pytest
import yaml

from gitops_rollout import __version__
from tests.cluster.support.installation import OURS, service_account_token
from tests.manual.clusters import get, own_cluster
from tests.manual.guide import follows
from tests.project.checkout import ROOT
from tests.reconcile.support.specs import serving
from tests.servers import git_http

pytestmark = [pytest.mark.real, pytest.mark.slow]
IMAGE = f"registry.acme.example/gitops-rollout:{__version__}"


def mark_available(guide):
    counts = dict.fromkeys(("replicas", "updatedReplicas", "readyReplicas", "availableReplicas"), 1)
    patch = json.dumps({"status": {"observedGeneration": 1, **counts}})
    guide.shell(f"kubectl -n {OURS} patch deploy {OURS} --subresource status --type merge -p '{patch}'")


def mount_volumes(guide, server, pod, folder):
    """Write the pod's files to `folder`, with its account's token in a kubeconfig. Return the settings."""
    volumes = {volume["name"]: volume for volume in pod["volumes"]}
    folder.mkdir()
    for name, value in get(guide, f"secret -n {OURS} {volumes['git']['secret']['secretName']}")[
        "data"
    ].items():
        (folder / name).write_bytes(base64.b64decode(value))
    token = service_account_token(server, OURS, pod["serviceAccountName"])
    (folder / "kubeconfig").write_text(json.dumps(server.kubeconfig(token)))
    (text,) = get(guide, f"configmap -n {OURS} {volumes['settings']['configMap']['name']}")["data"].values()
    text = text.replace("inCluster: true", f"context: test, kubeconfig: {folder}/kubeconfig")
    text = text.replace("/run/secrets/gitops-rollout", str(folder)).replace("/var/cache", str(folder))
    (folder / "settings.yaml").write_text(text)
    return folder / "settings.yaml"


@follows("operate/deploy.md")
def test_the_installed_service_has_its_image_credentials_and_permissions(guide, team, tmp_path):
    team.commit({"chat.yaml": serving()})
    docker = guide.stand_in("docker")
    guide.shell(f"cp -r {ROOT}/deploy {ROOT}/manifests .")
    with own_cluster(guide, tmp_path, "serving") as server, git_http.serve(team.folder) as git:
        guide.run(until="kubectl apply")
        overlay = guide.folder / "deploy/overlays/production"
        settings = yaml.safe_load((overlay / "gitops-rollout.yaml").read_text())
        settings["pipelines"][0]["kthena"] = "main"  # The version of the CRD in the test data.
        for side, repository in (("source", team.source), ("output", team.output)):
            settings["pipelines"][0][side]["url"] = git.url(repository.name)
        (overlay / "gitops-rollout.yaml").write_text(yaml.safe_dump(settings, default_flow_style=None))
        with (overlay / "kustomization.yaml").open("a") as kustomization:
            kustomization.write(guide.block("NetworkPolicy"))
        (guide.folder / "username").write_text(git.username)
        (guide.folder / "password").write_text(git.password)

        guide.run(until="rollout status")
        mark_available(guide)
        assert "successfully rolled out" in guide.step()
        pod = get(guide, f"deploy -n {OURS} {OURS}")["spec"]["template"]["spec"]
        (container,) = pod["containers"]
        assert docker.read_text().splitlines() == [f"build -t {IMAGE} .", f"push {IMAGE}"]
        assert container["image"] == IMAGE
        in_cluster = get(guide, f"networkpolicy -n {OURS} {OURS}")["spec"]["egress"][2]
        assert [port["port"] for port in in_cluster["ports"]] == [9090, 10902]

        guide.replace(f"kubectl -n {OURS} exec deploy/{OURS} --", "env")
        guide.replace(container["args"][-1], mount_volumes(guide, server, pod, tmp_path / "pod"))
        assert "cluster" in guide.run()
