"""The options and the help of `run`."""

from typing import Annotated

import typer

from gitops_rollout.cli.decorators import handled
from gitops_rollout.cli.options import Config, LogFormat, OutputFormat

MetricsListen = Annotated[
    str | None,
    typer.Option(
        "--metrics-listen",
        metavar="HOST:PORT",
        envvar="GITOPS_ROLLOUT_METRICS_LISTEN",
        help="Address for /metrics and the probes; the setting metricsListen overrides it",
    ),
]


@handled
def run(
    config: Config = None, log_format: LogFormat = OutputFormat.TEXT, metrics_listen: MetricsListen = None
) -> None:
    """Run passes for all pipelines until SIGTERM, as a service.

    The settings file is reloaded when it changes, and on SIGHUP. Logs go to standard error.

    Example:
      gitops-rollout run -c gitops-rollout.yaml --log-format json
    """
