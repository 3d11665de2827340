"""Read the folder of `init --deploy`, and run its scripts and kubectl."""

import os
import shlex
import shutil
import subprocess
import sysconfig
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from gitops_rollout.api.errors import BadSettings, Refused
from gitops_rollout.api.json_values import Object, mapping
from gitops_rollout.api.text.masking import mask_text
from gitops_rollout.service.pipeline.settings_file import read_settings_document
from gitops_rollout.setup.deploy.plan import PLAN_FILE, InstallPlan, SitePlan, digest_layout, parse_plan
from gitops_rollout.setup.deploy.secrets_script import kubectl_for

_WRITE_AGAIN = "Delete it, run `gitops-rollout init --deploy {folder} --image IMAGE --commit`, and push"


@dataclass(frozen=True, slots=True)
class InstallFolder:
    path: Path
    plan: InstallPlan
    config: Path
    settings: Object
    """The content of `config`."""

    def run_script(self, name: str, variables: Mapping[str, str] | None = None) -> str:
        """Return its output. Raises Refused."""
        # A script may call this tool, which need not be on the PATH.
        tool = shutil.which("gitops-rollout", path=sysconfig.get_path("scripts")) or "gitops-rollout"
        own = {"GITOPS_ROLLOUT": tool, "SETTINGS_FILE": str(self.config)}
        return _require(_run(["sh", str(self.path / name)], {**own, **(variables or {})}))


def open_folder(path: Path, config: Path) -> InstallFolder:
    """Raises BadSettings unless the folder was written for these settings."""
    remedy = _WRITE_AGAIN.format(folder=shlex.quote(str(path)))
    if not path.is_dir():
        raise BadSettings(
            f"there is no folder {path}. Name the one that `gitops-rollout init --deploy` wrote"
        )
    try:
        plan = parse_plan((path / PLAN_FILE).read_bytes())
    except OSError, ValueError:
        raise BadSettings(f"{path} has no readable {PLAN_FILE}, as before version 0.6.0. {remedy}") from None
    settings = mapping(read_settings_document(config))
    if digest_layout(settings) != plan.layout:
        raise BadSettings(f"{path} was written for other pipelines or clusters than {config} has. {remedy}")
    return InstallFolder(path, plan, config, settings)


def describe_site(site: SitePlan) -> str:
    return f"context {site.place['context']}" if "context" in site.place else "kubectl's current context"


def try_kubectl(site: SitePlan, *arguments: str) -> subprocess.CompletedProcess[str]:
    return _run([*shlex.split(kubectl_for({**site.place})), *arguments], {})


def run_kubectl(site: SitePlan, *arguments: str) -> str:
    """Return its output. Raises Refused."""
    return _require(try_kubectl(site, *arguments))


def _run(command: Sequence[str], variables: Mapping[str, str]) -> subprocess.CompletedProcess[str]:
    if shutil.which(command[0]) is None:
        raise Refused(f"there is no program {command[0]} on the PATH. Install it")
    return subprocess.run(
        command,
        env={**os.environ, **variables},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        encoding="utf-8",
        errors="replace",
        check=False,
    )


def _require(result: subprocess.CompletedProcess[str]) -> str:
    output = mask_text(result.stdout.strip())
    if result.returncode:
        raise Refused(f"`{shlex.join(result.args)}` failed:\n{output}")
    return output
