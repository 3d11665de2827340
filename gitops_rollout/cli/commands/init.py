"""The `init` command: inspect the specs and a cluster, then write settings and canary policies."""

import os
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

from gitops_rollout.api.json_values import Object, mapping
from gitops_rollout.api.settings.settings import ConfigMapMode, Settings
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.cli.init import options, printing
from gitops_rollout.cli.init.deployment import Target, add_deployment, over_https, parse_target
from gitops_rollout.cli.init.editor_support import SCHEMA_FOLDER, link_schemas, list_missing_schemas
from gitops_rollout.cli.init.next_steps import COMMIT_MESSAGE, PROPOSAL_FOLDER, NextSteps
from gitops_rollout.cli.options import (
    DynamoOption,
    DynamoVersionOption,
    FormatOption,
    KthenaOption,
    OutputFormat,
)
from gitops_rollout.cli.printing import console
from gitops_rollout.cli.selection import (
    absolute_repository_url,
    parse_dynamo_option,
    parse_dynamo_version_option,
    parse_kthena_option,
)
from gitops_rollout.documents.emit import emit
from gitops_rollout.errors import BadSettings, Refused
from gitops_rollout.git.user_checkout import commit_new_files
from gitops_rollout.onboarding.live_cluster import read_cluster
from gitops_rollout.onboarding.planner import ReadCluster, propose
from gitops_rollout.onboarding.proposal.result import Proposal, Request
from gitops_rollout.onboarding.proposal.routes import GatewayChoice
from gitops_rollout.onboarding.proposal.summary import summarize
from gitops_rollout.onboarding.repository import OpenedSource, locate_checkout, open_specs
from gitops_rollout.onboarding.survey import SourceFiles
from gitops_rollout.pipeline.settings_file import (
    DEFAULT_SETTINGS_FILE,
    load_limits,
    load_settings,
    read_settings_document,
)

_REMOTE_TIMEOUT = 20
_SETTINGS_ONLY_TIMEOUT = 8
"""Seconds to wait for the source if only the settings are written, which can do without it."""
_MAX_LISTED_FILES = 8
_INDEPENDENT_OF_SETTINGS = frozenset({"config", "form", "commit", "dry_run", "deploy", "image", "sync"})
"""The parameters of `init` that still have an effect once the settings exist."""


def init(
    source: options.Source = None,
    output: options.Output = None,
    config: options.Config = DEFAULT_SETTINGS_FILE,
    kthena: KthenaOption = None,
    form: FormatOption = OutputFormat.TEXT,
    *,
    dynamo: DynamoOption = None,
    dynamo_version: DynamoVersionOption = None,
    path: options.Paths = None,
    source_branch: options.SourceBranch = None,
    output_branch: options.OutputBranch = None,
    password_file: options.PasswordFile = None,
    ca_file: options.CaFile = None,
    forge: options.Forge = None,
    namespace: options.Namespace = None,
    context: options.Contexts = None,
    kubeconfig: options.Kubeconfig = None,
    prometheus: options.Prometheus = None,
    apply: options.Apply = False,
    gateway: options.Gateway = "",
    gateway_implementation: options.Implementation = "",
    hostname: options.Hostname = "",
    frontend: options.Frontends = None,
    automatic: options.Automatic = False,
    approve_once: options.ApproveOnce = False,
    policy: options.Policy = None,
    commit: options.Commit = False,
    dry_run: options.DryRun = False,
    github_app: options.GitHubApp = None,
    key_file: options.KeyFile = None,
    deploy: options.Deploy = None,
    image: options.Image = None,
    sync: options.Sync = None,
) -> None:
    """Write settings and propose a canary policy.

    It finds the workloads in the specs, and proposes a validated canary policy for each that has none. A
    cluster is read only if you name one. It never overwrites a file or pushes. If you name OUTPUT, it
    prints the policies, and writes them only with --commit, --deploy or a policy option.

    --deploy also writes a folder for `kubectl apply -k`. If the settings exist, it writes only that folder.

    Examples:
      gitops-rollout init --commit
      gitops-rollout init --context production --gateway gateways/edge
      gitops-rollout init --deploy install --context production --sync flux
      gitops-rollout init specs.git rollouts.git --kthena v1.1
    """
    chosen = {name for name, value in locals().items() if value} - _INDEPENDENT_OF_SETTINGS
    target = parse_target(deploy, image, options.parse_sync(sync), applies=apply)
    if target is not None and os.path.lexists(config):
        if chosen:
            raise BadSettings(
                f"{config} already exists, so --deploy takes only --image, --sync and --commit. "
                "Edit the file, or delete it to choose the other options again"
            )
        _deploy_existing(target, config, form, commit=commit, dry_run=dry_run)
        return
    if os.path.lexists(config) and not dry_run:
        raise BadSettings(f"{config} already exists; edit it, choose another path, or add --dry-run")
    url = None if source is None else absolute_repository_url(source)
    checkout = locate_checkout(url, Path.cwd())
    if (url := checkout.url if checkout else url) is None:
        raise BadSettings("this is not a Git checkout; run init in one, or name SOURCE and OUTPUT")
    credentials = options.parse_credentials(password_file, github_app, key_file)
    if target is not None and credentials is not None and source is None:
        url = over_https(url)
    authority: Object = {"caFile": options.absolute(ca_file)} if ca_file else {}
    optional: Object = {
        "kthena": _text(parse_kthena_option(kthena)),
        "dynamo": _text(parse_dynamo_option(dynamo)),
        "dynamoVersion": parse_dynamo_version_option(dynamo_version),
        "defaultNamespace": namespace,
        "credentials": credentials,
        "forge": None if forge is None else {"type": forge, **authority},
        "metrics": None if prometheus is None else {"url": prometheus},
    }
    pipeline: Object = {
        "source": {"url": url, "branch": source_branch or "main", **authority},
        "output": {
            "url": url if output is None else absolute_repository_url(output),
            "branch": output_branch or (options.OWN_OUTPUT_BRANCH if output is None else "main"),
            "root": "rollouts",
            **authority,
        },
        "configMaps": ConfigMapMode.VERSIONED.value,
        **{name: value for name, value in optional.items() if value is not None},
    }
    gateway_choice = options.parse_gateway(gateway, gateway_implementation, hostname)
    # Scripts name both repositories and expect only the settings: a policy would change their rollouts.
    writes_files = bool(
        output is None
        or any((policy, commit, automatic, approve_once, frontend, target, gateway_choice != GatewayChoice()))
    )
    request = Request(
        pipeline,
        options.parse_paths(path or (), checkout),
        options.parse_clusters(context or (), options.absolute(kubeconfig)),
        gateway_choice,
        automatic=automatic,
        approves_once=approve_once,
        applies=apply,
        proposes_policies=policy is not False,
        writes_files=writes_files,
        has_checkout=checkout is not None,
        names_output=output is not None,
        frontends=tuple(frontend or ()),
    )
    options.check_combination(request, commits=commit, is_dry_run=dry_run)
    timeout = _REMOTE_TIMEOUT if writes_files else _SETTINGS_ONLY_TIMEOUT
    settings = Settings((options.validate_pipeline(pipeline),), timeout=timeout)
    with (
        console.spinner("Looking at the specs"),
        open_specs(settings, checkout, source_branch, prefers_main=not writes_files) as opened,
    ):
        proposal = _propose(request, opened, target.read_cluster if target else read_cluster, config)
    if opened.tree is None and output is None:
        cause = opened.error or f"it has no branch {opened.branch}"
        raise BadSettings(f"SOURCE cannot be read: {cause}. To write settings anyway, also name OUTPUT")
    proposal, deployment = add_deployment(target, proposal, checkout) if target else (proposal, None)
    steps = NextSteps(proposal, opened.branch, checkout, config, writes_files, commit, deployment)
    _write_and_report(steps, opened, form, dry_run=dry_run)


def _deploy_existing(
    target: Target, config: Path, form: OutputFormat, *, commit: bool, dry_run: bool
) -> None:
    """Write the installation for the settings in `config`, and leave that file as it is."""
    branch = load_settings(config).pipelines[0].source.branch
    settings, checkout = mapping(read_settings_document(config)), locate_checkout(None, Path.cwd())
    options.check_combination(
        Request({}, has_checkout=checkout is not None), commits=commit, is_dry_run=dry_run
    )
    proposal, deployment = add_deployment(target, Proposal(settings), checkout)
    if proposal.settings != settings:
        raise BadSettings(
            f"{config}: Flux needs `flux: true` under `output` of each pipeline. Add it, and run this again"
        )
    steps = NextSteps(proposal, branch, checkout, config, True, commit, deployment)
    _write_and_report(steps, None, form, dry_run=dry_run)


def _write_and_report(
    steps: NextSteps, opened: OpenedSource | None, form: OutputFormat, *, dry_run: bool
) -> None:
    """Write the files and print the summary. Without `opened`, the settings exist and no source was read."""
    proposal, checkout, config = steps.proposal, steps.checkout, steps.config
    writes_files, commit = steps.writes_files, steps.is_committed
    folder = checkout.root if checkout else config.parent / PROPOSAL_FOLDER
    new_files = {Path(os.path.relpath(folder / name)): content for name, content in proposal.files.items()}
    settings_file = {config: emit(proposal.settings, sort=False)} if opened else {}
    files = {**(new_files if writes_files or dry_run else {}), **settings_file}
    installed = steps.deployment.files if steps.deployment else {}
    schemas: dict[Path, str] = {}
    if opened and checkout and writes_files:
        files, schemas = link_schemas(files, checkout.root, config), list_missing_schemas(checkout.root)
        steps = replace(steps, schemas=tuple(schemas))
    if not dry_run:
        with _creating(files | installed | schemas, config):
            if commit and checkout and (paths := checkout.paths_of(files | installed)):
                commit_new_files(checkout.root, paths + steps.list_schemas_to_commit(), COMMIT_MESSAGE)
    if opened:
        printing.warn_of_source(opened)
    console.show_problems(proposal.problems, ())
    if form is OutputFormat.JSON:
        summary: Object = {"folder": str(folder) if writes_files else None, **proposal.to_json()}
        details: Object = {"proposal": summary} if opened is None or opened.tree else {}
        details |= {"deployment": steps.deployment.to_json()} if steps.deployment else {}
        console.show_json({"file": str(config), "settings": proposal.settings, **details})
        return
    printing.show_sections(summarize(proposal))
    if dry_run:
        printing.show_files(files | installed)
        return
    if new_files and not writes_files:
        printing.show_files(proposal.files)
    heading = "Wrote and committed" if commit and checkout and checkout.paths_of([config]) else "Wrote"
    folders = [f"{steps.deployment.folder}/"] if steps.deployment else []
    written = [*settings_file, *folders, *(new_files if writes_files else ())]
    written += [f"{os.path.relpath(folder / SCHEMA_FOLDER)}/"] if schemas else []
    printing.show_sections([(heading, [first_few(written, _MAX_LISTED_FILES)])])
    printing.show_next_steps(proposal, steps)


def _text(value: object) -> str | None:
    return None if value is None else str(value)


def _propose(request: Request, opened: OpenedSource, read: ReadCluster, config: Path) -> Proposal:
    source: Object = {**mapping(request.pipeline["source"]), "branch": opened.branch}
    files = SourceFiles(opened.tree, opened.commit, limits=load_limits(config)) if opened.tree else None
    return propose(replace(request, pipeline={**request.pipeline, "source": source}), files, read)


@contextmanager
def _creating(files: Mapping[Path, str], config: Path) -> Iterator[None]:
    """Create all files, or none if a write or the block fails. Raises BadSettings or Refused."""
    created: list[Path] = []
    try:
        for file, content in files.items():
            if file != config:
                file.parent.mkdir(parents=True, exist_ok=True)
            with file.open("x", encoding="utf-8") as stream:
                created.append(file)
                stream.write(content)
        yield
        created.clear()
    except OSError as error:
        raise BadSettings(f"{error.filename}: {error.strerror}. Nothing was written") from None
    except Refused as error:
        error.add_note("nothing was written. Correct that, or leave out --commit")
        raise
    finally:
        for file in created:
            file.unlink(missing_ok=True)
