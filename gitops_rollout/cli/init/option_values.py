"""Parse the values of `init`'s options, and refuse those that do not go together."""

import os
import re
from collections.abc import Sequence
from pathlib import Path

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
