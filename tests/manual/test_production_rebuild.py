"""A release is handed over and rolled out. Then its cluster is replaced, or the team leaves.

The sync tools, the chart's repository, Gitea and Kubernetes' controllers are real.
"""

import re
from contextlib import ExitStack
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

import pytest
import yaml

from gitops_rollout.reconcile.report.workload_status import status_of
from tests.commits.node import CONTROLLERS
from tests.forge.support.testbed import MEL
from tests.manual import chart_team
from tests.manual.deployment_team import Team
from tests.manual.guide import follows
from tests.manual.pod import emulate_pod
from tests.manual.production import NAMESPACE, SET_UP, finish_install, open_production
from tests.servers.sync_tools import argocd
from tests.servers.sync_tools.objects import reference
from tests.source.helm.origins import document, kustomization, remote_release

pytestmark = [pytest.mark.real, pytest.mark.slow]
WEB = {
    "replicas": 0,
    "selector": {"matchLabels": {"app": "web"}},
    "template": {
        "metadata": {"labels": {"app": "web"}},
        "spec": {"containers": [{"name": "a", "image": "web"}]},
    },
}
NEIGHBOUR = document("apps/v1", "Deployment", "web", "default", spec=WEB)
VALUES = {"values/chat.yaml": "{host: chat.example, zone: CET}"}


@dataclass(frozen=True)
class Layout:
    tool: str
    root: str
    others: Any
    """The files that never change."""
    release: Any
    """Returns the file with the release, for an image tag."""


def shared_release(_team, registry, tag):
    values = {"tag": str(tag), "zone": "UTC", "host": "chat.example"}
    return {"apps/chat/release.yaml": remote_release(registry.url, "0.1.0", NAMESPACE, values=values)}


def set_member(team, registry, tag):
    application = yaml.safe_load(chart_team.argocd_application(team, registry, "{{tag}}")["apps/chat.yaml"])
    template = {"metadata": {"name": "{{name}}"}, "spec": application["spec"]}
    spec = {"generators": [{"list": {"elements": [{"name": "chat", "tag": str(tag)}]}}], "template": template}
    return {"apps/models.yaml": document(*argocd.SET, "models", "argocd", spec=spec)}


LAYOUTS = {
    "real-flux": Layout(
        "flux",
        "kubernetes/cluster",
        chart_team.flux_layout(),
        lambda _, registry, tag: chart_team.flux_release(registry, tag),
    ),
    "real-flux-shared": Layout(
        "flux",
        "cluster",
        {
            "cluster/apps.yaml": chart_team.sync_object("apps", "./apps"),
            "apps/kustomization.yaml": kustomization("chat", "web"),
            "apps/chat/kustomization.yaml": kustomization("release.yaml"),
            "apps/web/kustomization.yaml": kustomization("page.yaml"),
            "apps/web/page.yaml": NEIGHBOUR,
        },
        shared_release,
    ),
    "real-argocd": Layout("argocd", "apps", VALUES, chart_team.argocd_application),
    "real-argocd-set": Layout("argocd", "apps", VALUES, set_member),
}


def bootstrap(team, layout):
    """Do what a team does with an empty cluster: create the Secrets that Git lacks, and the root."""
    if layout.tool == "flux":
        secrets = {"stringData": {"DOMAIN": chart_team.DOMAIN, "TOKEN": "hidden-token"}}
        team.apply(reference("v1", "Secret", "flux-system", "secrets") | secrets)
    if "kubernetes" not in layout.root:
        team.apply(reference("v1", "Secret", NAMESPACE, "hub") | {"stringData": {"token": "a"}})
    team.sync_folder("root", layout.root)


def provision(team):
    claim = reference("v1", "PersistentVolumeClaim", NAMESPACE, "weights")
    team.tool.objects.patch(claim, {"status": {"phase": "Bound"}}, "provisioner", "/status")


def list_servers(team):
    return [found["metadata"]["name"] for found in team.list("/apis/apps/v1", "deployments")]


@pytest.fixture(params=LAYOUTS)
def layout(request):
    return LAYOUTS[request.param]


@pytest.fixture
def registry(layout, tmp_path):
    with chart_team.serve_chart(layout.tool, tmp_path) as running:
        yield running


@pytest.fixture
def open_cluster(layout, registry, guide, populated, tmp_path):
    """Start a cluster, and end the previous one."""

    def start(name):
        stack.close()
        (tmp_path / name).mkdir()
        options = {"real": True, "kube_controllers": CONTROLLERS, "team": Team}
        return stack.enter_context(open_production(guide, populated, tmp_path / name, layout.tool, **options))

    guide.stand_in("docker")
    guide.replace("--commit", "--commit --approve-once --fetch-charts")
    guide.remaining[1] = replace(guide.remaining[1], shown=())  # the page shows a ModelServing
    with ExitStack() as stack:
        yield start


@pytest.fixture
def team(open_cluster, layout, registry, guide, tmp_path):
    """A team that has followed the page."""
    team = open_cluster("first")
    team.create_repository(layout.others | layout.release(team, registry, 1))
    bootstrap(team, layout)
    team.until(lambda: team.call() == {"1"})
    provision(team)
    if layout.tool == "flux":
        guide.shell("kubectl --context production -n serving wait helmrelease/chat --for=condition=Ready")
    pods = team.pods()
    print(guide.run(until="create-secrets"), guide.shell("git show"))
    team.tool.resync()
    with team.service(finish_install(guide, team, tmp_path)):
        guide.run()
    team.run_until("Stable")
    assert (team.sync_and_call(), team.pods()) == ({"1"}, pods)
    return team


def change_tag(team, old, new):
    """Edit the release's file as a person does, and keep what the hand-over has added."""
    pattern = f"""s/((tag|value): ["']){old}/\\1{new}/"""
    (team.guide.folder.parent / "edit.sed").write_text(pattern)
    team.guide.shell(
        "sed -E -i -f ../edit.sed $(git ls-files '*release.yaml' apps/chat.yaml apps/models.yaml)\n"
        "git commit -qam 'Change the image' && git push -q"
    )


def roll_out(team, old, new):
    change_tag(team, old, new)
    team.run_until_served_by(str(new))
    team.run_until("Stable")


@follows("start/production.md", *SET_UP)
def test_rebuilt_cluster_runs_one_server_at_stable_and_gates_its_next_change(
    team, layout, open_cluster, guide, tmp_path
):
    roll_out(team, 1, 2)
    assert team.sync_and_call() == {"2"}
    servers = list_servers(team)
    change_tag(team, 2, 3)  # an old owner would deploy this at once

    first, team = team, open_cluster("second")
    team.repository, team.url, team.token, team.now = first.repository, first.url, first.token, first.now
    bootstrap(team, layout)
    team.until(lambda: team.list("/api/v1", "services") and team.call() == {"2"})
    provision(team)
    assert (team.sync_and_call(), team.sync_and_call(), list_servers(team), len(team.pods())) == (
        *({"2"}, {"2"}),
        *(servers, 1),
    )
    if layout.tool == "flux":  # a retired object must not keep its parent from becoming ready
        guide.shell("kubectl --context production wait kustomizations -A --all --for=condition=Ready")

    guide.shell("sh install/create-secrets.sh && kubectl --context production apply -k install")
    with team.service(emulate_pod(guide, team.server, tmp_path / "second-pod")):
        pass
    _, chat = next(team.passes())
    (gate,) = team.gitea.ask(MEL, "GET", f"/repos/{team.repository}/pulls?state=open")
    assert "chat" in gate["title"], status_of(chat)
    assert (team.sync_and_call(), list_servers(team)) == ({"2"}, servers)


def give_back(team, *options):
    """Follow the command's steps to their end, and return its last output."""
    run = partial(team.guide.shell, f"gitops-rollout give-back {' '.join(options)}")
    print(run())
    team.guide.shell("git push -q")
    team.tool.resync()

    def delete_output_syncers():
        """A last sync of the bootstrap may create them again. The command then repeats its step."""
        step = run()
        for command in re.findall(r"kubectl .*", step):
            team.guide.shell(command)
        return "Committed the old owners" in step

    team.until(delete_output_syncers)
    team.guide.shell("git push -q")
    team.tool.resync()
    team.until(lambda: team.call() and "Remove the service's accounts" in run())
    return run()


@pytest.mark.parametrize("layout", ["real-flux-shared", "real-argocd-set"], indirect=True)
@follows("start/production.md", *SET_UP)
def test_leaving_before_a_rollout_restarts_nothing_and_the_owner_deploys_again(team, guide):
    pods = team.pods()
    assert "without a restart" in guide.shell("gitops-rollout give-back --dry-run")

    give_back(team)

    assert (team.sync_and_call(), team.sync_and_call(), team.pods()) == ({"1"}, {"1"}, pods)
    change_tag(team, 1, 2)
    team.until(lambda: team.call() == {"2"})
    assert list_servers(team) == ["chat"]


@pytest.mark.parametrize("layout", ["real-flux", "real-argocd"], indirect=True)
@follows("start/production.md", *SET_UP)
def test_leaving_after_a_rollout_says_the_cost_and_never_serves_the_first_revision(team, guide):
    roll_out(team, 1, 2)
    head = guide.shell("git rev-parse HEAD")
    assert "needs GPUs for both" in guide.shell("gitops-rollout give-back", 3)
    assert guide.shell("git rev-parse HEAD") == head

    (deletion,) = re.findall(r"kubectl .* deployment.apps/.*", give_back(team, "--restart"))

    team.until(lambda: team.call() == {"2"} and "chat" in list_servers(team))
    images = {
        found["spec"]["template"]["spec"]["containers"][0]["image"]
        for found in team.list("/apis/apps/v1", "replicasets")
    }
    assert len(images) == 1
    team.until(lambda: team.call() == {"2"} and len(team.pods()) == 2)
    guide.shell(deletion)
    team.until(lambda: team.call() and len(team.pods()) == 1)
    assert (team.sync_and_call(), list_servers(team)) == ({"2"}, ["chat"])
