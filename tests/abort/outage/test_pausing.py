"""The printed commands pause the right sync object for each kind of route, also in a central tool."""

import json
import time

import pytest
import yaml

from tests.abort.outage.canary import BAD, OLD, list_printed, run_printed
from tests.abort.outage.installation import NAMESPACE, TOOLS, resume_syncs, until

pytestmark = [pytest.mark.real, pytest.mark.slow, pytest.mark.timeout(600)]
PATHS = {
    "Service": f"/api/v1/namespaces/{NAMESPACE}/services?fieldSelector=metadata.name=chat",
    "ModelRoute": f"/apis/networking.serving.volcano.sh/v1alpha1/namespaces/{NAMESPACE}/modelroutes",
}


def name_a_hub(team):
    """Give the sync tool a context of its own."""
    kubeconfig, settings = json.loads(team.kubeconfig.read_text()), yaml.safe_load(team.settings.read_text())
    kubeconfig["contexts"].append(kubeconfig["contexts"][0] | {"name": "hub"})
    settings["pipelines"][0]["syncCluster"] = {"context": "hub", "kubeconfig": str(team.kubeconfig)}
    team.kubeconfig.write_text(json.dumps(kubeconfig))
    team.settings.write_text(yaml.safe_dump(settings))


def has_candidate_pods(team):
    pods = team.server.ask("GET", f"/api/v1/namespaces/{NAMESPACE}/pods").body["items"]
    return any(BAD in pod["spec"]["containers"][0]["image"] for pod in pods)


@pytest.mark.parametrize("tool", TOOLS)
@pytest.mark.parametrize(("route", "is_central"), [("Service", False), ("ModelRoute", True)])
def test_route_stays_on_stable_until_its_sync_is_resumed(start, tool, route, is_central):
    def read_route():
        (live,) = team.server.ask("GET", PATHS[route]).body["items"]
        return live["spec"]

    team = start(tool, route)
    if is_central:
        name_a_hub(team)
    policy = {"capacity": {"keepStable": True}, "checks": []}
    team.commit(OLD, **policy)
    with team.service():
        until(team.workload)
        team.install_sync_objects()
        until(lambda: team.workload().get("state") == "Stable")
        team.commit(BAD, **policy)
        until(lambda: team.workload()["state"] == "Soaking")
        shared = read_route()
        assert has_candidate_pods(team)
        with team.gitea.stopped():
            pause, move = commands = list_printed(team("abort", "chat").out)
            assert (pause.split()[2], move.split()[2]) == ("hub" if is_central else "test", "test")
            run_printed(commands, team.kubeconfig)
            stopped = read_route()
            time.sleep(10)  # a sync would undo the stop in this time
            assert shared != stopped == read_route()
            assert team("abort", "chat").code == 0
        until(lambda: team.workload()["state"] in ("RollingBack", "Aborted"))
        assert resume_syncs(team) == 1
        for _ in range(25):
            # A finished abort restores the user's own selector, which then matches only stable.
            assert read_route() != shared or not has_candidate_pods(team)
            time.sleep(0.2)
