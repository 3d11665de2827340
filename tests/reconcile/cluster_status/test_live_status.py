"""Test that `status` reports whether a real API server holds the published objects."""

import json
import secrets
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.cli.shell import CommandResult, Team, create_team, run
from tests.cli.support.builds import build_every_commit
from tests.project.checkout import ROOT
from tests.servers.api_server import TOKEN, UNPRIVILEGED_TOKEN, ApiServer
from tests.servers.crds import KTHENA, PLURALS, install_crds

MERGE = "application/merge-patch+json"


@dataclass(frozen=True)
class ObservedPipeline:
    """A pipeline with `cluster:` in its settings, and that cluster."""

    team: Team
    server: ApiServer
    namespace: str

    @property
    def path(self) -> str:
        """Return the API path of the workload."""
        return f"/apis/workload.serving.volcano.sh/v1alpha1/namespaces/{self.namespace}/modelservings/chat"

    def commit(self, old: str = "", new: str = "") -> None:
        """Commit and publish example 01 in the test's namespace, with `old` replaced by `new`."""
        for file in sorted((ROOT / "examples/14-in-place/specs").iterdir()):
            text = file.read_text(encoding="utf-8").replace(
                "namespace: serving", f"namespace: {self.namespace}"
            )
            self.team.commit({file.name: text.replace(old, new)})
        assert self.team("once").code == 0

    def run_status(self, token: str = TOKEN, port: int | None = None, *more: str) -> CommandResult:
        """Run `status` with this cluster token."""
        kubeconfig = self.team.folder / "kubeconfig"
        kubeconfig.write_text(json.dumps(self.server.kubeconfig(token, port)), encoding="utf-8")
        settings = self.team.folder / "settings.yaml"
        settings.write_text(yaml.safe_dump(self._settings(kubeconfig)), encoding="utf-8")
        return run("status", *more, "--config", settings)

    def _settings(self, kubeconfig: Path) -> Any:
        team = self.team
        pipeline = {
            "source": {"url": str(team.source)},
            "output": {"url": str(team.output)},
            "kthena": "v1.1",
            "cluster": {"context": "test", "kubeconfig": str(kubeconfig), "observe": False},
        }
        return {"cache": str(team.folder / "cache"), "timeout": "5s", "pipelines": [pipeline]}

    def applied(self, token: str = TOKEN, port: int | None = None) -> tuple[str, str, str]:
        """Return the status, reason and message of the workload's `Applied` condition."""
        (workload,) = self.run_status(token, port, "-o", "json").json["workloads"]
        (applied,) = [condition for condition in workload["conditions"] if condition["type"] == "Applied"]
        return applied["status"], applied["reason"], applied["message"]

    def sync(self) -> None:
        """Apply the newest commit, as Flux does."""
        folder = self.team.folder / "built"
        folder.mkdir()
        for manifest in build_every_commit(self.team.output, folder)[0]:
            answer = self.server.apply(manifest, PLURALS[manifest["kind"]])
            assert answer.status in (200, 201), answer.message


@pytest.fixture
def seen(server: ApiServer, tmp_path: Path) -> ObservedPipeline:
    """The first example, published and not applied."""
    install_crds(server, KTHENA)
    namespace = f"watched-{secrets.token_hex(4)}"
    server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": namespace}})
    pipeline = ObservedPipeline(create_team(tmp_path), server, namespace)
    pipeline.commit()
    return pipeline


def test_an_unapplied_workload_waits_for_a_sync(seen: ObservedPipeline) -> None:
    assert seen.applied() == (
        "False",
        "WaitingForSync",
        "ModelServing/chat is not in the cluster, and 1 more",
    )


def test_an_applied_workload_is_reported_in_json_table_and_detail(seen: ObservedPipeline) -> None:
    seen.sync()
    assert seen.applied() == ("True", "Applied", "the cluster matches the output branch")
    assert "0/4 ready" in seen.run_status().out
    assert (
        "Cluster: the cluster matches the output branch\n"
        in seen.run_status(TOKEN, None, "ms/chat", "-n", seen.namespace).out
    )


def test_drift_is_reported_with_its_field_manager(seen: ObservedPipeline) -> None:
    seen.sync()
    edited = f"{seen.path}?fieldManager=kubectl-edit"
    assert seen.server.ask("PATCH", edited, {"spec": {"replicas": 1}}, MERGE).status == 200
    message = "ModelServing/chat: spec.replicas is 1 and not 4, written by kubectl-edit"
    assert seen.applied() == ("False", "Drifted", message)


def test_a_newer_commit_waits_for_its_sync(seen: ObservedPipeline) -> None:
    seen.sync()
    seen.commit("replicas: 4", "replicas: 6")
    status, reason, message = seen.applied()
    assert (status, reason) == ("False", "WaitingForSync")
    assert "holds change 1 of ModelServing/chat, and change 2 is published" in message


def test_an_unreadable_cluster_makes_the_status_unknown(seen: ObservedPipeline) -> None:
    seen.sync()
    assert seen.applied("wrong")[::2] == (
        "Unknown",
        "cannot read the cluster: it refuses the credentials",
    )
    status, _, message = seen.applied(UNPRIVILEGED_TOKEN)
    assert (status, "this account may not access" in message) == ("Unknown", True)
    status, _, message = seen.applied(port=1)
    assert (status, "it does not answer" in message) == ("Unknown", True)


def test_a_missing_kubeconfig_context_is_a_clear_error(seen: ObservedPipeline) -> None:
    seen.run_status()
    settings = seen.team.folder / "settings.yaml"
    settings.write_text(
        settings.read_text(encoding="utf-8").replace("context: test", "context: other"), encoding="utf-8"
    )
    ran = run("status", "--config", settings)
    assert (ran.code, "other" in ran.err, "Traceback" in ran.err) == (2, True, False)
