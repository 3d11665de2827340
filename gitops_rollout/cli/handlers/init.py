"""The `init` command: inspect the specs and a cluster, then write settings and canary policies."""

import os
import sys
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import typer

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.json_values import Object, mapping, sequence
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.locations import same_repository
from gitops_rollout.api.settings.secret_files import SECRET_FOLDER, find_key, list_files
from gitops_rollout.api.settings.settings import Settings
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.cli.commands import init as command
from gitops_rollout.cli.init import option_values, options, printing
from gitops_rollout.cli.options import (
    OutputFormat,
)
from gitops_rollout.cli.printing import console
from gitops_rollout.cli.selection import (
    absolute_repository_url,
    parse_dynamo_option,
    parse_dynamo_version_option,
    parse_kthena_option,
)
from gitops_rollout.infra.git.checkout import Checkout, locate_checkout
from gitops_rollout.infra.git.local_trees import DiskTree
from gitops_rollout.service.pipeline.local_files import SharedSettings, share_settings
from gitops_rollout.service.pipeline.settings_file import (
    load_limits,
    load_settings,
    read_settings_document,
    read_written,
)
from gitops_rollout.setup.init.deployment import Target, add_deployment, over_https, parse_target
from gitops_rollout.setup.init.earlier_run import EarlierRun, load_run
from gitops_rollout.setup.init.editor_support import (
    SCHEMA_FOLDER,
    SCHEMAS,
    link_schemas,
    list_missing_schemas,
    schema_path,
)
from gitops_rollout.setup.init.next_steps import PROPOSAL_FOLDER, NextSteps
from gitops_rollout.setup.init.proposing import Proposer
from gitops_rollout.setup.init.writing import explain_kept, write_files
from gitops_rollout.setup.proposal.home import HomeChoice
from gitops_rollout.setup.proposal.result import Proposal, Request
from gitops_rollout.setup.proposal.summary import describe_left_out, summarize
from gitops_rollout.setup.repository import OpenedSource, open_specs
from gitops_rollout.source.derivation.routes import GatewayChoice
from gitops_rollout.source.survey.folders import SourceFiles

_REMOTE_TIMEOUT = 20
_SETTINGS_ONLY_TIMEOUT = 8
"""Seconds to wait for the source if only the settings are written, which can do without it."""
_MAX_LISTED_FILES = 8
_NOT_REMEMBERED = frozenset({"config", "form", "commit", "dry_run", "fetch_charts"})
_MAY_BE_FALSE = frozenset({"policy", "spare_gpus", "accept_downtime"})
_DEPLOY_OPTIONS = frozenset({"deploy", "image", "sync"})
"""The parameters that also apply to settings which `init` did not write."""


def init(
    source: options.Source,
    *,
    output: options.Output,
    config: options.Config,
    kthena: str | None,
    form: OutputFormat,
    dynamo: str | None,
    dynamo_version: str | None,
    path: options.Paths,
    source_branch: options.SourceBranch,
    output_branch: options.OutputBranch,
    password_file: options.PasswordFile,
    ca_file: options.CaFile,
    forge: options.Forge,
    namespace: options.Namespace,
    context: options.Contexts,
    kubeconfig: options.Kubeconfig,
    prometheus: options.Prometheus,
    apply: options.Apply,
    gateway: options.Gateway,
    gateway_implementation: options.Implementation,
    hostname: options.Hostname,
    frontend: options.Frontends,
    spare_gpus: options.SpareGpus,
    accept_downtime: options.AcceptDowntime,
    automatic: options.Automatic,
    approve_once: options.ApproveOnce,
    policy: options.Policy,
    commit: options.Commit,
    dry_run: options.DryRun,
    github_app: options.GitHubApp,
    key_file: options.KeyFile,
    deploy: options.Deploy,
    image: options.Image,
    sync: options.Sync,
    fetch_charts: options.FetchCharts,
    chart_login: options.ChartLogin,
    first: options.First,
    prometheus_label: options.PrometheusLabels,
    sync_context: options.SyncContexts,
    service_context: options.ServiceContext,
) -> None:
    given = _select_given(locals())
    url = None if source is None else absolute_repository_url(source)
    checkout = locate_checkout(url, Path.cwd())
    earlier = load_run(checkout, config)
    is_repeated = source is None and policy is not False and earlier.combine(given) == earlier.options
    if is_repeated and checkout and config.is_file():
        _add_missing(
            checkout, config, earlier, form, fetch_charts=fetch_charts, commit=commit, dry_run=dry_run
        )
        return
    revises = _is_revision(earlier, given)
    # Only the command has the defaults of the options that a repeated call leaves out.
    if revises and (combined := earlier.combine(given)) != given:
        command.init(
            **combined, config=config, form=form, commit=commit, dry_run=dry_run, fetch_charts=fetch_charts
        )
        return
    has_folder = revises and deploy == earlier.options.get("deploy")
    target = parse_target(deploy, image, option_values.parse_sync(sync), applies=apply, revises=has_folder)
    if target is not None and os.path.lexists(config) and not revises:
        _deploy_existing(
            target,
            config,
            form,
            given | {"fetch_charts": True} if fetch_charts else given,
            commit=commit,
            dry_run=dry_run,
        )
        return
    if os.path.lexists(config) and not dry_run and not revises:
        raise BadSettings(f"{config} already exists; edit it, choose another path, or add --dry-run")
    earlier = earlier if revises else EarlierRun()
    url = _choose_url(url, checkout, needs_https=bool(target and (password_file or github_app)))
    credentials = option_values.parse_credentials(password_file, github_app, key_file)
    authority: Object = {"caFile": option_values.absolute(ca_file)} if ca_file else {}
    optional: Object = {
        "chartRepositories": option_values.parse_chart_logins(chart_login or ()) or None,
        "kthena": _text(parse_kthena_option(kthena)),
        "dynamo": _text(parse_dynamo_option(dynamo)),
        "dynamoVersion": parse_dynamo_version_option(dynamo_version),
        "defaultNamespace": namespace,
        "credentials": credentials,
        "forge": None if forge is None else {"type": forge, **authority},
    }
    pipeline: Object = {
        "source": {"url": url, "branch": source_branch or "main", **authority},
        "output": {
            "url": url if output is None else absolute_repository_url(output),
            "branch": output_branch or (options.OWN_OUTPUT_BRANCH if output is None else "main"),
            "root": "rollouts",
            **authority,
        },
        **{name: value for name, value in optional.items() if value is not None},
    }
    gateway_choice = option_values.parse_gateway(gateway, gateway_implementation, hostname)
    # Scripts name both repositories and expect only the settings: a policy would change their rollouts.
    writes_files = bool(
        output is None
        or spare_gpus is not None
        or accept_downtime
        or fetch_charts
        or earlier.digests.keys() - {config}
        or any((policy, commit, automatic, approve_once, frontend, target, gateway_choice != GatewayChoice()))
    )
    request = Request(
        pipeline,
        option_values.parse_paths(path or (), checkout),
        option_values.parse_clusters(context or (), option_values.absolute(kubeconfig)),
        gateway_choice,
        automatic=automatic,
        approves_once=approve_once,
        applies=apply,
        proposes_policies=policy is not False,
        writes_files=writes_files,
        has_checkout=checkout is not None,
        names_output=output is not None,
        frontends=tuple(frontend or ()),
        spare_gpus=spare_gpus,
        accepts_downtime=bool(accept_downtime),
        _refuses_downtime=accept_downtime is False,
        fetches_charts=fetch_charts,
        settings=mapping(read_settings_document(config)) if revises else {},
        first=first or "",
        prometheus=option_values.parse_prometheus(given.get("prometheus", ()), pipeline),
        prometheus_labels=option_values.parse_labels(prometheus_label or ()),
        sync_clusters=option_values.parse_contexts(
            "--sync-context", sync_context or (), option_values.absolute(kubeconfig)
        ),
        home=HomeChoice(service_context or ""),
    )
    option_values.check_combination(request, commits=commit, is_dry_run=dry_run)
    timeout = _REMOTE_TIMEOUT if writes_files else _SETTINGS_ONLY_TIMEOUT
    settings = Settings(pipelines=(option_values.validate_pipeline(pipeline),), timeout=timeout)
    with (
        console.spinner("Looking at the specs"),
        open_specs(settings, checkout, source_branch, prefers_main=not writes_files) as opened,
    ):
        proposal, deployment, generated = Proposer(config, checkout, target, earlier).run(request, opened)
    if writes_files and not dry_run:
        _require_workload(proposal, form)
        if form is OutputFormat.TEXT and (answers := _ask_user(proposal, given)):
            command.init(
                **(given | answers),
                config=config,
                form=form,
                commit=commit,
                fetch_charts=fetch_charts,
            )
            return
    if kubeconfig and not context:  # its current context may be another one next time
        given["context"] = [f"={request.clusters['']['context']}"]
    run = replace(earlier, options=given, settings=generated)
    steps = NextSteps(proposal, opened.branch, checkout, config, writes_files, commit, deployment)
    _write_and_report(steps, opened, form, run, dry_run=dry_run)


def _choose_url(named: str | None, checkout: Checkout | None, *, needs_https: bool) -> str:
    if (url := checkout.url if checkout else named) is None:
        raise BadSettings("this is not a Git checkout; run init in one, or name SOURCE and OUTPUT")
    return over_https(url) if needs_https and named is None else url


def _select_given(parameters: Mapping[str, Any]) -> dict[str, Any]:
    """Return the options that the user gave, and that a later run remembers."""
    return {
        name: value
        for name, value in parameters.items()
        if name not in _NOT_REMEMBERED and (value is not None if name in _MAY_BE_FALSE else value)
    }


def _ask_user(proposal: Proposal, given: Mapping[str, Any]) -> dict[str, Any]:
    """In a terminal, ask for the options that could not be worked out."""
    answers: dict[str, Any] = {}
    if not (sys.stdin.isatty() and sys.stdout.isatty()):
        return answers
    for name in () if "prometheus_label" in given else proposal.unlabelled:
        question = f"Clusters share a Prometheus. Which NAME=VALUE marks the series of {name}? (Enter skips)"
        if label := typer.prompt(question, default="", show_default=False).strip():
            answers.setdefault("prometheus_label", []).append(f"{name}={label}")
    if not answers and "accept_downtime" not in given and _confirm_downtime(proposal):
        answers["accept_downtime"] = True
    return answers


def _confirm_downtime(proposal: Proposal) -> bool:
    """Ask whether the workloads that lack a spare GPU may stop first."""
    names = [each.key.name for each in proposal.workloads if each.canary and each.canary.needs_downtime]
    return bool(names) and typer.confirm(
        f"No GPU is spare for a second copy of {first_few(names)}, so a rollout would wait for one.\n"
        "Stop the old revision first instead, with downtime while the new one loads?"
    )


def _settle_manual_syncs(proposal: Proposal, *, may_ask: bool) -> Proposal:
    """Ask once whether syncs may become automatic. Without a terminal, running the command is the answer."""
    if not proposal._manual_syncs:
        return proposal
    change = proposal._describe_manual_syncs()
    options = " or".join(map(proposal._accept_option, proposal._manual_syncs))
    task = f"{change} `adopt --take` agrees to that with{options}."
    if not (may_ask and sys.stdin.isatty() and sys.stdout.isatty()):
        return replace(proposal, to_do=(*proposal.to_do, task))
    if typer.confirm(f"{change}\nAccept that?"):
        return proposal
    return replace(proposal, to_do=(*proposal.to_do, task), _manual_syncs={})


def _require_workload(proposal: Proposal, form: OutputFormat) -> None:
    """Raise BadSettings if the source has workloads, and the pipelines would have none of them."""
    if proposal.left_out and not proposal.evidence:
        if form is OutputFormat.TEXT:
            printing.show_sections([("Left out", [*describe_left_out(proposal)])])
            printing.show_vendoring(proposal)
        reasons = dict.fromkeys(f"{workload.path}: {workload.reason}" for workload in proposal.left_out)
        raise BadSettings(
            "no workload can be taken as it is, so nothing was written; --dry-run says what to do. "
            + first_few([*reasons])
        )


def _is_revision(earlier: EarlierRun, given: Mapping[str, object]) -> bool:
    """Return whether the options change an earlier run's. Adding only an installation is no such change."""
    changed = {name for name, value in earlier.combine(given).items() if value != earlier.options.get(name)}
    if not earlier.settings or changed & {"source", "output"}:
        return False
    has_installation = "deploy" in earlier.options and "deploy" not in changed
    return bool(changed) and (has_installation or bool(given.keys() - _DEPLOY_OPTIONS))


def _add_missing(
    checkout: Checkout,
    config: Path,
    earlier: EarlierRun,
    form: OutputFormat,
    *,
    fetch_charts: bool,
    commit: bool,
    dry_run: bool,
) -> None:
    """Add the policies, overlays and monitors that the existing settings lack, with the earlier options."""
    pipelines = load_settings(config).pipelines
    if not all(
        same_repository(over_https(checkout.url), over_https(pipeline.source.url)) for pipeline in pipelines
    ):
        raise BadSettings(
            f"{config} already exists, and has another source than this checkout; run init in that one"
        )
    settings = mapping(read_settings_document(config))
    chosen = earlier.options
    request = Request(
        mapping(sequence(settings["pipelines"])[0]),
        option_values.parse_paths(chosen.get("path", ()), checkout),
        gateway=option_values.parse_gateway(
            *(chosen.get(name, "") for name in ("gateway", "gateway_implementation", "hostname"))
        ),
        automatic="automatic" in chosen,
        approves_once="approve_once" in chosen,
        frontends=tuple(chosen.get("frontend", ())),
        spare_gpus=chosen.get("spare_gpus"),
        accepts_downtime=chosen.get("accept_downtime", False),
        _refuses_downtime=chosen.get("accept_downtime") is False,
        fetches_charts=fetch_charts,
        settings=settings,
        extends=True,
        home=HomeChoice(chosen.get("service_context", "")),
    )
    option_values.check_combination(Request({}), commits=commit, is_dry_run=dry_run)
    tool = option_values.parse_sync(chosen.get("sync"))
    target = parse_target(chosen.get("deploy"), chosen.get("image"), tool, applies=False, revises=True)
    opened = OpenedSource(pipelines[0].source.branch, DiskTree(checkout.root))
    with console.spinner("Looking at the specs"):
        proposal, deployment, generated = Proposer(config, checkout, target, earlier).run(request, opened)
    installed = deployment.files if deployment else {}
    revised = {file: installed[file] for file in installed.keys() - earlier.list_edited()}
    has_new_files = (
        proposal._edits
        or any(commit or not (checkout.root / path).exists() for path in proposal.files)
        or not all(file.exists() for file in revised)
    )
    if not (dry_run or has_new_files or generated != settings or earlier.with_files(revised) != earlier):
        if form is OutputFormat.TEXT:
            sections = (("Left out", [*describe_left_out(proposal)]), ("Next", [*proposal.to_do]))
            printing.show_sections(section for section in sections if section[1])
            printing.show_vendoring(proposal)
        raise BadSettings(f"{config} already exists, and init has nothing to add; edit it, or add an option")
    if earlier.is_unedited(config):
        earlier = replace(earlier, settings=generated)
    steps = NextSteps(proposal, opened.branch, checkout, config, True, commit, deployment)
    _write_and_report(steps, None, form, earlier, dry_run=dry_run)


def _deploy_existing(
    target: Target,
    config: Path,
    form: OutputFormat,
    given: Mapping[str, object],
    *,
    commit: bool,
    dry_run: bool,
) -> None:
    """Write the installation for the settings in `config`, and propose nothing else."""
    if given.keys() - _DEPLOY_OPTIONS - {"service_context"}:
        raise BadSettings(
            f"{config} already exists, so --deploy takes only --image, --sync, --service-context and "
            "--commit. Edit the file, or delete it to choose the other options again"
        )
    branch = load_settings(config).pipelines[0].source.branch
    settings, checkout = mapping(read_settings_document(config)), locate_checkout(None, Path.cwd())
    option_values.check_combination(
        Request({}, has_checkout=checkout is not None), commits=commit, is_dry_run=dry_run
    )
    files = SourceFiles(DiskTree(checkout.root), "", limits=load_limits(config)) if checkout else None
    earlier = load_run(checkout, config)
    run = replace(earlier, options=earlier.combine(given))
    home = HomeChoice(run.options.get("service_context", ""))
    proposal, deployment = add_deployment(
        replace(target, home=home), Proposal(settings), checkout, files, config
    )
    if run.is_unedited(config):
        run = replace(run, settings=proposal.settings)
    elif proposal.settings != settings:
        raise BadSettings(
            f"{config}: Flux needs `flux: true` under `output` of each pipeline. Add it, and run this again"
        )
    elif checkout and (own := [path for _, path in list_files(read_written(config)) if not find_key(path)]):
        names = first_few([*dict.fromkeys(own)])
        task = f"Only you have {names}. In {config}, write {SECRET_FOLDER}/NAME, and set NAME_FILE to yours."
        proposal = replace(proposal, to_do=(*proposal.to_do, task))
    steps = NextSteps(proposal, branch, checkout, config, True, commit, deployment)
    _write_and_report(steps, None, form, run, dry_run=dry_run)


def _write_and_report(
    steps: NextSteps, opened: OpenedSource | None, form: OutputFormat, run: EarlierRun, *, dry_run: bool
) -> None:
    """Write the files and print the summary. Without `opened`, the settings exist and are not revised."""
    may_ask = steps.deployment is not None and form is OutputFormat.TEXT and not dry_run
    steps = replace(steps, proposal=_settle_manual_syncs(steps.proposal, may_ask=may_ask))
    proposal, checkout, config, writes_files = (
        steps.proposal,
        steps.checkout,
        steps.config,
        steps.writes_files,
    )
    folder = checkout.root if checkout else config.parent / PROPOSAL_FOLDER
    new_files = {Path(os.path.relpath(folder / name)): content for name, content in proposal.files.items()}
    shared = share_settings(proposal.settings, config)
    has_settings = opened is not None or _would_change_settings(config, proposal.settings, shared, run)
    settings_file = {config: emit(shared.document, sort=False)} if has_settings else {}
    files = {**(new_files if writes_files or dry_run else {}), **settings_file}
    installed = steps.deployment.files if steps.deployment else {}
    schemas: dict[Path, str] = {}
    if (has_settings or new_files) and checkout and writes_files:
        files, schemas = link_schemas(files, checkout.root, config), list_missing_schemas(checkout.root)
        own = filter(run.is_unedited, (schema_path(checkout.root, name) for name in SCHEMAS))
        steps = replace(steps, schemas=(*schemas, *own))
    edited = run.list_edited()
    files = {file: content for file, content in (files | installed).items() if file not in edited}
    kept = explain_kept(run, {*files, *steps.schemas}) if opened else {}
    if not dry_run:
        write_files(files, schemas, steps, run, shared)
    if opened:
        printing.warn_of_source(opened)
    console.show_problems(_once_each(proposal.problems), ())
    if form is OutputFormat.JSON:
        console.show_json(_describe(steps, opened, folder, kept))
        return
    printing.show_sections(summarize(proposal))
    printing.show_vendoring(proposal)
    if kept:
        printing.show_sections([("Kept", [f"{file}: {reason}." for file, reason in kept.items()])])
    if dry_run:
        printing.show_files(files)
        return
    if new_files and not writes_files:
        printing.show_files(proposal.files)
    heading = (
        "Wrote and committed" if steps.is_committed and checkout and checkout.paths_of([config]) else "Wrote"
    )
    folders = [f"{steps.deployment.folder}/"] if steps.deployment else []
    written = [
        *(settings_file.keys() - edited),
        *folders,
        *(new_files if writes_files else ()),
        *proposal._edits,
    ]
    written += [f"{os.path.relpath(folder / SCHEMA_FOLDER)}/"] if schemas else []
    printing.show_sections([(heading, [first_few(written, _MAX_LISTED_FILES) or "Nothing new."])])
    printing.show_next_steps(proposal, steps)


def _would_change_settings(config: Path, wanted: Object, shared: SharedSettings, run: EarlierRun) -> bool:
    """Earlier releases wrote this machine's paths. They are replaced, unless the user has edited the file."""
    has_own_paths = run.is_unedited(config) and shared.document != read_written(config)
    return has_own_paths or wanted != read_settings_document(config)


def _describe(steps: NextSteps, opened: OpenedSource | None, folder: Path, kept: Mapping[str, str]) -> Object:
    summary: Object = {"folder": str(folder) if steps.writes_files else None, **steps.proposal.to_json()}
    details: Object = {"proposal": summary} if opened is None or opened.tree else {}
    details |= {"deployment": steps.deployment.to_json()} if steps.deployment else {}
    details |= {"kept": {**kept}} if kept else {}
    return {"file": str(steps.config), "settings": steps.proposal.settings, **details}


def _once_each(problems: Sequence[Problem]) -> list[Problem]:
    """Keep one refusal of an object that several files define, because each names all of them."""
    distinct: dict[Problem | str, Problem] = {}
    for problem in problems:
        distinct.setdefault(problem.message if problem.code == "DUPLICATE" else problem, problem)
    return [*distinct.values()]


def _text(value: object) -> str | None:
    return None if value is None else str(value)
