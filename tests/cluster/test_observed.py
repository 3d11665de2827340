"""What `status` says of a real API server: whether it holds what is published."""

import json
import secrets
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.cli.shell import Ran, Team, made, run
from tests.cli.test_examples import built
from tests.project.checkout import ROOT
from tests.servers.api_server import STRANGER, TOKEN, ApiServer
from tests.servers.definitions import KTHENA, PLURALS, defined

MERGE = "application/merge-patch+json"


@dataclass(frozen=True)
class Observed:
    """A pipeline that names a cluster, and that cluster."""

    team: Team
    server: ApiServer
    namespace: str

    @property
    def path(self) -> str:
        """Give where the server has the workload."""
        return f"/apis/workload.serving.volcano.sh/v1alpha1/namespaces/{self.namespace}/modelservings/chat"

    def commit(self, old: str = "", new: str = "") -> None:
        """Commit the first example in a namespace of its own, with one change."""
        for file in sorted((ROOT / "examples/01-first-rollout/specs").iterdir()):
            text = file.read_text(encoding="utf-8").replace(
                "namespace: serving", f"namespace: {self.namespace}"
            )
            self.team.commit({file.name: text.replace(old, new)})
        assert self.team("once").code == 0

    def look(self, token: str = TOKEN, port: int | None = None, *more: str) -> Ran:
        """Ask how things stand; the cluster is asked with this token."""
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
            "kthena": "main",
            "cluster": {"context": "test", "kubeconfig": str(kubeconfig), "observe": False},
        }
        return {"cache": str(team.folder / "cache"), "timeout": "5s", "pipelines": [pipeline]}

    def applied(self, token: str = TOKEN, port: int | None = None) -> tuple[str, str, str]:
        """Give what is known of the only workload."""
        (workload,) = self.look(token, port, "-o", "json").json["workloads"]
        (told,) = [one for one in workload["conditions"] if one["type"] == "Applied"]
        return told["status"], told["reason"], told["message"]

    def sync(self) -> None:
        """Apply the newest commit, as Flux does."""
        folder = self.team.folder / "built"
        folder.mkdir()
        for one in built(self.team.output, folder)[0]:
            answer = self.server.apply(one, PLURALS[one["kind"]])
            assert answer.status in (200, 201), answer.message


@pytest.fixture
def seen(server: ApiServer, tmp_path: Path) -> Observed:
    """The first example, published and not applied."""
    defined(server, KTHENA)
    namespace = f"watched-{secrets.token_hex(4)}"
    server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": namespace}})
    found = Observed(made(tmp_path), server, namespace)
    found.commit()
    return found


def test_what_nobody_has_applied_yet_waits_for_a_sync(seen: Observed) -> None:
    assert seen.applied() == (
        "False",
        "WaitingForSync",
        "ModelServing/chat is not in the cluster, and 1 more",
    )


def test_what_is_applied_is_seen_and_said_in_each_form(seen: Observed) -> None:
    seen.sync()
    assert seen.applied() == ("True", "Applied", "the cluster runs what is published")
    assert "CLUSTER" in seen.look().out
    assert (
        "  cluster: the cluster runs what is published\n"
        in seen.look(TOKEN, None, "ms/chat", "-n", seen.namespace).out
    )


def test_an_edit_is_named_with_who_made_it(seen: Observed) -> None:
    seen.sync()
    edited = f"{seen.path}?fieldManager=kubectl-edit"
    assert seen.server.ask("PATCH", edited, {"spec": {"replicas": 1}}, MERGE).status == 200
    said = "ModelServing/chat: spec.replicas is 1 and not 4, written by kubectl-edit"
    assert seen.applied() == ("False", "Drifted", said)


def test_a_newer_commit_waits_for_its_sync(seen: Observed) -> None:
    seen.sync()
    seen.commit("replicas: 4", "replicas: 6")
    status, reason, message = seen.applied()
    assert (status, reason) == ("False", "WaitingForSync")
    assert "holds change 1 of ModelServing/chat, and change 2 is published" in message


def test_what_a_cluster_does_not_tell_is_unknown(seen: Observed) -> None:
    seen.sync()
    assert seen.applied("wrong")[::2] == (
        "Unknown",
        "cannot read the cluster: it refuses our credentials",
    )
    status, _, message = seen.applied(STRANGER)
    assert (status, "our account may not get" in message) == ("Unknown", True)
    status, _, message = seen.applied(port=1)
    assert (status, "it does not answer" in message) == ("Unknown", True)


def test_a_context_that_is_not_there_is_one_clear_error(seen: Observed) -> None:
    seen.look()
    settings = seen.team.folder / "settings.yaml"
    settings.write_text(
        settings.read_text(encoding="utf-8").replace("context: test", "context: other"), encoding="utf-8"
    )
    ran = run("status", "--config", settings)
    assert (ran.code, "other" in ran.err, "Traceback" in ran.err) == (2, True, False)
