"""Where metrics are asked for, as people write it in a settings file: places of secrets, never secrets."""

import re
from typing import Annotated
from urllib.parse import urlsplit

from pydantic import AfterValidator, Field, model_validator

from gitops_rollout.api.places import url
from gitops_rollout.api.settings import MetricsSettings, Secret
from gitops_rollout.api.settings_terms import StrictModel, Text

_HEADER = re.compile(r"[A-Za-z0-9-]+", re.ASCII)
_SECRETS = {"authorization", "cookie", "proxy-authorization"}


def _server(value: str) -> str:
    parts = urlsplit(url(value))
    if parts.scheme not in ("http", "https") or parts.query or parts.fragment:
        raise ValueError("write the http(s):// URL of Prometheus, or of a compatible API")
    return value.rstrip("/").removesuffix("/api/v1")


def _headers(value: dict[str, str]) -> dict[str, str]:
    for name, content in value.items():
        if not _HEADER.fullmatch(name) or not content.isprintable() or not content.isascii():
            raise ValueError(
                f"{name[:40]!r} is not a valid header: name and value take one line of plain letters each"
            )
        if name.lower() in _SECRETS:
            raise ValueError(f"{name} holds a secret: name its file as tokenFile or passwordFile")
    return value


class MetricsModel(StrictModel):
    """The server that answers PromQL."""

    url: Annotated[str, AfterValidator(_server)]
    token_file: Text | None = None
    token_env: Text | None = None
    username_file: Text | None = None
    username_env: Text | None = None
    password_file: Text | None = None
    password_env: Text | None = None
    ca_file: Text | None = None
    headers: Annotated[dict[str, str], AfterValidator(_headers)] = Field(default={})

    @model_validator(mode="after")
    def _one_way_in(self) -> "MetricsModel":
        token, username, password = self.secrets
        if any(file and env for file, env in self.secrets):
            raise ValueError("a secret comes from a file or from an environment variable, not from both")
        if any(username) is not any(password) or (any(token) and any(password)):
            raise ValueError("sign in with a token, or with a user name and a password")
        return self

    @property
    def secrets(self) -> tuple[tuple[str | None, str | None], ...]:
        """Give where token, user name and password are read: a file, or a variable."""
        return (
            (self.token_file, self.token_env),
            (self.username_file, self.username_env),
            (self.password_file, self.password_env),
        )


def metrics_settings(model: MetricsModel) -> MetricsSettings:
    """Give the settings that are written."""
    token, username, password = (Secret(*place) if any(place) else None for place in model.secrets)
    headers = tuple(sorted(model.headers.items()))
    return MetricsSettings(model.url, token, username, password, model.ca_file, headers)
