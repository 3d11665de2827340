"""The `routerPolicy` setting: how the routers of a DynamoGraphDeployment learn which workers to choose.

A router (Dynamo's frontend) forwards each request to a worker, which runs the model. By default it can
discover only the workers of its own revision. If it can see two revisions, the service must send it a router
policy, which names the revisions to use, through its management API (docs/experimental/router-api.md).

Credentials are file names in the service's folder of router credentials. A policy therefore never contains a
secret, and cannot refer to any other file.
"""

from collections.abc import Iterator
from enum import StrEnum
from typing import Annotated, Self

from pydantic import (
    Field,
)

from gitops_rollout.api.json_values import Json, Object, mapping
from gitops_rollout.api.policy.fields import (
    StoredModel,
)
from gitops_rollout.api.value_model import Choice, OrNull

ROUTER_POLICY_PATH = "/v1/control/revision-routing-policy"


class RouterMode(StrEnum):
    """Isolation: a router finds only its own revision's workers. ManagementAPI: it is sent a policy."""

    ISOLATION = "Isolation"
    MANAGEMENT_API = "ManagementAPI"


_Port = Annotated[int, Field(ge=1, le=65535)]

_File = Annotated[str, Field(pattern=r"^[A-Za-z0-9_]([-A-Za-z0-9._]*[A-Za-z0-9_])?$", max_length=253)]

_AUTH_REQUIRED = "the API needs authentication: write either {tokenFile} or {certificateFile, keyFile}"


class RouterAuth(StoredModel):
    """How the service authenticates to a router: with a bearer token, or a certificate and its key."""

    token_file: _File | None = Field(
        None,
        description="Name of the file with a bearer token, in the service's folder of router credentials.",
    )
    certificate_file: _File | None = Field(
        None, description="Name of the file with the client certificate (PEM), in the same folder."
    )
    key_file: _File | None = Field(None, description="Name of the file with its private key (PEM).")


class RouterTls(StoredModel):
    """How the service verifies a router's TLS certificate."""

    ca_file: _File | None = Field(
        None,
        description=(
            "Name of the file with the trusted certificate authorities (PEM); the system's by default."
        ),
    )
    server_name: Annotated[str, Field(min_length=1, max_length=253)] | None = Field(
        None, description="The name in the router's certificate; the service calls pods by IP address."
    )


class RouterSettings(StoredModel):
    """How routers learn which workers to choose."""

    mode: Choice[RouterMode] = Field(
        description=(
            "Isolation: a router finds only workers of its revision. ManagementAPI (experimental): it gets "
            "a router policy."
        )
    )
    port: OrNull[_Port] = Field(0, description="The port of the management API in every router's pod.")
    path: OrNull[Annotated[str, Field(pattern=r"^/[!-~]*$", max_length=1024)]] = Field(
        ROUTER_POLICY_PATH, description=f"The path of the API; {ROUTER_POLICY_PATH} by default."
    )
    auth: OrNull[RouterAuth] = Field(
        RouterAuth(), description="Credentials of the service: {tokenFile}, or {certificateFile, keyFile}."
    )
    tls: RouterTls | None = Field(
        None, description="TLS settings for the API: {caFile, serverName}. Without them, plain HTTP is used."
    )

    @property
    def managed(self) -> bool:
        """Return whether routers receive their policy through the management API."""
        return self.mode is RouterMode.MANAGEMENT_API

    def find_faults(self) -> Iterator[tuple[str, str]]:
        """Yield (path below `routerPolicy`, message) for each invalid combination of written fields."""
        if not self.managed:
            present = filter(self.is_written, ("port", "path", "auth", "tls"))
            yield from ((f".{name}", "it has no effect with mode: Isolation; remove it") for name in present)
            return
        if not self.port:
            yield ".port", "write the port of the management API"
        # Either a token alone, or a certificate together with its key.
        certificate_and_key = (self.auth.certificate_file, self.auth.key_file)
        if any(certificate_and_key) if self.auth.token_file else not all(certificate_and_key):
            yield ".auth", _AUTH_REQUIRED
        if any(certificate_and_key) and self.tls is None:
            yield ".tls", "a client certificate needs TLS; write tls: {}"

    def to_json(self) -> Object:
        """Return the stored form. Under Isolation the other fields have no meaning."""
        return super().to_json() if self.managed else {"mode": self.mode.value}

    @classmethod
    def from_json(cls, value: Json) -> Self:
        if mapping(value).get("mode") == RouterMode.ISOLATION:
            return cls(mode=RouterMode.ISOLATION)
        return super().from_json(value)

    def __str__(self) -> str:
        return f"{self.mode} at port {self.port}, {self.path}" if self.managed else self.mode.value


ISOLATION = RouterSettings(mode=RouterMode.ISOLATION)
