"""Each commit of a Service's move to `_services` waits until the cluster shows the one before."""

import subprocess
from dataclasses import dataclass, field
from datetime import timedelta

import pytest
import yaml

from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.workloads.rendering.prune_protection import is_protected
from tests import gitrepo
from tests.programs import program
from tests.reconcile.support.clients import Team, create_team
from tests.reconcile.support.services import service

pytestmark = pytest.mark.slow
OWNER = "kustomize.toolkit.fluxcd.io/name"
KNATIVE = "apiVersion: serving.knative.dev/v1\nkind: Service\nmetadata: {name: chat, namespace: serving}\n"


@dataclass
class FluxTeam(Team):
    """Builds the synced folders with kustomize, and prunes as Flux does."""

    synced: tuple = ("others", "services")
    live: dict = field(default_factory=dict)
    pruned: list = field(default_factory=list)

    def build(self, folder):
        head = gitrepo.git(self.output, "rev-parse", "main").strip()
        checkout = self.output.parent / head
        if not checkout.exists():
            gitrepo.git(self.output, "clone", "--branch=main", str(self.output), str(checkout))
        if not (path := checkout / "rollouts" / folder).exists():
            return {}
        built = subprocess.run([program("kubectl"), "kustomize", path], check=True, capture_output=True)
        values = yaml.safe_load_all(built.stdout)
        return {(value["apiVersion"], value["metadata"]["name"]): value for value in values}

    def turn(self, command=None, seconds=30):
        report = super().turn(command, seconds)
        for part in self.synced:
            built = self.build(f"serving/_{part}")
            for key, value in list(self.live.items()):
                if (
                    value["metadata"]["labels"][OWNER] == part
                    and key not in built
                    and not is_protected(value)
                ):
                    self.pruned.append(self.live.pop(key)["metadata"]["name"])
            for key, value in built.items():
                self.live[key] = value | {"metadata": value["metadata"] | {"labels": {OWNER: part}}}
        return report

    def cluster(self):
        cluster = super().cluster()
        own = [value for (version, _), value in self.live.items() if version == "v1"]
        cluster.objects = own + [
            value
            for value in cluster.objects
            if value["kind"] != "Service" or "chat-r" in value["metadata"]["name"]
        ]
        return cluster

    def turns(self, count=4):
        for _ in range(count):
            self.turn()

    def owner(self, name="chat"):
        return self.live["v1", name]["metadata"]["labels"][OWNER]


@pytest.fixture
def team(tmp_path):
    return create_team(FluxTeam, tmp_path)


def test_steps_and_abort_leave_the_other_objects_unchanged(team):
    team.configure(default_namespace="serving")
    team.start(service({"app": "chat"}).replace("  namespace: serving\n", ""))
    team.commit({"specs/knative.yaml": KNATIVE})
    team.turns()
    others = team.build("serving/_others")
    assert [*others] == [("serving.knative.dev/v1", "chat")]
    assert team.live["v1", "chat"]["metadata"]["namespace"] == "serving"
    assert [name.rpartition("-")[0] for name in team.pruned] == ["gitops-rollout-sync-check"]
    assert ("v1", "chat") in team.build(".")

    team.synced = ("services",)
    team.run_until("2")
    assert team.build("serving/_others") == others
    team.turn(Command.ABORT)
    team.run_until("1")


def test_service_stays_as_it_is_while_nothing_syncs_the_new_folder(team):
    team.synced = ("others",)
    team.start()
    team.turns()
    assert "SERVICES_NOT_SYNCED" not in [warning.code for warning in team.poll().warnings]
    team.now += timedelta(minutes=20)
    assert "SERVICES_NOT_SYNCED" in [warning.code for warning in team.poll().warnings]
    assert not is_protected(team.build("serving/_others")["v1", "chat"])

    team.synced = ("others", "services")
    team.turns()
    assert team.owner() == "services"


def test_service_is_not_left_out_before_its_protection_is_applied(team):
    team.start()
    team.turn()
    team.synced = ("services",)
    team.turns()
    assert is_protected(team.build("serving/_others")["v1", "chat"])

    team.synced = ("others", "services")
    team.turns()
    assert team.owner() == "services"
    assert "chat" not in team.pruned


def test_moved_service_gets_its_edits_and_is_deleted_after_a_late_sync(team):
    team.start()
    selector = {"app": "chat"}
    policy = yaml.safe_load(gitrepo.git(team.source, "show", "main:specs/rollout.yaml"))
    policy["spec"]["checks"] = [{"preset": "probe"}]
    team.commit(
        {"specs/second.yaml": service(selector, "second"), "specs/rollout.yaml": yaml.safe_dump(policy)}
    )
    team.turns(5)
    team.commit({"specs/second.yaml": service({"app": "other"}, "second")})
    team.turn()
    assert (team.owner("second"), team.live["v1", "second"]["spec"]["selector"]) == (
        "services",
        {"app": "other"},
    )

    team.synced = ()
    team.commit({"specs/second.yaml": None})
    team.turns(3)
    team.synced = ("others", "services")
    team.turns(2)
    assert "second" in team.pruned
