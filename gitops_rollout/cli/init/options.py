"""Declare and parse the options of `init`."""

import os
import re
from collections.abc import Sequence
from pathlib import Path
from typing import Annotated

import typer

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.gateway_profiles import PROFILES
from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.settings.locations import normalize_folder
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.cli.options import expand_home, parsing_option
from gitops_rollout.infra.git.checkout import Checkout
from gitops_rollout.setup.deploy.sync import SyncTool
from gitops_rollout.setup.init.earlier_run import split_label, split_prometheus
from gitops_rollout.setup.live_cluster import current_context
from gitops_rollout.setup.planner import parse_pipeline
from gitops_rollout.setup.proposal.result import Request
from gitops_rollout.source.derivation.routes import GatewayChoice

OWN_OUTPUT_BRANCH = "rollouts"
"""The output branch if the source repository also holds the output."""
_GIT, _CLUSTER, _POLICY = "Repositories", "Cluster", "Proposed policies"
_DEPLOY = "Installation"


def _option(flag: str, metavar: str | None, panel: str, description: str) -> object:
    return typer.Option(flag, metavar=metavar, help=description, rich_help_panel=panel)


Source = Annotated[
    str | None, typer.Argument(help="URL or path of the spec repository (default: this checkout's origin)")
]
Output = Annotated[
    str | None,
    typer.Argument(
        help=f"URL or path of the output repository (default: branch {OWN_OUTPUT_BRANCH} of the source)"
    ),
]
Config = Annotated[Path, typer.Option("--config", "-c", help="Settings file to write", callback=expand_home)]
Paths = Annotated[
    list[str] | None,
    _option("--path", "FOLDER", _GIT, "Folder with specs; may be repeated (default: detected)"),
]
SourceBranch = Annotated[
    str | None,
    _option("--source-branch", "BRANCH", _GIT, "Branch with the specs (default: the default branch)"),
]
OutputBranch = Annotated[
    str | None, _option("--output-branch", "BRANCH", _GIT, "Branch that Argo CD or Flux applies")
]
PasswordFile = Annotated[
    Path | None,
    _option("--password-file", "FILE", _GIT, "File with a token for both repositories, over HTTPS"),
]
GitHubApp = Annotated[
    str | None, _option("--github-app", "ID", _GIT, "Client ID of a GitHub App to use instead of a token")
]
KeyFile = Annotated[Path | None, _option("--key-file", "FILE", _GIT, "Private key of that GitHub App")]
CaFile = Annotated[
    Path | None, _option("--ca-file", "FILE", _GIT, "Certificate authority of a private Git server or forge")
]
Forge = Annotated[
    str | None,
    _option("--forge", "TYPE", _GIT, "Open gates as pull requests: github, gitlab, gitea or forgejo"),
]
Namespace = Annotated[
    str | None,
    typer.Option("--namespace", "-n", help="Namespace of manifests that name none", rich_help_panel=_CLUSTER),
]
Contexts = Annotated[
    list[str] | None,
    _option(
        "--context", "[PIPELINE=]NAME", _CLUSTER, "Kubeconfig context to inspect and observe; may be repeated"
    ),
]
SyncContexts = Annotated[
    list[str] | None,
    _option("--sync-context", "[PIPELINE=]NAME", _CLUSTER, "Context of a central Argo CD or Flux"),
]
ServiceContext = Annotated[
    str | None,
    _option(
        "--service-context",
        "NAME",
        _DEPLOY,
        "Context to run the service in (default: the sync tool's, or the first in production)",
    ),
]
Kubeconfig = Annotated[
    Path | None,
    _option("--kubeconfig", "FILE", _CLUSTER, "Kubeconfig; alone, it selects its current context"),
]
Prometheus = Annotated[
    list[str] | None,
    _option(
        "--prometheus",
        "[PIPELINE=]URL",
        _CLUSTER,
        "Prometheus for the checks; may be repeated (default: detected in the cluster)",
    ),
]
PrometheusLabels = Annotated[
    list[str] | None,
    _option(
        "--prometheus-label",
        "[PIPELINE=]NAME=VALUE",
        _CLUSTER,
        "Label of a cluster's series in a shared Prometheus (default: detected)",
    ),
]
First = Annotated[
    str | None,
    _option(
        "--first", "PIPELINE", _CLUSTER, "Production cluster to start in (default: a canary, or the smallest)"
    ),
]
Apply = Annotated[
    bool, _option("--apply", None, _CLUSTER, "Let the service apply the output, without Argo CD or Flux")
]
Gateway = Annotated[
    str, _option("--gateway", "[NAMESPACE/]NAME", _POLICY, "Gateway for new routes, instead of a Service")
]
Implementation = Annotated[
    str, _option("--gateway-implementation", "NAME", _POLICY, f"One of {', '.join(PROFILES)}")
]
Hostname = Annotated[
    str, _option("--hostname", "HOST", _POLICY, "Hostname of new routes, such as {name}.example.com")
]
Frontends = Annotated[
    list[str] | None,
    _option("--frontend", "NAME", _POLICY, "Component of a graph that its new route leads to"),
]
SpareGpus = Annotated[
    int | None,
    typer.Option(
        "--spare-gpus",
        metavar="N",
        min=0,
        help="GPUs that a rollout may add (default: the cluster's free GPUs)",
        rich_help_panel=_POLICY,
    ),
]
FetchCharts = Annotated[
    bool,
    _option(
        "--fetch-charts", None, _POLICY, "Fetch the remote charts of model servers, and let passes do so"
    ),
]
ChartLogin = Annotated[
    list[str] | None,
    _option(
        "--chart-login",
        "URL=FOLDER",
        _POLICY,
        "Allow a private chart repository; FOLDER has username and password, or ca.crt",
    ),
]
AcceptDowntime = Annotated[
    bool | None,
    _option(
        "--accept-downtime/--no-accept-downtime",
        None,
        _POLICY,
        "Stop a single replica first if a second cannot run (default: ask in a terminal if GPUs are short)",
    ),
]
Automatic = Annotated[
    bool, _option("--automatic", None, _POLICY, "Advance without approvals while the checks pass")
]
ApproveOnce = Annotated[
    bool, _option("--approve-once", None, _POLICY, "Let one merge approve all steps of a rollout")
]
Policy = Annotated[
    bool | None,
    _option(
        "--policy/--no-policy", None, _POLICY, "Write the policies even if OUTPUT is named, or propose none"
    ),
]
Deploy = Annotated[
    Path | None,
    _option(
        "--deploy", "FOLDER", _DEPLOY, "Also write the manifests that run the service and sync its output"
    ),
]
Image = Annotated[str | None, _option("--image", "IMAGE", _DEPLOY, "The service's image in your registry")]
Sync = Annotated[
    str | None, _option("--sync", "TOOL", _DEPLOY, "flux or argocd (default: detected in the cluster)")
]
Commit = Annotated[bool, typer.Option("--commit", help="Commit the new files, and nothing else; never push")]
DryRun = Annotated[bool, typer.Option("--dry-run", help="Print the files instead of writing them")]


def absolute(file: Path | None) -> str | None:
    return None if file is None else str(expand_home(file).absolute())


def parse_chart_logins(logins: Sequence[str]) -> list[Json]:
    """Return the entries of `chartRepositories`. Raises BadSettings."""
    entries: list[Json] = []
    names = {"usernameFile": "username", "passwordFile": "password", "caFile": "ca.crt"}
    for login in logins:
        url, _, folder = login.partition("=")
        paths = {field: Path(folder, name).expanduser() for field, name in names.items()}
        files = {field: str(path.absolute()) for field, path in paths.items() if folder and path.is_file()}
        if not files:
            raise BadSettings(
                "--chart-login: write URL=FOLDER, with the files username and password, or ca.crt"
            )
        entries.append({"url": url, **files})
    return entries


def parse_credentials(password_file: Path | None, app: str | None, key_file: Path | None) -> Object | None:
    """Return the setting `credentials`, which are the same for both repositories."""
    if (app is None) != (key_file is None):
        raise BadSettings("--github-app and --key-file belong together")
    if app is not None and password_file is not None:
        raise BadSettings("--github-app cannot be combined with --password-file")
    if app is None and password_file is None:
        return None
    as_app: Object = {"githubApp": {"id": app, "keyFile": absolute(key_file)}}
    login: Object = {"passwordFile": absolute(password_file)} if app is None else as_app
    return {"source": login, "output": login}


def parse_sync(name: str | None) -> SyncTool | None:
    try:
        return None if name is None else SyncTool(re.sub(r"[-_ ]", "", name.lower()))
    except ValueError:
        raise BadSettings(f"--sync: write {' or '.join(SyncTool)}") from None


def parse_paths(paths: Sequence[str], checkout: Checkout | None) -> tuple[str, ...]:
    """Return folders of the repository. In a checkout, a path may also start from the current folder."""
    folders = []
    for path in paths:
        local = Path(path).resolve()
        is_local = checkout is not None and local.is_dir() and local.is_relative_to(checkout.root.resolve())
        folder = os.path.relpath(local, checkout.root.resolve()) if checkout and is_local else path
        with parsing_option("--path"):
            folders.append(normalize_folder(folder))
    return tuple(dict.fromkeys(folders))


def parse_clusters(contexts: Sequence[str], kubeconfig: str | None) -> dict[str, Object]:
    if kubeconfig and not contexts:
        contexts = [f"={current_context(kubeconfig)}"]
    return parse_contexts("--context", contexts, kubeconfig)


def parse_contexts(flag: str, contexts: Sequence[str], kubeconfig: str | None) -> dict[str, Object]:
    clusters: dict[str, Object] = {}
    for argument in contexts:
        pipeline, name = argument.split("=", 1) if "=" in argument else ("", argument)
        if pipeline in clusters or not name:
            raise BadSettings(f"{flag}: name one context, or one PIPELINE=CONTEXT for each pipeline")
        clusters[pipeline] = {"context": name, **({"kubeconfig": kubeconfig} if kubeconfig else {})}
    return clusters


def parse_prometheus(arguments: Sequence[str], pipeline: Object) -> dict[str, str]:
    urls = dict(map(split_prometheus, arguments))
    if len(urls) < len(arguments) or not all(urls.values()):
        raise BadSettings("--prometheus: name one URL, or one PIPELINE=URL for each pipeline")
    for url in urls.values():
        validate_pipeline({**pipeline, "metrics": {"url": url}})
    return urls


def parse_labels(arguments: Sequence[str]) -> dict[str, Object]:
    labels: dict[str, Object] = {}
    for pipeline, name, value in map(split_label, arguments):
        if labels.setdefault(pipeline, {}).setdefault(name, value) != value:
            raise BadSettings(f"--prometheus-label: {name} has two values; write PIPELINE={name}=VALUE")
    return labels


def parse_gateway(gateway: str, implementation: str, hostname: str) -> GatewayChoice:
    if gateway and not re.fullmatch(r"([a-z0-9][-a-z0-9]*/)?[a-z0-9][-a-z0-9.]*", gateway):
        raise BadSettings("--gateway: write NAME or NAMESPACE/NAME, in lower case")
    if implementation and implementation.lower() not in PROFILES:
        raise BadSettings(f"--gateway-implementation: write one of {', '.join(PROFILES)}")
    if hostname and not re.fullmatch(r"(\*\.)?([-a-z0-9.]|\{name\}|\{namespace\})+", hostname):
        raise BadSettings("--hostname: write a lower-case hostname, which may contain {name} and {namespace}")
    namespace, _, name = gateway.rpartition("/")
    return GatewayChoice(name, namespace, implementation.lower(), hostname)


def check_combination(request: Request, *, commits: bool, is_dry_run: bool) -> None:
    if commits and is_dry_run:
        raise BadSettings("--commit cannot be combined with --dry-run")
    if commits and not request.has_checkout:
        raise BadSettings("--commit needs a checkout of the source; run init in one")
    if request.applies and request.sync_clusters:
        raise BadSettings("--sync-context cannot be combined with --apply, which needs no sync tool")
    if request.approves_once and (request.automatic or not request.proposes_policies):
        raise BadSettings("--approve-once cannot be combined with --automatic or --no-policy")
    for flag, is_set in (
        ("--automatic", request.automatic),
        ("--approve-once", request.approves_once),
        ("--apply", request.applies),
        ("--sync-context", bool(request.sync_clusters)),
    ):
        if is_set and not request.clusters:
            raise BadSettings(f"{flag} needs a cluster; add --context")
    for flag, is_set in (
        ("--automatic, --gateway or --hostname", request.automatic or request.gateway != GatewayChoice()),
        ("--frontend", bool(request.frontends)),
        ("--spare-gpus", request.spare_gpus is not None),
        ("--accept-downtime", request.accepts_downtime),
    ):
        if is_set and not request.proposes_policies:
            raise BadSettings(f"--no-policy cannot be combined with {flag}")


_OPTION_BY_SETTING = {
    "source.url": "SOURCE",
    "source.branch": "--source-branch",
    "output.url": "OUTPUT",
    "output.branch": "--output-branch",
    "defaultNamespace": "--namespace",
    "metrics.url": "--prometheus",
    "forge.type": "--forge",
}


def validate_pipeline(fields: Object) -> Pipeline:
    """Validate the settings that the options give. Raises BadSettings, which names the option."""
    try:
        return parse_pipeline(fields)
    except BadSettings as error:
        message = str(error)
    for setting, option in _OPTION_BY_SETTING.items():
        message = message.replace(f"pipelines[0].{setting}:", f"{option}:")
    raise BadSettings(message.replace("pipelines[0]: ", ""))
