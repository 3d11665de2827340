"""A service whose gates are pull requests, driven through its settings file and the command line."""

from dataclasses import dataclass, field
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import yaml

from gitops_rollout.api.pull_request import PullRequest, PullRequestState
from gitops_rollout.cli import delivery
from tests import gitrepo
from tests.cli.shell import CommandResult, run
from tests.forge.support.testbed import ForgeTestbed
from tests.reconcile.support.specs import serving

STABLE, BAD = "engine:1", "engine:bad"


@dataclass
class Installation:
    """One pipeline below `folder`. `extra` and `forge_extra` are added to its settings."""

    folder: Path
    ground: ForgeTestbed
    extra: dict[str, Any] = field(default_factory=dict)
    forge_extra: dict[str, Any] = field(default_factory=dict)
    passes: list[CommandResult] = field(default_factory=list)

    @property
    def source(self) -> Path:
        return self.folder / "source.git"

    def settings(self, name: str, token_file: object, **more: object) -> Path:
        """Write a settings file with a token file and a cache of its own."""
        terms = self.ground.terms
        forge = {"type": str(terms.kind), "url": terms.url, "repository": terms.repository}
        forge |= {"tokenFile": str(token_file)} | ({"caFile": terms.ca_file} if terms.ca_file else {})
        pipeline: dict[str, Any] = {"source": {"url": str(self.source)}, "output": {"url": self.ground.url}}
        if self.ground.url.startswith("http"):
            pipeline["credentials"] = {"output": {"passwordFile": str(token_file)}}
        pipeline |= {"kthena": "v1.1", "forge": forge | self.forge_extra, **self.extra}
        path = self.folder / f"{name}.yaml"
        cache = str(self.folder / "caches" / name)
        path.write_text(yaml.safe_dump({"cache": cache, "pipelines": [pipeline], **more}))
        return path

    def as_service(self, *words: str) -> CommandResult:
        """Run a command with the service's credentials."""
        return run(*words, "--config", self.settings("service", getattr(self.ground.terms.token, "file", "")))

    def as_person(self, token: str, *words: str, **more: object) -> CommandResult:
        """Run a command on a laptop that has the settings, but none of the service's files."""
        settings = self.settings("laptop", "/run/secrets/missing", **more)
        (self.folder / "own-token").write_text(token)
        own = ("--token-file", self.folder / "own-token", "--cache", self.folder / "caches" / "laptop")
        return run(*words, "--config", settings, *own)

    def serve(self) -> CommandResult:
        """Run one pass of the service."""
        self.passes.append(self.as_service("once"))
        return self.passes[-1]

    def serve_while_commands_wait(self, patch: pytest.MonkeyPatch) -> None:
        """Replace the clock of a command that waits for an answer: each pause is a pass and a minute."""
        clock = SimpleNamespace(monotonic=lambda: 60.0 * len(self.passes), sleep=lambda _: self.serve())
        patch.setattr(delivery, "time", clock)

    def offer(self, image: str, policies: dict[str, str]) -> None:
        """Commit an image for workloads, given with the names of their policies."""
        specs = {
            f"specs/{name}.yaml": serving(name, image, policy=policy) for name, policy in policies.items()
        }
        gitrepo.commit_files(self.source, "main", specs)

    def gates(self, name: str, state: PullRequestState | None = None) -> list[PullRequest]:
        """Return a workload's pull requests, the newest first."""
        matching = [gate for gate in self.ground.forge.latest() if f"/ms-{name}/" in gate.branch]
        return sorted(
            (gate for gate in matching if state in (None, gate.state)), key=lambda gate: -gate.number
        )

    def read(self, name: str, file: str) -> Any:
        return yaml.safe_load(gitrepo.read(self.ground.bare, "main", f"rollouts/serving/{name}/{file}"))

    def image(self, name: str) -> str:
        (role,) = self.read(name, "capacity/modelserving.yaml")["spec"]["template"]["roles"]
        return str(role["entryTemplate"]["spec"]["containers"][0]["image"])

    def is_restored(self, name: str) -> bool:
        """Return whether stable is published, and no gate can bring the candidate back."""
        return self.image(name) == STABLE and not self.read(name, "rollout.yaml")["state"].get("offered")


def workload_args(name: str) -> tuple[str, ...]:
    return (f"ms/{name}", "-n", "serving")
