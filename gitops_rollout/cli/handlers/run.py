"""The `run` command: set up logging and start the long-running `Service`."""

import copy
import logging
from functools import partial
from pathlib import Path

from pydantic import TypeAdapter, ValidationError

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.settings.field_types import Address
from gitops_rollout.api.settings.installed import CACHE, SPARE_SETTINGS
from gitops_rollout.api.settings.settings import Settings
from gitops_rollout.cli.named_programs import keep_trusted_programs
from gitops_rollout.cli.options import OutputFormat
from gitops_rollout.reconcile.report.pass_log import start_logging
from gitops_rollout.service.main_loop import Service
from gitops_rollout.service.pipeline.settings_file import (
    check_installed,
    default_settings_file,
    load_settings,
    read_installed,
)
from gitops_rollout.service.settings_reload import SettingsFile


def run(config: Path | None, log_format: OutputFormat, metrics_listen: str | None) -> None:
    file = SettingsFile(
        config or default_settings_file(), partial(_load_with_default, metrics_listen, config)
    )
    if read_installed():
        backup = Path(CACHE, "accepted-settings.yaml")
        file = copy.replace(file, check=check_installed, backup=backup, spare=Path(SPARE_SETTINGS))
    settings = file.read_at_start()
    start_logging(as_json=log_format is OutputFormat.JSON)
    # APScheduler warns about every tick that it skips because a pass is still running. That is expected.
    logging.getLogger("apscheduler").setLevel(logging.ERROR)
    logging.getLogger("uvicorn").setLevel(logging.WARNING)
    Service(settings, file).run()


def _load_with_default(metrics_listen: str | None, config: Path | None, path: Path) -> Settings:
    """Load the settings, and use `--metrics-listen` if they have no `metricsListen`."""
    settings = keep_trusted_programs(load_settings(path), config)
    try:
        default = None if metrics_listen is None else TypeAdapter(Address).validate_python(metrics_listen)
    except ValidationError:
        raise BadSettings("--metrics-listen: write a host and a port, such as 0.0.0.0:9464") from None
    return copy.replace(settings, metrics_listen=settings.metrics_listen or default)
