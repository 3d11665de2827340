"""Follow docs/start/production.md from a release that Flux's helm-controller or Argo CD has installed.

The sync tools, the OCI registry, Gitea and Kubernetes' controllers are real.
"""

import shutil
from dataclasses import replace

import pytest

from gitops_rollout.planner.state.inputs import Command
from tests.commits.node import CONTROLLERS
from tests.manual.chart_team import argocd_application, deploy_with_flux, flux_release, serve_chart
from tests.manual.deployment_team import Team
from tests.manual.guide import follows
from tests.manual.production import NAMESPACE, SET_UP, finish_install, install, open_production
from tests.servers.sync_tools import flux
from tests.servers.sync_tools.objects import reference
from tests.source.helm.origins import kustomization

pytestmark = [pytest.mark.real, pytest.mark.slow]


@pytest.fixture
def registry(tool, tmp_path):
    with serve_chart(tool, tmp_path) as running:
        yield running


@pytest.fixture
def team(tool, registry, guide, populated, tmp_path):
    guide.stand_in("docker")
    guide.replace("--commit", "--commit --approve-once --fetch-charts")
    guide.remaining[1] = replace(guide.remaining[1], shown=())  # the page shows a ModelServing
    with open_production(
        guide, populated, tmp_path, tool, real=True, kube_controllers=CONTROLLERS, team=Team
    ) as opened:
        yield opened


def read_others(team):
    names = (
        ("networking.k8s.io/v1", "Ingress", "chat"),
        ("v1", "Secret", "hub"),
        ("v1", "ConfigMap", "script"),
    )
    lives = (
        team.tool.objects.get(reference(version, kind, NAMESPACE, name)) for version, kind, name in names
    )
    return [(live["metadata"]["uid"], live.get("spec") or live["data"]) for live in lives]


@pytest.mark.parametrize("tool", ["flux"], ids=["real-flux"])
@follows("start/production.md", *SET_UP)
def test_helm_release_is_handed_over_bumped_and_aborted_without_its_registry(registry, guide, team, tmp_path):
    deploy_with_flux(team, registry)
    pods = team.pods()
    others = read_others(team)

    guide.run(until="adopt --take")
    assert "Helm is installing" in guide.shell("gitops-rollout adopt --take --from HelmRelease/chat", 3)
    claim = reference("v1", "PersistentVolumeClaim", NAMESPACE, "weights")
    team.tool.objects.patch(claim, {"status": {"phase": "Bound"}}, "provisioner", "/status")
    guide.shell("kubectl --context production -n serving wait helmrelease/chat --for=condition=Ready")
    with team.service(finish_install(guide, team, tmp_path)):
        guide.run()
    team.run_until("Stable")
    assert (
        guide.shell("git diff --name-only --diff-filter=a HEAD~2") == "kubernetes/apps/serving/chat/ks.yaml\n"
    )
    team.push({"kubernetes/apps/kustomization.yaml": kustomization("system/gpu/ks.yaml")})
    team.until(lambda: not team.tool.objects.get(reference(*flux.KUSTOMIZATION, "flux-system", "chat")))
    assert "kubectl delete helmrelease" in guide.shell("gitops-rollout adopt")
    guide.shell("kubectl --context production delete helmrelease chat -n serving")
    assert (team.sync_and_call(), team.pods(), read_others(team)) == ({"1"}, pods, others)

    team.push(flux_release(registry, 2))
    team.run_until_served_by("2")
    team.run_until("Stable")
    assert team.sync_and_call() == {"2"}
    before = team.pods(), len(team.merged)

    team.push(flux_release(registry, 2, "0.2.0"))
    team.run_until("Stable")
    assert (team.sync_and_call(), team.pods(), len(team.merged)) == ({"2"}, *before)
    (ingress,) = team.list("/apis/networking.k8s.io/v1", "ingresses")
    assert ingress["metadata"]["labels"][f"{flux.GROUP}/name"] == "serving.others"

    team.push(flux_release(registry, 3, "0.2.0"))
    team.run_until_served_by("3")
    registry.stop()
    shutil.rmtree(team.settings.cache)
    team.has_broken_files = True
    team.command = Command.ABORT
    team.run_until_served_by("2")
    next(None for _ in team.passes() if team.pods() == before[0])
    assert read_others(team) == others
    assert "hidden" not in guide.shell("git fetch -q && git log -p origin/main origin/rollouts")


@pytest.mark.parametrize("tool", ["argocd"], ids=["real-argocd"])
@follows("start/production.md", *SET_UP)
def test_application_stays_stopped_below_its_parent_while_its_edits_roll_out(registry, guide, team, tmp_path):
    values = {"values/chat.yaml": "{host: chat.example, zone: CET}"}
    team.create_repository(values | argocd_application(team, registry, 1))
    team.apply(reference("v1", "Secret", NAMESPACE, "hub") | {"stringData": {"token": "a"}})
    team.sync_folder("apps", "apps")
    team.until(lambda: team.call() == {"1"})
    pods = team.pods()

    with team.service(install(guide, team, tmp_path)):
        guide.run()
    team.run_until("Stable")
    team.push(argocd_application(team, registry, 2))
    assert (team.sync_and_call(), team.sync_and_call(), team.pods()) == ({"1"}, {"1"}, pods)
    team.run_until_served_by("2")
    team.run_until("Stable")
    assert (team.sync_and_call(), len(team.pods())) == ({"2"}, 1)
