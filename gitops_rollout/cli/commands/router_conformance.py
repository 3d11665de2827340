"""The options and the help of `router conformance`."""

from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

from typer import Argument, Option

from gitops_rollout.api.policy.router_settings import ROUTER_POLICY_PATH
from gitops_rollout.cli.decorators import handled, with_options
from gitops_rollout.cli.options import FormatOption, OutputFormat, file_option

if TYPE_CHECKING:
    pass


@dataclass(frozen=True, slots=True, kw_only=True)
class ConformanceOptions:
    url: Annotated[
        str,
        Argument(
            metavar="URL",
            help=f"URL of the management API (default path: {ROUTER_POLICY_PATH})",
        ),
    ]
    requests: Annotated[
        str | None,
        Option("--requests", metavar="URL", help="URL for inference requests; half of the checks need it"),
    ] = None
    ready: Annotated[
        str | None,
        Option(
            "--ready", metavar="URL", help="The router's readiness probe (default: /readyz of --requests)"
        ),
    ] = None
    token_file: Annotated[
        Path | None, file_option("--token-file", "File with a bearer token for the API")
    ] = None
    certificate: Annotated[
        Path | None, file_option("--certificate", "Client certificate for the API (PEM)")
    ] = None
    key: Annotated[Path | None, file_option("--key", "Private key of the client certificate (PEM)")] = None
    ca: Annotated[
        Path | None, file_option("--ca", "CA of the router's certificate (PEM; default: the system's)")
    ] = None
    server_name: Annotated[
        str | None, Option("--server-name", help="Name in the router's certificate, if URL has an IP address")
    ] = None
    revision: Annotated[
        str, Option("--revision", help="The router's revision, if it does not report one")
    ] = ""
    disaggregated: Annotated[
        bool, Option("--disaggregated", help="The router sends each request to a decode and a prefill worker")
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
            help="Command that registers a worker, with {name}, {revision}, {role} and {url} (default: the "
            "reference router's API)",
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
        bool, Option("--disturb", help="Test even a router that has a policy and may be serving users")
    ] = False
    patience: Annotated[int, Option("--patience", metavar="SECONDS", min=1, help="Timeout of each wait")] = 10
    form: FormatOption = OutputFormat.TEXT


@with_options(ConformanceOptions)
@handled
def conformance(args: ConformanceOptions) -> None:
    r"""Test a router against the management API.

    Every check names the clause of the API that it tests. The suite starts test workers of two revisions,
    binds the router to each in turn, and checks where requests go. It replaces the router's policy: use a
    router without users, and restart it afterwards.

    Example:
      gitops-rollout router conformance http://127.0.0.1:9090 \
        --requests http://127.0.0.1:8000 --token-file token

    Exit codes: 0 no check failed, 1 the test cannot run, 2 bad usage, 3 a check failed.
    """
