"""Follow docs/start/production.md with a Deployment behind its Service, with Flux and with Argo CD.

Kubernetes' own controllers are real, and clients follow their EndpointSlices.
"""

import json
import sys
from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.reconcile.report.workload_status import status_of
from gitops_rollout.service.pipeline.settings_file import load_settings
from tests.commits.application import Application
from tests.commits.node import CONTROLLERS
from tests.manual.deployment_team import Team
from tests.manual.guide import follows
from tests.manual.pod import env_command
from tests.manual.production import NAMESPACE, SET_UP, finish_install, install, open_production
from tests.servers.sync_tools import argocd, real_controllers
from tests.upgrade.unpacking import start_passes, unpack_release

pytestmark = [pytest.mark.real, pytest.mark.slow]
RELEASES = {"0.3.0": "f2e99fd0", "0.6.0": "ac81f745"}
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


def run_old_pass(old, team, settings):
    team.serve_requests()
    request = {"settings": settings, "now": team.now.isoformat(), "abort": False}
    print(json.dumps(request), file=old.stdin, flush=True)
    summary = json.loads(old.stdout.readline())
    team._merge_pull_requests()
    team.tool.resync()
    return summary


@follows("start/production.md", *SET_UP)
def test_a_rollout_of_the_last_release_finishes_after_the_upgrade(guide, team, tmp_path):
    upgrade_during_rollout("0.6.0", guide, team, tmp_path)


@follows("start/production.md", *SET_UP)
def test_an_upgrade_from_0_3_keeps_the_service_that_changes_its_folder(guide, team, tmp_path):
    if team.tool.name == "argocd":  # that release's Applications need a project that allows every namespace
        anywhere = {"destinations": [{"server": "*", "namespace": "*"}]}
        assert team.tool.objects.patch(argocd.INSTALLED[-1], {"spec": anywhere}, "admin").status == 200
    guide.replace("--take --push", "--take")  # that release has no such option
    upgrade_during_rollout("0.3.0", guide, team, tmp_path)


def upgrade_during_rollout(version, guide, team, tmp_path):
    checkout = unpack_release(RELEASES[version], tmp_path / "release")
    guide.stand_in("gitops-rollout", f'PYTHONPATH={checkout} exec {sys.executable} -m gitops_rollout "$@"')
    assert version in guide.shell("gitops-rollout --version")
    old_owner = team.sync_folder("models", "models")
    team.until(lambda: team.call() == {"1"})
    stable = team.pods()
    (address,) = (service["metadata"]["uid"] for service in team.list("/api/v1", "services"))
    variables = install(guide, team, tmp_path)
    team.tool.objects.delete(old_owner)
    settings = yaml.safe_load(Path(variables["GITOPS_ROLLOUT_CONFIG"]).read_text())

    with start_passes(checkout) as old:
        passes = (run_old_pass(old, team, settings) for _ in range(30))
        next(each for each in passes if each["done"] and not each["wrote"])
        team.push(files(Application(tag=2)))
        candidate = next(each["candidate"] for each in passes if each["candidate"] and not each["wrote"])
        # The other process cannot reach the stand-in pods, so its probe is passed by hand.
        guide.shell(f"gitops-rollout check pass chat --name probe --revision {candidate} --attempt 1")
        next(None for _ in passes if team.call() == {"1", "2"})
    both = team.pods()
    assert (len(both), len(team.merged), stable.keys() < both.keys()) == (2, 1, True)

    guide.stand_in("gitops-rollout", f'exec {sys.executable} -m gitops_rollout "$@"')
    guide.shell(
        "rm -r install && gitops-rollout init --deploy install --image registry.acme.example/new:1\n"
        "kubectl --context production apply -k install"
    )
    team.settings = load_settings(Path(variables["GITOPS_ROLLOUT_CONFIG"]))
    for report, chat in team.passes():
        assert team.pods().keys() <= both.keys()
        if status_of(chat).reason == "Stable" and report.had_nothing_to_push:
            break
    assert (team.sync_and_call(), team.pods().keys()) == ({"2"}, both.keys() - stable.keys())
    assert len(team.merged) == 1
    assert address in (service["metadata"]["uid"] for service in team.list("/api/v1", "services"))

    if version != "0.3.0":  # which had no `install` that could have given the sync tool the service's token
        assert "sync: login" in guide.shell(f"{env_command(variables)} gitops-rollout doctor", 3)
        team.push({})
        # It replaces the sync tool's login, and then waits in vain: no kubelet runs the service's pod here.
        assert "describe pods" in guide.shell("gitops-rollout install --yes --timeout 5s", 1)
        assert (team.sync_and_call(), team.pods().keys()) == ({"2"}, both.keys() - stable.keys())
    with team.service(variables):
        guide.run()
