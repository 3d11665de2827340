"""Follow docs/guides/argocd-and-flux.md on a real API server.

Neither tool runs here, and their CRDs are stand-ins. tests/project checks the files that the page applies.
"""

import pytest
import yaml

from tests.cluster.conftest import stage_example
from tests.manual.clusters import connect, define_kind, get, own_cluster
from tests.manual.guide import follows
from tests.project.checkout import ROOT
from tests.reconcile.support.specs import serving
from tests.servers.gateways import CONTROLLER, GatewayPlayer, create_gateway

PAGE = "guides/argocd-and-flux.md"


@pytest.mark.real
@pytest.mark.slow
@follows(PAGE, "Set up Argo CD", "Set up Flux")
def test_the_objects_of_both_tools_are_installed(guide, tmp_path):
    guide.shell(f"cp -r {ROOT}/deploy . && echo reader > username && echo token > password")
    with own_cluster(guide, tmp_path, "argocd", "flux-system") as server:
        define_kind(server, "argoproj.io/v1alpha1", "ApplicationSet")
        define_kind(server, "source.toolkit.fluxcd.io/v1", "GitRepository")
        define_kind(server, "kustomize.toolkit.fluxcd.io/v1", "Kustomization")
        guide.shell("kubectl -n argocd create configmap argocd-cm --from-literal=url=kept")

        guide.run()

        assert len(get(guide, "applicationsets -n argocd")["items"]) == 4
        argocd = get(guide, "configmap argocd-cm -n argocd")["data"]
        assert argocd["url"] == "kept"
        assert "resource.customizations.health.workload.serving.volcano.sh_ModelServing" in argocd
        source = get(guide, "kustomization rollouts -n flux-system")["spec"]["sourceRef"]["name"]
        secret = get(guide, f"gitrepository {source} -n flux-system")["spec"]["secretRef"]["name"]
        assert get(guide, f"secret {secret} -n flux-system")["data"].keys() == {"username", "password"}


@follows(PAGE, "When a folder does not sync")
def test_the_live_route_shows_the_published_seq_and_its_conditions(guide, server, tmp_path):
    stage = stage_example(server, tmp_path, "05-canary-by-requests")
    create_gateway(server, CONTROLLER, stage.namespace, "inference-gateway")
    stage.players.append(GatewayPlayer(server, stage.namespace))
    stage.ran_before("chat.yaml", "route.yaml")
    stage.until("Stable")
    connect(guide, server)
    guide.shell(f"git clone {stage.team.output} .")
    route = f"rollouts/{stage.namespace}/chat/traffic/httproute.yaml"

    published = yaml.safe_load((guide.folder / route).read_text(encoding="utf-8"))
    live = get(guide, f"-f {route}")

    seq = "gitops-rollout.io/seq"
    assert live["metadata"]["annotations"][seq] == published["metadata"]["annotations"][seq]
    (parent,) = live["status"]["parents"]
    assert parent["parentRef"]["name"] == "inference-gateway"
    conditions = {(c["type"], c["status"], c["observedGeneration"]) for c in parent["conditions"]}
    generation = live["metadata"]["generation"]
    assert {("Accepted", "True", generation), ("ResolvedRefs", "True", generation)} <= conditions


@follows(PAGE, "Move a folder from Argo CD or Flux")
def test_validate_warns_about_variables_and_overrides(guide, team):
    team.configure("")
    (guide.folder / "gitops-rollout.yaml").write_text(team.settings.read_text())
    specs = guide.folder / "specs"
    specs.mkdir()
    (specs / "chat.yaml").write_text(serving(image="engine:${TAG}"))
    (specs / ".argocd-source.yaml").write_text("kustomize: {images: ['engine:2']}\n")

    output = guide.run()

    assert "PLACEHOLDER" in output
    assert "OVERRIDE_IGNORED" in output
