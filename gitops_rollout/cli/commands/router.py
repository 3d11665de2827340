"""The options and the help of `router`."""

from dataclasses import dataclass
from pathlib import Path
from typing import Annotated

import typer
from typer import Option

from gitops_rollout.cli.commands.router_conformance import conformance
from gitops_rollout.cli.decorators import handled, with_options
from gitops_rollout.cli.options import LogFormat, OutputFormat, file_option

router = typer.Typer(
    help="Run the reference router, or test a router for conformance.\n\n"
    "Experimental: no Dynamo release implements the router management API.",
    no_args_is_help=True,
)


@dataclass(frozen=True, slots=True, kw_only=True)
class RouterOptions:
    revision: Annotated[
        str,
        Option("--revision", help="The router's revision: the label gitops-rollout.io/revision of its pod"),
    ]
    requests: Annotated[
        str, Option("--requests", metavar="HOST:PORT", help="Listen address for requests, probes and metrics")
    ] = "0.0.0.0:8000"  # a pod's IP address is not known in advance
    control: Annotated[
        str, Option("--control", metavar="HOST:PORT", help="Listen address of the management API")
    ] = "0.0.0.0:9090"
    token_file: Annotated[
        Path | None,
        file_option("--token-file", "File with the bearer tokens that the API accepts, one per line"),
    ] = None
    client_ca: Annotated[
        Path | None, file_option("--client-ca", "CA of the client certificates that the API accepts (PEM)")
    ] = None
    client_name: Annotated[
        list[str] | None,
        Option("--client-name", help="DNS name or URI that a client certificate must carry; may be repeated"),
    ] = None
    certificate: Annotated[
        Path | None, file_option("--certificate", "Server certificate of the API (PEM)")
    ] = None
    key: Annotated[Path | None, file_option("--key", "Private key of the server certificate (PEM)")] = None
    worker: Annotated[
        list[str] | None,
        Option("--worker", metavar="URL", help="Fixed worker of the router's revision; may be repeated"),
    ] = None
    disaggregated: Annotated[
        bool, Option("--disaggregated", help="Send each request to a decode and a prefill worker")
    ] = False
    health: Annotated[
        str, Option("--health", metavar="PATH", help="Readiness path of the workers; 200 means ready")
    ] = "/health"
    linger: Annotated[
        int,
        Option(
            "--linger", metavar="SECONDS", min=0, help="How long to keep accepting requests after SIGTERM"
        ),
    ] = 5
    log_format: LogFormat = OutputFormat.TEXT


@router.command("serve")
@with_options(RouterOptions)
@handled
def serve(args: RouterOptions) -> None:
    """Run the reference router: a proxy that serves each request from one revision.

    It serves no request until it gets a router policy that names its revision. It answers /livez, /readyz
    and /metrics itself, and sends everything else to workers. After SIGTERM it drains, then exits.
    """


router.command("conformance")(conformance)
