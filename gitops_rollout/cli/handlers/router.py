"""The `router` command group, and `router serve`, which runs the reference router.

The reference router is a proxy that sends requests only to the workers that its router policy allows. This
module validates the options, binds the sockets and handles signals; the proxy itself is in the `router`
package.
"""

import asyncio
import logging
import signal
from socket import AF_INET, AF_INET6, create_server, socket

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.cli.commands.router import RouterOptions
from gitops_rollout.cli.options import OutputFormat, parsing_option
from gitops_rollout.reconcile.report.pass_log import start_logging
from gitops_rollout.router.reference.listeners import Certificates, Ports
from gitops_rollout.router.reference.registration import parse_worker_url
from gitops_rollout.router.reference.server import RouterConfig
from gitops_rollout.router.reference.server import serve as serve_router
from gitops_rollout.router.reference.state import AGGREGATED, DISAGGREGATED

log = logging.getLogger("gitops_rollout.router")


def serve(args: RouterOptions) -> None:
    start_logging(as_json=args.log_format is OutputFormat.JSON)

    config = _build_config(args)
    with (
        _listen("--requests", args.requests) as requests,
        _listen("--control", args.control) as control,
    ):
        asyncio.run(_serve_until_signal(config, Ports(requests, control, args.linger)))


def _build_config(args: RouterOptions) -> RouterConfig:
    """Build the router's configuration from the options. Raises BadSettings if they are inconsistent."""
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


async def _serve_until_signal(config: RouterConfig, ports: Ports) -> None:
    """Serve until SIGTERM or SIGINT, then drain. The same signal again ends the process at once."""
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
