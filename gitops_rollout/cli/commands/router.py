"""The `router` command group, and `router serve`, which runs the reference router.

The reference router is a proxy that sends requests only to the workers that its router policy allows. This
module validates the options, binds the sockets and handles signals; the proxy itself is in the `router`
package.
"""

import asyncio
import logging
import signal
from dataclasses import dataclass
from pathlib import Path
from socket import AF_INET, AF_INET6, create_server, socket
from typing import TYPE_CHECKING, Annotated

import typer
from typer import Option

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.cli.commands.router_conformance import conformance
from gitops_rollout.cli.options import LogFormat, OutputFormat, file_option, parsing_option
from gitops_rollout.cli.selection import with_options
from gitops_rollout.reconcile.report.pass_log import start_logging

if TYPE_CHECKING:
    from gitops_rollout.router.reference.listeners import Ports
    from gitops_rollout.router.reference.server import RouterConfig

router = typer.Typer(
    help="Run the reference router, or test a router for conformance.\n\n"
    "Experimental: no Dynamo release implements the router management API.",
    no_args_is_help=True,
)

log = logging.getLogger("gitops_rollout.router")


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


@with_options(RouterOptions)
def serve(args: RouterOptions) -> None:
    """Run the reference router: a proxy that serves each request from one revision.

    It serves no request until it gets a router policy that names its revision. It answers /livez, /readyz
    and /metrics itself, and sends everything else to workers. After SIGTERM it drains, then exits.
    """
    start_logging(as_json=args.log_format is OutputFormat.JSON)
    # Imported lazily: only this command needs the router and its HTTP server.
    from gitops_rollout.router.reference.listeners import Ports  # noqa: PLC0415

    config = _build_config(args)
    with (
        _listen("--requests", args.requests) as requests,
        _listen("--control", args.control) as control,
    ):
        asyncio.run(_serve_until_signal(config, Ports(requests, control, args.linger)))


router.command("serve")(serve)
router.command("conformance")(conformance)


def _build_config(args: RouterOptions) -> "RouterConfig":
    """Build the router's configuration from the options. Raises BadSettings if they are inconsistent."""
    from gitops_rollout.router.reference.listeners import Certificates  # noqa: PLC0415
    from gitops_rollout.router.reference.registration import parse_worker_url  # noqa: PLC0415
    from gitops_rollout.router.reference.server import RouterConfig  # noqa: PLC0415
    from gitops_rollout.router.reference.state import AGGREGATED, DISAGGREGATED  # noqa: PLC0415

    if args.token_file is None and not (args.client_ca and args.client_name):
        raise BadSettings("the API needs authentication: use --token-file, or --client-ca with --client-name")
    if (args.certificate is None) is not (args.key is None) or (args.client_ca and not args.certificate):
        raise BadSettings("TLS needs --certificate and --key, and so does --client-ca")
    certificates = None
    if args.certificate is not None and args.key is not None:
        certificates = Certificates(args.certificate, args.key, args.client_ca)
    with parsing_option("--worker"):
        workers = tuple(map(parse_worker_url, args.worker or ()))
    return RouterConfig(
        revision=args.revision,
        token_file=args.token_file,
        client_names=frozenset(args.client_name or ()),
        certificates=certificates,
        roles=DISAGGREGATED if args.disaggregated else AGGREGATED,
        health_path=args.health,
        workers=workers,
    )


def _listen(option: str, address: str) -> socket:
    """Open a listening socket at HOST:PORT. Raises BadSettings, naming `option`, if that fails."""
    host, colon, port = address.rpartition(":")
    if not colon or not port.isdecimal() or int(port) > 65535:
        raise BadSettings(f"{option}: write it as HOST:PORT, such as 0.0.0.0:8000")
    try:
        return create_server((host.strip("[]"), int(port)), family=AF_INET6 if ":" in host else AF_INET)
    except OSError as error:
        raise BadSettings(f"{option} {address}: {error.strerror or error}") from None


async def _serve_until_signal(config: "RouterConfig", ports: "Ports") -> None:
    """Serve until SIGTERM or SIGINT, then drain. The same signal again ends the process at once."""
    from gitops_rollout.router.reference.server import serve as serve_router  # noqa: PLC0415

    stopping, loop = asyncio.Event(), asyncio.get_running_loop()

    def stop(number: signal.Signals) -> None:
        loop.remove_signal_handler(number)
        stopping.set()

    for number in (signal.SIGTERM, signal.SIGINT):
        loop.add_signal_handler(number, stop, number)
    log.info(
        "router of %s: requests at %s, management API at %s",
        config.revision,
        *map(_format_address, ports.both),
    )
    await serve_router(config, ports, stopping)


def _format_address(listener: socket) -> str:
    host, port = listener.getsockname()[:2]
    return f"{f'[{host}]' if ':' in host else host}:{port}"
