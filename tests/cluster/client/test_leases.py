"""Test that service replicas divide the outputs through Leases, so that no work is lost or done twice."""

import json
import os
import time
from contextlib import ExitStack, closing
from pathlib import Path
from types import SimpleNamespace

import pytest

from gitops_rollout.api.errors import ClusterUnavailable
from gitops_rollout.api.settings.integrations import ClusterSettings
from gitops_rollout.cluster.client import leases as leases_module
from gitops_rollout.cluster.client.leases import KubernetesLeases
from gitops_rollout.cluster.client.shared_state import ConfigMapStore
from gitops_rollout.service.sharding import LEASE_SECONDS, RENEW_SECONDS, ReplicaMembership
from tests.cluster.support.fleet import start_fleet
from tests.cluster.support.installation import OURS, install, service_account_token
from tests.drawn import LONG
from tests.project.checkout import ROOT, build_kustomization
from tests.servers.api_server import ApiServer

OUTPUTS = [f"git.example.test/output-{number} main" for number in range(50)]


def owned_outputs(replicas: list[ReplicaMembership]) -> list[str]:
    """Return the outputs that the replicas own, sorted. An output with two owners appears twice."""
    return sorted(key for replica in replicas for key in OUTPUTS if replica.owns(key))


def test_survivors_take_over_from_a_lost_replica_with_the_shipped_roles(
    server: ApiServer, tmp_path: Path
) -> None:
    parts = build_kustomization(ROOT / "deploy/overlays/replicas")
    install(server, [manifest for manifest in parts if manifest["kind"] != "Deployment"], tmp_path)
    kubeconfig = tmp_path / "kubeconfig"
    kubeconfig.write_text(
        json.dumps(server.kubeconfig(service_account_token(server, OURS, OURS))), encoding="utf-8"
    )
    settings = ClusterSettings(context="test", kubeconfig=str(kubeconfig), namespace=OURS)
    with ExitStack() as stack:
        opened = [KubernetesLeases(settings, f"replica-{number}", tmp_path, 30) for number in range(3)]
        three = [
            ReplicaMembership(f"replica-{n}", stack.enter_context(closing(leases)))
            for n, leases in enumerate(opened)
        ]
        now = 0.0

        def pass_time(living: list[ReplicaMembership], seconds: float) -> None:
            nonlocal now
            for _ in range(int(seconds / RENEW_SECONDS) + 1):
                now += RENEW_SECONDS
                for replica in living:
                    replica.renew(OUTPUTS, now)

        pass_time(three, LEASE_SECONDS)
        assert owned_outputs(three) == sorted(OUTPUTS)
        assert all(any(map(replica.owns, OUTPUTS)) for replica in three)
        pass_time(three[1:], LEASE_SECONDS)
        assert owned_outputs(three[1:]) == sorted(OUTPUTS)
        opened[1].release()
        pass_time(three[2:], 0)
        assert owned_outputs(three[2:]) == sorted(OUTPUTS)
        for expected in (None, {"chat": "Stable"}):
            with closing(ConfigMapStore(settings, "told-team", tmp_path, 30)) as note:
                assert note.read() == expected
                note.keep({"chat": "Stable"})


def test_a_lease_is_abandoned_when_it_stops_changing_whatever_time_it_states(server, tmp_path, monkeypatch):
    (tmp_path / "kubeconfig").write_text(json.dumps(server.kubeconfig()), encoding="utf-8")
    settings = ClusterSettings(context="test", kubeconfig=str(tmp_path / "kubeconfig"), namespace="default")
    clock = SimpleNamespace(passed=0)
    monkeypatch.setattr(leases_module, "time", SimpleNamespace(monotonic=lambda: clock.passed))

    def renew(name, year):
        spec = {"renewTime": f"{year}-01-01T00:00:00.{clock.passed:06}Z"}
        metadata = {"name": name, "namespace": "default", "labels": {leases_module.GROUP: "clocks"}}
        lease = {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": metadata, "spec": spec}
        assert server.apply(lease, "leases").status in (200, 201)

    renew("killed-and-ahead", 2999)
    listed = []
    with closing(KubernetesLeases(settings, "me", tmp_path, 30)) as leases:
        for clock.passed in (0, 100, 200, 201):
            renew("alive-and-behind", 2001)
            listed.append(len(leases.listed("clocks")))
        assert (listed, [*leases.listed("clocks")]) == ([2, 2, 1, 1], ["alive-and-behind"])


class FailingLeases:
    """Leases whose renewal fails once `others` is empty, as if the API server had gone down."""

    def __init__(self) -> None:
        self.others = {"other": "1"}

    def renew(self, group: str, lasts: int, failing=()) -> None:
        if not self.others:
            raise ClusterUnavailable("away")

    def listed(self, group: str) -> dict[str, str]:
        return self.others

    def release(self) -> None:
        pass


def test_a_replica_keeps_its_outputs_while_leases_are_unavailable() -> None:
    leases = FailingLeases()
    replica = ReplicaMembership("one", leases)
    for now in (0.0, 5.0, 10.0):
        replica.renew(OUTPUTS, now)
        leases.others = {"other": str(now)}
    before = owned_outputs([replica])
    leases.others = {}
    with pytest.raises(ClusterUnavailable):
        replica.renew(OUTPUTS, 1000.0)
    assert 0 < len(before) < len(OUTPUTS)
    assert owned_outputs([replica]) == before


def test_one_of_three_is_killed_and_every_destination_gets_every_change_once(
    server: ApiServer, tmp_path: Path
) -> None:
    with start_fleet(server, tmp_path, destinations=6, interval=5) as replicas:
        assert replicas.arrived(), replicas.said()
        replicas.kill()
        replicas.change()
        assert replicas.arrived(), replicas.said()
        assert replicas.commits() == [2] * 6
    assert "Traceback" not in replicas.said()


@pytest.mark.slow
@pytest.mark.timeout(3600)
def test_replicas_are_killed_at_random_over_fifty_destinations(server: ApiServer, tmp_path: Path) -> None:
    minutes = float(os.environ.get("GITOPS_ROLLOUT_MINUTES", "2" if LONG else "0.5"))
    end, kills = time.monotonic() + 60 * minutes, 0
    with start_fleet(server, tmp_path, destinations=50, interval=30) as replicas:
        assert replicas.arrived(), replicas.said()
        while time.monotonic() < end:
            dead = replicas.kill()
            kills += 1
            replicas.change()
            assert replicas.arrived(), replicas.said()
            replicas.start(dead)
        assert replicas.commits() == [replicas.changes] * 50
    lost = replicas.said().count("PushRejected")
    print(f"{kills} kills, {replicas.changes} changes to 50 destinations each once, {lost} races lost")
    assert "Traceback" not in replicas.said()
