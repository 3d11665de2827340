"""The `router conformance` command: test a router's management API and print the result of each check."""

import asyncio
import ssl
from collections.abc import Sequence
from typing import TYPE_CHECKING

import typer
from rich.markup import escape
from rich.table import Table

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.router_settings import ROUTER_POLICY_PATH
from gitops_rollout.api.text.controls import single_line
from gitops_rollout.cli.exit_codes import ExitCode
from gitops_rollout.cli.options import OutputFormat
from gitops_rollout.cli.printing import console
from gitops_rollout.infra.net.secrets import SecretReader
from gitops_rollout.infra.net.tls import create_tls_context

if TYPE_CHECKING:
    from gitops_rollout.router.conformance.bench import Target
    from gitops_rollout.router.conformance.suite import CheckOutcome
from gitops_rollout.cli.commands.router_conformance import ConformanceOptions

_COLOURS = {"pass": "green", "fail": "red", "not tested": "yellow"}


def conformance(args: ConformanceOptions) -> None:
    # Imported lazily: no other command needs the conformance suite.
    from gitops_rollout.router.conformance.setup import SetupOptions  # noqa: PLC0415
    from gitops_rollout.router.conformance.suite import CHECKS, Result, run_conformance_suite  # noqa: PLC0415

    unknown = {*(args.only or ())} - {check.name for check in CHECKS}
    if unknown:
        raise BadSettings(
            f"--only: there is no check {min(unknown)}; choose {', '.join(check.name for check in CHECKS)}"
        )
    setup = SetupOptions(args.host, args.register, args.restart, args.known or (), args.disturb)
    with console.spinner("Testing the router"):
        outcomes = asyncio.run(run_conformance_suite(_build_target(args), setup, args.only or ()))
    if args.form is OutputFormat.JSON:
        console.show_json([_outcome_json(outcome) for outcome in outcomes])
    else:
        _print_outcomes(outcomes)
    raise typer.Exit(
        ExitCode.REFUSED if any(outcome.result is Result.FAIL for outcome in outcomes) else ExitCode.FINE
    )


def _build_target(args: ConformanceOptions) -> "Target":
    from gitops_rollout.router.conformance.bench import Target  # noqa: PLC0415

    scheme, _, rest = args.url.partition("://")
    if scheme not in ("http", "https") or not rest:
        raise BadSettings("URL: write it as http://HOST:PORT or https://HOST:PORT")
    control = args.url if rest.strip("/").count("/") else args.url.rstrip("/") + ROUTER_POLICY_PATH
    requests = args.requests.rstrip("/") if args.requests is not None else None
    secure = scheme == "https"
    return Target(
        policy_url=control,
        request_url=requests,
        readiness_url=args.ready or (f"{requests}/readyz" if requests is not None else None),
        token=SecretReader(args.token_file).read() if args.token_file is not None else "",
        tls_context=_tls_context(args, authenticated=True) if secure else None,
        anonymous_tls_context=_tls_context(args, authenticated=False) if secure else None,
        server_name=args.server_name,
        revision=args.revision,
        disaggregated=args.disaggregated,
        timeout_seconds=args.patience,
    )


def _tls_context(args: ConformanceOptions, *, authenticated: bool) -> ssl.SSLContext:
    """Build a TLS context. It presents the client certificate only if `authenticated` is set."""
    try:
        context = create_tls_context(args.ca)
        if authenticated and args.certificate is not None:
            context.load_cert_chain(args.certificate, args.key)
    except (OSError, ValueError) as error:
        raise BadSettings(f"the certificates cannot be used: {error}") from None
    return context


def _print_outcomes(outcomes: Sequence["CheckOutcome"]) -> None:
    if not console.out.is_terminal:
        for outcome in outcomes:
            columns = (outcome.result.value, outcome.check.name, str(outcome.check.clause), outcome.why)
            typer.echo(single_line("  ".join(part for part in columns if part)))
        return
    table = Table(box=None, pad_edge=False)
    for name in ("RESULT", "CHECK", "CLAUSE"):
        table.add_column(name, no_wrap=name == "RESULT", overflow="fold")
    for outcome in outcomes:
        result = outcome.result.value
        why = f"\n{escape(outcome.why)}" if outcome.why else ""
        table.add_row(f"[{_COLOURS[result]}]{result}[/]", outcome.check.name, f"{outcome.check.clause}{why}")
    console.out.print(table)
    totals = {result: sum(outcome.result.value == result for outcome in outcomes) for result in _COLOURS}
    console.out.print(", ".join(f"{count} {result}" for result, count in totals.items() if count) + ".")


def _outcome_json(outcome: "CheckOutcome") -> Object:
    clause = outcome.check.clause
    return {
        "check": outcome.check.name,
        "section": clause.section,
        "clause": clause.asks,
        "holds": outcome.check.description,
        "result": outcome.result.value,
        "why": outcome.why,
    }
