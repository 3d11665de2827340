"""Warn before a token expires. Without it, the service can neither open a gate nor push a rollback."""

import copy
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing, suppress
from datetime import datetime, timedelta

from gitops_rollout.api.errors import RolloutError
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.credentials import Secret
from gitops_rollout.api.settings.integrations import ForgeSettings
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.infra.ports import Forge

_NOTICE = timedelta(days=14)


def read_token_expiries(pipeline: Pipeline, connect: Callable[[ForgeSettings], Forge]) -> dict[str, datetime]:
    """Return the known expiry of the forge's token, and of each other one that Git sends to that server."""
    settings = pipeline.forge
    if settings is None:
        return {}
    tokens = {settings.token: "forge"}
    for name, remote in (("output", pipeline.output), ("source", pipeline.source)):
        if remote.credentials and remote.credentials.password and remote.url.startswith(f"{settings.url}/"):
            tokens.setdefault(remote.credentials.password, name)
    expiries = {}
    for token, name in tokens.items():
        if not isinstance(token, Secret):
            continue
        # An unusable token is reported where it is needed.
        with suppress(RolloutError), closing(connect(copy.replace(settings, token=token))) as forge:
            if expiry := forge.token_expiry():
                expiries[name] = expiry
    return expiries


def warn_of_expiries(expiries: Mapping[str, datetime], now: datetime) -> Iterator[Problem]:
    for name, expiry in expiries.items():
        if expiry - now < _NOTICE:
            verb = "expires" if expiry > now else "expired"
            stopped = "rollouts" if name == "source" else "rollouts and rollbacks"
            message = f"the {name}'s token {verb} on {expiry:%Y-%m-%d}: replace it, because {stopped} need it"
            yield Problem(code="TOKEN_EXPIRES", message=message)
