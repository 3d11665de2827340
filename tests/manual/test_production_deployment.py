"""Follow docs/start/production.md with a Deployment behind its Service, with Flux and with Argo CD.

Kubernetes' own controllers are real, and clients follow their EndpointSlices.
"""

from dataclasses import replace

import pytest
import yaml

from gitops_rollout.rollout.state.inputs import Command
from tests.commits.application import Application
from tests.commits.node import CONTROLLERS
from tests.manual.deployment_team import Team
from tests.manual.guide import follows
from tests.manual.production import NAMESPACE, SET_UP, finish_install, open_production
from tests.servers.sync_tools import real_controllers

pytestmark = [pytest.mark.real, pytest.mark.slow]
FIRST = Application()
SECOND = Application(tag=2, port=8080)
THIRD = Application(tag=3, port=8080)


def files(application):
    objects = (value for value in application.objects(NAMESPACE) if value["kind"] != "Secret")
    return {"models/chat.yaml": yaml.safe_dump_all(objects)}


@pytest.fixture(params=["flux", "argocd", "real-flux", "real-argocd"])
def team(request, guide, populated, tmp_path):
    name = request.param.removeprefix("real-")
    real = name != request.param
    if real:
        real_controllers.read_crds(name)  # skips before any server starts
    guide.stand_in("docker")
    guide.replace("--commit", "--commit --approve-once")
    guide.remaining[1] = replace(guide.remaining[1], shown=())  # the page shows a ModelServing
    options = {"real": real, "kube_controllers": CONTROLLERS, "team": Team}
    with open_production(guide, populated, tmp_path, name, **options) as opened:
        opened.create_repository(files(FIRST))
        opened.apply(next(value for value in FIRST.objects(NAMESPACE) if value["kind"] == "Secret"))
        yield opened


@follows("start/production.md", *SET_UP)
@pytest.mark.repeats("tests/reconcile/test_clients_path.py")
def test_hand_over_new_port_and_blocked_abort_fail_no_request(guide, team, tmp_path):
    old_owner = team.sync_folder("models", "models")
    team.until(lambda: team.call() == {"1"})
    (address,) = (service["spec"]["clusterIP"] for service in team.list("/api/v1", "services"))
    guide.run(until="adopt --take")
    team.tool.resync()
    first = team.pods()
    guide.shell("kubectl --context production -n serving rollout restart deploy/chat")
    team.call()
    restarted = team.pods()
    assert restarted != first

    variables = finish_install(guide, team, tmp_path)
    team.tool.objects.delete(old_owner)
    with team.service(variables):
        guide.run()
    team.run_until("Stable")
    assert (team.sync_and_call(), team.pods()) == ({"1"}, restarted)

    team.push(files(SECOND))
    team.run_until_served_by("2")
    team.command = Command.ABORT
    team.run_until("Aborted")
    assert (team.call(), team.pods()) == ({"1"}, restarted)
    team.command = Command.RETRY
    team.run_until("Stable")
    assert team.call() == {"2"}

    team.push(files(THIRD))
    team.run_until_served_by("3")
    team.push({name: text.replace("ReadOnlyMany", "ReadWriteMany") for name, text in files(THIRD).items()})
    team.command = Command.ABORT
    team.run_until_served_by("2")
    team.run_until("Aborted")
    assert "immutable" in guide.shell("gitops-rollout doctor || true")
    assert address in (service["spec"]["clusterIP"] for service in team.list("/api/v1", "services"))
