"""Read the folder of `init --deploy`, and run its scripts and kubectl."""

import json
import os
import shlex
import shutil
import subprocess
import sysconfig
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from gitops_rollout.api.errors import BadSettings, Refused
from gitops_rollout.api.json_values import Object, mapping, sequence
from gitops_rollout.api.settings.installed import digest_layout
from gitops_rollout.api.settings.secret_files import KUBECONFIG
from gitops_rollout.api.text.masking import mask_text
from gitops_rollout.service.pipeline.settings_file import read_settings_document
from gitops_rollout.setup.deploy.plan import PLAN_FILE, InstallPlan, SitePlan, parse_plan
from gitops_rollout.setup.deploy.secrets_script import kubectl_for
from gitops_rollout.setup.deploy.self_sync import SELF_SYNC_FILE
from gitops_rollout.setup.proposal.home import find_kubeconfig

FIELD_MANAGER = "gitops-rollout-setup"
"""Flux removes the fields of kubectl's own managers, but not those of this one."""
_WRITE_AGAIN = "Delete it, run `gitops-rollout init --deploy {folder} --image IMAGE --commit`, and push"


@dataclass(frozen=True, slots=True)
class InstallFolder:
    path: Path
    plan: InstallPlan
    config: Path
    settings: Object
    """The content of `config`, with this machine's files."""

    @property
    def self_sync(self) -> Path | None:
        """The file of the objects that apply the folder; None if there is none, or the user deleted it."""
        return file if (file := self.path / SELF_SYNC_FILE).is_file() else None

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
        raise BadSettings(
            f"{path} was written for other pipelines or clusters than {config} has, "
            f"or by an earlier release. {remedy}"
        )
    if kubeconfig := find_kubeconfig(settings):
        home, *remotes = (
            replace(site, place={KUBECONFIG: os.path.expanduser(kubeconfig), **site.place})
            for site in (plan.home, *plan.remotes)
        )
        plan = replace(plan, home=home, remotes=tuple(remotes))
    return InstallFolder(path, plan, config, settings)


def describe_site(site: SitePlan) -> str:
    return f"context {site.place['context']}" if "context" in site.place else "kubectl's current context"


def try_kubectl(site: SitePlan, *arguments: str) -> subprocess.CompletedProcess[str]:
    return _run(_kubectl(site, *arguments), {})


def read_objects(site: SitePlan, *arguments: str) -> list[Object]:
    """Return the objects that `kubectl get` finds, unmasked. Raises Refused."""
    command = _kubectl(site, "get", *arguments, "--ignore-not-found", "--output=json")
    result = _run(command, {}, errors=subprocess.PIPE)
    if result.returncode:
        raise Refused(f"`{shlex.join(command)}` failed:\n{mask_text(result.stderr.strip())}")
    found = mapping(json.loads(result.stdout or '{"items": []}'))
    return [*map(mapping, sequence(found["items"]))] if "items" in found else [found]


def save_object(site: SitePlan, value: Object, manager: str = FIELD_MANAGER) -> None:
    """Unlike a client-side apply, this copies no value into an annotation. Raises Refused."""
    options = ("--server-side", "--force-conflicts", f"--field-manager={manager}", "--filename=-")
    _require(_run(_kubectl(site, "apply", *options), {}, json.dumps(value)))


def _kubectl(site: SitePlan, *arguments: str) -> list[str]:
    return [*shlex.split(kubectl_for({**site.place})), *arguments]


def run_kubectl(site: SitePlan, *arguments: str) -> str:
    """Return its output. Raises Refused."""
    return _require(try_kubectl(site, *arguments))


def _run(
    command: Sequence[str], variables: Mapping[str, str], given: str = "", errors: int = subprocess.STDOUT
) -> subprocess.CompletedProcess[str]:
    if shutil.which(command[0]) is None:
        raise Refused(f"there is no program {command[0]} on the PATH. Install it")
    return subprocess.run(
        command,
        env={**os.environ, **variables},
        input=given,
        stdout=subprocess.PIPE,
        stderr=errors,
        encoding="utf-8",
        errors="replace",
        check=False,
    )


def _require(result: subprocess.CompletedProcess[str]) -> str:
    output = mask_text(result.stdout.strip())
    if result.returncode:
        raise Refused(f"`{shlex.join(result.args)}` failed:\n{output}")
    return output
