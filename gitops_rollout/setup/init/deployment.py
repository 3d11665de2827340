"""Handle `init --deploy`: check its options, add the installation to a proposal, and list its commands."""

import os
import re
import shlex
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cache, partial
from os.path import expanduser
from pathlib import Path

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.settings.installed import NAMESPACE
from gitops_rollout.api.settings.integrations import ClusterSettings
from gitops_rollout.api.settings.locations import repository_id, same_repository
from gitops_rollout.api.settings.parsing import read_settings
from gitops_rollout.api.settings.secret_files import find_key, list_files
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.infra.git.checkout import Checkout
from gitops_rollout.infra.git.local_trees import ask_checkout
from gitops_rollout.service.pipeline.settings_file import read_settings_document, read_written
from gitops_rollout.setup.deploy.installation import (
    LISTED_KINDS,
    SECRETS_SCRIPT,
    Installation,
    build_installation,
)
from gitops_rollout.setup.deploy.plan import PLAN_FILE, parse_plan
from gitops_rollout.setup.deploy.remote_access import KUBECONFIG_SCRIPT
from gitops_rollout.setup.deploy.self_sync import PlaceInSource
from gitops_rollout.setup.deploy.service import SETTINGS_FILE
from gitops_rollout.setup.deploy.sync import SyncTool, detect_sync_tool
from gitops_rollout.setup.live_cluster import read_cluster
from gitops_rollout.setup.planner import ReadCluster
from gitops_rollout.setup.proposal.home import HomeChoice, describe_home, list_installed
from gitops_rollout.setup.proposal.result import Proposal
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.survey.folders import SourceFiles
from gitops_rollout.source.survey.units import contains

_IMAGE = re.compile(r"([\w.-]+(:\d+)?/)?[a-z0-9][a-z0-9._/-]*(:\w[\w.-]*)?(@sha256:[0-9a-f]{64})?", re.ASCII)


@dataclass(frozen=True, slots=True)
class Target:
    """The user's choices for an installation."""

    folder: Path
    image: str | None
    tool: SyncTool | None
    read_cluster: ReadCluster = field(
        default_factory=lambda: cache(partial(read_cluster, more_kinds=LISTED_KINDS))
    )
    """Reads each cluster once, for both the proposal and the installation."""
    home: HomeChoice = field(default_factory=HomeChoice)

    def read_place(self, place: Object) -> ClusterFacts:
        if "context" not in place:
            return ClusterFacts()
        return self.read_cluster(ClusterSettings.model_validate(place))

    def read_pod_settings(self) -> Object:
        """Return the settings that an earlier run has written for the service's pod, if any."""
        file = self.folder / SETTINGS_FILE
        return mapping(read_settings_document(file)) if file.is_file() else {}

    def list_installed(self, settings: Object) -> tuple[str, ...]:
        """Return the names for the cluster in which an earlier run has put the service."""
        with suppress(OSError, ValueError):
            return (text(parse_plan((self.folder / PLAN_FILE).read_bytes()).home.place.get("context")),)
        return list_installed(self.read_pod_settings(), settings)


@dataclass(frozen=True, slots=True)
class Deployment:
    """An installation and the folder that it is written to."""

    folder: Path
    installation: Installation

    @property
    def files(self) -> dict[Path, str]:
        """The content of each file, by its path from the current folder."""
        return {self.folder / name: content for name, content in self.installation.files.items()}

    def commands(self) -> Iterator[str]:
        """Yield the commands that install it."""
        yield from self.protection_commands()
        yield from self.cluster_commands()

    def protection_commands(self) -> Iterator[str]:
        for script in self.installation.protection_scripts:
            yield f"sh {shlex.quote(str(self.folder / script))}  # needs ADMIN_TOKEN"

    def cluster_commands(self) -> Iterator[str]:
        kubectl, remotes = self.installation.kubectl, self.installation.remotes
        for remote in remotes:
            yield f"{remote.kubectl} apply -k {shlex.quote(str(self.folder / remote.folder))}"
        if remotes:
            yield f"sh {shlex.quote(str(self.folder / KUBECONFIG_SCRIPT))}"
        # Before the sync objects: an ApplicationSet that cannot read Git waits minutes before it tries again.
        yield f"sh {shlex.quote(str(self.folder / SECRETS_SCRIPT))}"
        for remote in remotes:
            for name in remote.sync_files:
                yield f"{remote.kubectl} apply -f {shlex.quote(str(self.folder / name))}"
        yield f"{kubectl} apply -k {shlex.quote(str(self.folder))}"
        yield f"{kubectl} -n {NAMESPACE} exec deploy/gitops-rollout -- gitops-rollout doctor"

    def to_json(self) -> Object:
        return {
            "folder": str(self.folder),
            "files": [*self.installation.files],
            "commands": [*self.commands()],
        }


def parse_target(
    folder: Path | None, image: str | None, tool: SyncTool | None, *, applies: bool, revises: bool = False
) -> Target | None:
    """Return None without `--deploy`. With `revises`, an earlier run wrote the folder. Raises BadSettings."""
    if folder is None:
        if image is not None or tool is not None:
            raise BadSettings("--image and --sync need --deploy")
        return None
    if tool is not None and applies:
        raise BadSettings("--sync cannot be combined with --apply: only one of them may apply the output")
    if image is not None and not _IMAGE.fullmatch(image):
        raise BadSettings("--image: write an image such as registry.example.com/gitops-rollout:0.1.0")
    folder = Path(expanduser(folder))
    if not revises and folder.exists() and (not folder.is_dir() or any(folder.iterdir())):
        raise BadSettings(f"--deploy: {folder} is not an empty folder; choose another, or delete it first")
    return Target(folder, image, tool)


def over_https(url: str) -> str:
    """Return the HTTPS address of an SSH remote, for a service that logs in with a token."""
    if not re.match(r"ssh://|[^/:]+:(?!//)", url):
        return url
    authority, _, path = repository_id(url).partition("/")
    return f"https://{authority.partition(':')[0]}/{path}.git"


def add_deployment(
    target: Target,
    proposal: Proposal,
    checkout: Checkout | None,
    source: SourceFiles | None = None,
    config: Path | None = None,
) -> tuple[Proposal, Deployment]:
    """Return the installation, and the proposal with its notes and the settings that it needs.

    `config` is the settings file, which the service of a new installation shares.
    """
    pipelines = read_settings(proposal.settings).pipelines
    for pipeline in pipelines:
        _check_folder(target.folder, pipeline, checkout)
    written = sequence(proposal.settings["pipelines"])
    home = target.home.choose(written, target.read_place)
    tool, synced = target.tool, [pipeline for pipeline in pipelines if not pipeline.apply]
    found = []
    if tool is not None and not synced:
        raise BadSettings("--sync: the settings have `apply: true`, so the service applies the output itself")
    if tool is None and synced:
        place = HomeChoice().choose([fields for fields in written if not at(fields, "apply")]) or home
        if tool := detect_sync_tool(target.read_place(place), synced[0].source.url):
            found.append(f"The cluster has {tool.display_name}, which will apply the output.")
    settings = _listing_folders_for_flux(proposal.settings) if tool is SyncTool.FLUX else proposal.settings
    source = source.with_files(proposal.files) if source else None
    installation = build_installation(
        settings,
        target.image,
        tool,
        target.read_place(home),
        proposal.probed_ports,
        source=source,
        home=home,
        read_place=target.read_place,
        settings_file=os.path.relpath(config, target.folder)
        if config and not _has_own_settings(target, checkout)
        else "",
        place=_locate_in_source(target.folder, config, checkout, pipelines),
        has_token=bool(os.environ.get("READ_TOKEN_FILE")),
    )
    notes = installation.notes
    extended = replace(
        proposal,
        settings=settings,
        found=tuple(dict.fromkeys((*proposal.found, *found, *notes.found))),
        assumed=tuple(dict.fromkeys((*proposal.assumed, *describe_home(home, written), *notes.assumed))),
        to_do=tuple(dict.fromkeys((*proposal.to_do, *notes.to_do))),
    )
    return extended, Deployment(target.folder, installation)


def _locate_in_source(
    folder: Path, config: Path | None, checkout: Checkout | None, pipelines: Sequence[Pipeline]
) -> PlaceInSource | None:
    """Return None unless the folder and the settings are on the one branch that all pipelines read."""
    if config is None or checkout is None or len({pipeline.source.branch for pipeline in pipelines}) > 1:
        return None
    paths = checkout.paths_of([folder, config])
    is_source = all(
        same_repository(over_https(checkout.url), over_https(each.source.url)) for each in pipelines
    )
    if not is_source or len(paths) != 2:
        return None
    files = list_files(read_written(config)) if config.is_file() else []
    return PlaceInSource(paths[0], paths[1], all(find_key(path) for _, path in files))


def _has_own_settings(target: Target, checkout: Checkout | None) -> bool:
    """An earlier installation keeps its copy, which may have edits, until its deletion is committed."""
    file = target.folder / SETTINGS_FILE
    if checkout is None or file.is_file():
        return file.is_file()
    return any(
        ask_checkout(checkout.root, "cat-file", "-t", f"HEAD:{path}") for path in checkout.paths_of([file])
    )


def _check_folder(folder: Path, pipeline: Pipeline, checkout: Checkout | None) -> None:
    """Refuse a folder that the pipeline reads: it would publish the service's own manifests."""
    if checkout is None or not same_repository(over_https(checkout.url), over_https(pipeline.source.url)):
        return
    for path in checkout.paths_of([folder]):
        for source_path in pipeline.source.paths:
            below = path.removeprefix(source_path).strip("/")
            is_hidden = any(part.startswith(".") for part in below.split("/"))
            if contains(source_path, path) and not is_hidden:
                raise BadSettings(
                    f"--deploy: pipeline {pipeline.name} reads {source_path or 'the whole repository'} and "
                    f"would publish {folder}. Choose a folder outside it, or one whose name starts with a dot"
                )


def _listing_folders_for_flux(settings: Object) -> Object:
    pipelines: list[Json] = [
        pipeline
        if at(pipeline, "apply")
        else {**mapping(pipeline), "output": {**mapping(at(pipeline, "output")), "flux": True}}
        for pipeline in sequence(settings["pipelines"])
    ]
    return {**settings, "pipelines": pipelines}
