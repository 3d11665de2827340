"""The settings that allow a pipeline to fetch charts."""

import re
from typing import Annotated

from pydantic import AfterValidator, Field, model_validator

from gitops_rollout.api.settings.credentials import Secret, optional_secret
from gitops_rollout.api.settings.field_types import LocalPath, Text
from gitops_rollout.api.value_model import ValueModel

_URL = re.compile(
    r"((?:oci|https?)://(?:\w[-.\w]*|\[[:\da-f]+\])(?::\d+)?)((?:/[-\w~][-.\w~+]*)*)/*",
    re.ASCII | re.IGNORECASE,
)
"""It has no `..` and no escapes, so a URL that starts with an allowed one also stays below it."""


def normalize_chart_url(url: str) -> str:
    """Return the URL of a chart repository without a trailing slash. Raises ValueError."""
    match = _URL.fullmatch(url)
    if match is None:
        raise ValueError("write oci://HOST/PATH or https://HOST/PATH, without a login or a query")
    return match[1].lower() + match[2]


class ChartRepository(ValueModel):
    """A Helm repository or an OCI registry."""

    url: Annotated[str, AfterValidator(normalize_chart_url)] = Field(
        description="An oci:// or https:// URL. Every chart at or below it may be fetched."
    )
    username_file: LocalPath | None = Field(default=None, description="A file with the user name.")
    username_env: Text | None = Field(
        default=None, description="An environment variable with the user name, instead of usernameFile."
    )
    password_file: LocalPath | None = Field(default=None, description="A file with the password or token.")
    password_env: Text | None = Field(
        default=None, description="An environment variable with the password, instead of passwordFile."
    )
    ca_file: LocalPath | None = Field(
        default=None, description="CA certificates for the server; the system's by default."
    )
    plain_http: bool = Field(
        default=False, description="Reach an OCI registry without TLS; false by default."
    )

    @model_validator(mode="after")
    def _check_options(self) -> ChartRepository:
        username = (self.username_file, self.username_env)
        password = (self.password_file, self.password_env)
        if all(username) or all(password):
            raise ValueError("a secret comes from a file or from an environment variable, not from both")
        if any(username) is not any(password):
            raise ValueError("a login needs both a user name and a password")
        if self.plain_http and self.url.startswith("https://"):
            raise ValueError("plainHttp is for oci:// URLs; write http:// instead")
        if self.ca_file and (self.plain_http or self.url.startswith("http://")):
            raise ValueError("caFile has no effect without TLS; remove it")
        return self

    @property
    def username(self) -> Secret | None:
        return optional_secret(self.username_file, self.username_env)

    @property
    def password(self) -> Secret | None:
        return optional_secret(self.password_file, self.password_env)
