"""The command that tries a router, and says clause by clause what it keeps."""

import asyncio
import inspect
import ssl
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, get_type_hints

import typer
from rich.markup import escape
from rich.table import Table
from typer import Argument, Option

from gitops_rollout.adapters.secrets import Secret
from gitops_rollout.api.router_terms import PATH
from gitops_rollout.api.values import Object
from gitops_rollout.cli import screen
from gitops_rollout.cli.exits import Exit
from gitops_rollout.cli.options import Form, Output
from gitops_rollout.errors import BadSettings

if TYPE_CHECKING:
    from gitops_rollout.router.conformance.bench import Target
    from gitops_rollout.router.conformance.suite import Found

_COLOURS = {"pass": "green", "fail": "red", "not tested": "yellow"}


@dataclass(frozen=True, slots=True, kw_only=True)
class Tried:
    """What stands on the command line."""

    url: Annotated[
        str,
        Argument(
            metavar="URL", help=f"The management API: http://HOST:PORT, or with another path than {PATH}"
        ),
    ]
    requests: Annotated[
        str | None,
        Option("--requests", metavar="URL", help="URL for inference requests; half of the checks need it"),
    ] = None
    ready: Annotated[
        str | None,
        Option("--ready", metavar="URL", help="Its readiness probe (default: /readyz of --requests)"),
    ] = None
    token_file: Annotated[
        Path | None, Option("--token-file", help="File with a bearer token for the API")
    ] = None
    certificate: Annotated[
        Path | None, Option("--certificate", help="Client certificate for the API (PEM)")
    ] = None
    key: Annotated[Path | None, Option("--key", help="Private key of the client certificate (PEM)")] = None
    ca: Annotated[
        Path | None, Option("--ca", help="CA of the router's certificate (PEM) (default: the system's)")
    ] = None
    server_name: Annotated[
        str | None, Option("--server-name", help="Name in the router's certificate, if URL has an IP address")
    ] = None
    revision: Annotated[
        str, Option("--revision", help="The router's revision, if it does not report one")
    ] = ""
    disaggregated: Annotated[
        bool, Option("--disaggregated", help="Its requests take a decode and a prefill worker")
    ] = False
    only: Annotated[
        list[str] | None, Option("--only", metavar="CHECK", help="Run only this check; may be repeated")
    ] = None
    host: Annotated[
        str,
        Option("--host", help="Address of this machine for test workers; the router must reach it"),
    ] = "127.0.0.1"
    register: Annotated[
        str,
        Option(
            "--register",
            metavar="COMMAND",
            help="Command that registers a worker, with {name}, {revision}, {role} and {url} (default: its "
            "API)",
        ),
    ] = ""
    known: Annotated[
        tuple[str, str] | None,
        Option(
            "--known",
            metavar="REVISION REVISION",
            help="Use existing workers of these two revisions instead of test workers",
        ),
    ] = None
    restart: Annotated[
        str,
        Option(
            "--restart",
            metavar="COMMAND",
            help="Command that restarts the router, for the check that needs it",
        ),
    ] = ""
    disturb: Annotated[
        bool, Option("--disturb", help="Test it although it holds a policy and may serve users")
    ] = False
    patience: Annotated[int, Option("--patience", min=1, help="Timeout of each wait, in seconds")] = 10
    form: Output = Form.TEXT


def conformance(**options: object) -> None:
    """Test a router against the management API. Every check names its clause of the proposal.

    It starts test workers of two revisions, binds the router to each in turn, and checks where requests go.
    It replaces the router's policy: use a router without users, and restart it afterwards.

    Exit codes: 0 no check failed, 1 the test cannot run, 2 bad usage, 3 a check failed.
    """
    asked = Tried(**options)  # type: ignore[arg-type]
    # No other command needs what this imports.
    from gitops_rollout.router.conformance.setting import Ways  # noqa: PLC0415
    from gitops_rollout.router.conformance.suite import CHECKS, Result, conforms  # noqa: PLC0415

    unknown = {*(asked.only or ())} - {one.name for one in CHECKS}
    if unknown:
        raise BadSettings(
            f"--only: there is no check {min(unknown)}; {', '.join(one.name for one in CHECKS)}"
        )
    ways = Ways(asked.host, asked.register, asked.restart, asked.known or (), asked.disturb)
    with screen.working("Testing the router"):
        found = asyncio.run(conforms(_target(asked), ways, asked.only or ()))
    if asked.form is Form.JSON:
        screen.show_json([_found_json(one) for one in found])
    else:
        _show(found)
    raise typer.Exit(Exit.REFUSED if any(one.result is Result.FAIL for one in found) else Exit.FINE)


# Typer reads what a command takes from its signature.
vars(conformance)["__signature__"] = inspect.signature(Tried).replace(return_annotation=None)
conformance.__annotations__ = get_type_hints(Tried, include_extras=True)


def _target(asked: Tried) -> "Target":
    from gitops_rollout.router.conformance.bench import Target  # noqa: PLC0415

    scheme, _, rest = asked.url.partition("://")
    if scheme not in ("http", "https") or not rest:
        raise BadSettings("URL: write it as http://HOST:PORT or https://HOST:PORT")
    control = asked.url if rest.strip("/").count("/") else asked.url.rstrip("/") + PATH
    requests = asked.requests.rstrip("/") if asked.requests is not None else None
    secure = scheme == "https"
    return Target(
        control=control,
        requests=requests,
        ready=asked.ready or (f"{requests}/readyz" if requests is not None else None),
        token=Secret(asked.token_file).read() if asked.token_file is not None else "",
        context=_context(asked, known=True) if secure else None,
        stranger=_context(asked, known=False) if secure else None,
        server_name=asked.server_name,
        revision=asked.revision,
        disaggregated=asked.disaggregated,
        patience=asked.patience,
    )


def _context(asked: Tried, *, known: bool) -> ssl.SSLContext:
    try:
        context = ssl.create_default_context(cafile=asked.ca)
        if known and asked.certificate is not None:
            context.load_cert_chain(asked.certificate, asked.key)
    except (OSError, ValueError) as error:
        raise BadSettings(f"the certificates cannot be used: {error}") from None
    return context


def _show(found: Sequence["Found"]) -> None:
    if not screen.out.is_terminal:
        for one in found:
            said = (one.result.value, one.check.name, str(one.check.clause), one.why)
            typer.echo("  ".join(part for part in said if part))
        return
    table = Table(box=None, pad_edge=False)
    for name in ("RESULT", "CHECK", "CLAUSE"):
        table.add_column(name, no_wrap=name != "CLAUSE")
    for one in found:
        result = one.result.value
        why = f"\n{escape(one.why)}" if one.why else ""
        table.add_row(f"[{_COLOURS[result]}]{result}[/]", one.check.name, f"{one.check.clause}{why}")
    screen.out.print(table)
    totals = {result: sum(one.result.value == result for one in found) for result in _COLOURS}
    screen.out.print(", ".join(f"{many} {result}" for result, many in totals.items() if many) + ".")


def _found_json(one: "Found") -> Object:
    clause = one.check.clause
    return {
        "check": one.check.name,
        "section": clause.section,
        "clause": clause.asks,
        "holds": one.check.says,
        "result": one.result.value,
        "why": one.why,
    }
