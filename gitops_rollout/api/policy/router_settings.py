"""The `routerPolicy` setting: how the routers of a DynamoGraphDeployment learn which workers to choose.

A router (Dynamo's frontend) forwards each request to a worker, which runs the model. By default it can
discover only the workers of its own revision. If it can see two revisions, the service must send it a router
policy, which names the revisions to use, through its management API (docs/experimental/router-api.md).
"""

from dataclasses import dataclass
from enum import StrEnum

from gitops_rollout.api.json_values import Json, Object, mapping, text

ROUTER_POLICY_PATH = "/v1/control/revision-routing-policy"


class RouterMode(StrEnum):
    """Isolation: a router finds only its own revision's workers. ManagementAPI: it is sent a policy."""

    ISOLATION = "Isolation"
    MANAGEMENT_API = "ManagementAPI"


@dataclass(frozen=True, slots=True)
class RouterSettings:
    """The address of each router's management API, and how both sides authenticate.

    `token`, `certificate`, `key` and `authority` are file names in the service's folder of router
    credentials. A policy therefore never contains a secret, and cannot refer to any other file.
    """

    mode: RouterMode = RouterMode.ISOLATION
    port: int = 0
    path: str = ROUTER_POLICY_PATH
    token: str = ""
    certificate: str = ""
    key: str = ""
    secure: bool = False
    """Whether the API uses TLS."""
    authority: str = ""
    """The file with the certificate authorities to trust (`caFile`); empty for the system's."""
    server_name: str = ""

    @property
    def managed(self) -> bool:
        """Return whether routers receive their policy through the management API."""
        return self.mode is RouterMode.MANAGEMENT_API

    def to_json(self) -> Object:
        """Return the form that is stored in the rollout file."""
        if not self.managed:
            return {"mode": self.mode.value}
        auth = {"tokenFile": self.token, "certificateFile": self.certificate, "keyFile": self.key}
        tls: Object = {"caFile": self.authority, "serverName": self.server_name}
        return {
            "mode": self.mode.value,
            "port": self.port,
            "path": self.path,
            "auth": {name: value for name, value in auth.items() if value},
            **({"tls": {name: value for name, value in tls.items() if value}} if self.secure else {}),
        }

    @classmethod
    def from_json(cls, value: Json) -> RouterSettings:
        """Parse the output of `to_json`. Raises ValueError for an invalid mode or port."""
        fields = mapping(value)
        mode = RouterMode(text(fields.get("mode")))
        if mode is RouterMode.ISOLATION:
            return ISOLATION
        port, auth, tls = fields.get("port"), mapping(fields.get("auth")), mapping(fields.get("tls"))
        if isinstance(port, bool) or not isinstance(port, int):
            raise ValueError("a recorded routerPolicy must have the port of the management API")
        return cls(
            mode,
            port,
            text(fields.get("path")),
            text(auth.get("tokenFile")),
            text(auth.get("certificateFile")),
            text(auth.get("keyFile")),
            "tls" in fields,
            text(tls.get("caFile")),
            text(tls.get("serverName")),
        )

    def __str__(self) -> str:
        return f"{self.mode} at port {self.port}, {self.path}" if self.managed else self.mode.value


ISOLATION = RouterSettings()
