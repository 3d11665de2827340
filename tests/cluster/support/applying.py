"""Run a pipeline with `apply: true` against a real API server, in a namespace of its own."""

import json
import os
import secrets
import subprocess
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import yaml

from gitops_rollout.api.settings.integrations import ClusterSettings
from gitops_rollout.cluster.apply.branch import BranchApplier
from gitops_rollout.cluster.apply.port import Applier
from gitops_rollout.cluster.apply.results import ApplyResult
from gitops_rollout.cluster.client.applier import KubernetesApplier
from gitops_rollout.infra.git.fast_import import CommitIdentity
from gitops_rollout.infra.git.remote import Remote
from gitops_rollout.infra.git.repository import open_repository
from gitops_rollout.output.listing import read_output
from tests import gitrepo
from tests.cli.shell import BIN, CommandResult, Team, create_team, run
from tests.reconcile.support.specs import serving
from tests.servers.api_server import TOKEN, Answer, ApiServer, wait_until
from tests.servers.crds import KTHENA, PLURALS, ROUTES, install_crds

ADMISSION = "/apis/admissionregistration.k8s.io/v1"
MERGE = "application/merge-patch+json"
GROUPS = {
    "ConfigMap": "api/v1",
    "ControllerRevision": "apis/apps/v1",
    "HTTPRoute": "apis/gateway.networking.k8s.io/v1",
    "ModelServing": "apis/workload.serving.volcano.sh/v1alpha1",
    "Service": "api/v1",
}


@dataclass(frozen=True)
class ApplyingPipeline:
    """A team's repositories and the namespace that they are applied to. Call it to run a CLI command."""

    team: Team
    server: ApiServer
    namespace: str
    records: str = ""
    """The namespace that holds the inventory. Empty means `namespace`."""
    overrides: dict[str, Any] = field(default_factory=dict)
    """Pipeline settings that replace the defaults."""

    def commit(self, files: dict[str, str | None]) -> None:
        """Commit specs to the source, moving them to the test's namespace. None deletes a file."""
        named = {name: self.local(text) if text is not None else None for name, text in files.items()}
        self.team.commit(named)

    def local(self, text: str) -> str:
        """Replace the namespace `serving` in a manifest with the test's namespace."""
        return text.replace("namespace: serving", f"namespace: {self.namespace}")

    def __call__(self, *command: str, token: str = TOKEN, port: int | None = None) -> CommandResult:
        """Run a CLI command with this cluster token. `port=1` makes the cluster unreachable."""
        return run(*command, "--config", self.settings(token, port))

    def once(self) -> Any:
        """Run one pass and return the `applied` section of its JSON report."""
        return self("once", "-o", "json").json["applied"]

    def settings(self, token: str = TOKEN, port: int | None = None) -> Path:
        """Write the kubeconfig and the settings file, and return the path of the settings."""
        kubeconfig = self.team.folder / "kubeconfig"
        kubeconfig.write_text(json.dumps(self.server.kubeconfig(token, port)), encoding="utf-8")
        pipeline = {
            "source": {"url": str(self.team.source)},
            "output": {"url": str(self.team.output)},
            "name": self.namespace,
            "kthena": "v1.1",
            "apply": True,
            "cluster": {
                "context": "test",
                "kubeconfig": str(kubeconfig),
                "namespace": self.records or self.namespace,
                "observe": False,
            },
            **self.overrides,
        }
        settings = {"cache": str(self.team.folder / "cache"), "timeout": "5s", "pipelines": [pipeline]}
        path = self.team.folder / "settings.yaml"
        path.write_text(yaml.safe_dump(settings), encoding="utf-8")
        return path

    def path(self, kind: str, name: str = "") -> str:
        """Return the API path of an object, or of its collection if there is no name."""
        return f"/{GROUPS[kind]}/namespaces/{self.namespace}/{PLURALS[kind]}{'/' if name else ''}{name}"

    def get(self, kind: str, name: str) -> Answer:
        return self.server.ask("GET", self.path(kind, name))

    def version(self, kind: str, name: str) -> str:
        return str(self.get(kind, name).body["metadata"]["resourceVersion"])

    def edit(self, kind: str, name: str, change: Any, manager: str = "kubectl-edit") -> None:
        """Patch a live object, as a user would with kubectl."""
        answer = self.server.ask("PATCH", f"{self.path(kind, name)}?fieldManager={manager}", change, MERGE)
        assert answer.status == 200, answer.message

    def objects(self) -> dict[str, Any]:
        """Return the objects in the namespace by kind/name, without the inventory."""
        return {
            f"{manifest['kind']}/{manifest['metadata']['name']}": manifest for manifest in self._objects()
        }

    def _objects(self) -> Iterator[Any]:
        for kind in GROUPS:
            answer = self.server.ask("GET", self.path(kind)).body
            for manifest in answer["items"]:
                if "gitops-rollout.io/pipeline" not in manifest["metadata"].get("labels", {}):
                    yield {"apiVersion": answer["apiVersion"], "kind": kind, **manifest}

    def numbers(self) -> dict[str, str]:
        """Return the resourceVersion of each object, to detect writes."""
        return {name: manifest["metadata"]["resourceVersion"] for name, manifest in self.objects().items()}

    def merge(self, step: str, token: str = TOKEN) -> None:
        """Approve a gate of the workload `chat`, and assert that the command succeeds."""
        approved = self("gate", "approve", "ms/chat", "-n", self.namespace, "--step", step, token=token)
        assert approved.code == 0, approved.err

    @contextmanager
    def refusing(self, name: str) -> Iterator[None]:
        """Make the API server reject the ModelServing with this name, as an admission webhook would."""
        policy_name = f"refuse-{self.namespace}"
        rule = {"apiGroups": ["*"], "apiVersions": ["*"], "operations": ["*"], "resources": ["modelservings"]}
        policy = {
            "matchConstraints": {"resourceRules": [rule]},
            "matchConditions": [{"name": "here", "expression": f"request.namespace == '{self.namespace}'"}],
            "validations": [
                {"expression": f"request.name != '{name}'", "message": f"{name} is refused here"},
            ],
        }
        parts = {
            "validatingadmissionpolicies": policy,
            "validatingadmissionpolicybindings": {"policyName": policy_name, "validationActions": ["Deny"]},
        }
        for plural, spec in parts.items():
            created = self.server.ask(
                "POST", f"{ADMISSION}/{plural}", {"metadata": {"name": policy_name}, "spec": spec}
            )
            assert created.status == 201, created.message
        value = yaml.safe_load(self.local(serving(name)))
        wait_until(lambda: self.server.apply(value, "modelservings", dry=True).status == 422)
        yield
        for plural in parts:
            self.server.ask("DELETE", f"{ADMISSION}/{plural}/{policy_name}")
        wait_until(lambda: self.server.apply(value, "modelservings", dry=True).status != 422)

    def type(self, command: str, program: Path) -> None:
        """Run a shell command that an error message suggests, against the test's pipeline and cluster."""
        settings, kubeconfig = self.settings(), self.team.folder / "kubeconfig"
        script = command.replace(" | ", f" --config {settings} | ").replace(
            "kubectl apply", f"kubectl --kubeconfig {kubeconfig} --context test apply"
        )
        env = {**os.environ, "PATH": f"{program}:{BIN}:{os.environ['PATH']}"}
        subprocess.run(["bash", "-euo", "pipefail", "-c", script], check=True, env=env)

    def output(self, files: dict[str, str | bytes | None]) -> None:
        """Commit directly to the output branch."""
        gitrepo.commit_files(self.team.output, "main", files)


def create_applying_pipeline(server: ApiServer, folder: Path) -> ApplyingPipeline:
    """Create the repositories, the CRDs and a new namespace. Nothing is published yet."""
    install_crds(server, KTHENA, *ROUTES)
    namespace = f"applied-{secrets.token_hex(4)}"
    server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": namespace}})
    return ApplyingPipeline(create_team(folder), server, namespace)


@contextmanager
def open_applier(team: ApplyingPipeline) -> Iterator[KubernetesApplier]:
    team.settings()
    settings = ClusterSettings(
        context="test", kubeconfig=str(team.team.folder / "kubeconfig"), namespace=team.namespace
    )
    with closing(KubernetesApplier(settings, team.namespace, team.team.folder / "seen", 20)) as cluster:
        yield cluster


def apply_output_head(team: ApplyingPipeline, cluster: Applier, clone: str = "mine") -> ApplyResult:
    """Apply the head of the output branch without running a pass first."""
    ref, at = "refs/heads/main", gitrepo.head(team.team.output) or ""
    remote = Remote(str(team.team.output))
    folder = team.team.folder / f"{clone}.git"
    with closing(open_repository(remote, folder, CommitIdentity("me", "me@x"))) as output:
        output.fetch({ref: at})
        return BranchApplier(read_output(output, at, "rollouts"), ref, cluster).run()


def pipeline_with_same_name(team: ApplyingPipeline, differing: str) -> ApplyingPipeline:
    """Return a second pipeline with the same name and cluster, and another repository, branch or root."""
    folder = team.team.folder / "second"
    folder.mkdir()
    output = {} if differing == "repository" else {"output": {"url": str(team.team.output), differing: "b"}}
    return replace(team, team=create_team(folder), overrides=output)


def codes(team: ApplyingPipeline) -> list[str]:
    return [error["code"] for error in team.once()["errors"]]


def notes(team: ApplyingPipeline) -> dict[str, str]:
    return dict(team.get("ConfigMap", "notes").body["data"])
