"""The settings for external systems: the cluster, the forge, Prometheus and notifications.

Secrets never appear in the settings file; it only names the file or environment variable that holds them.
"""

import re
from enum import StrEnum
from typing import Annotated, Self
from urllib.parse import urlsplit

from pydantic import AfterValidator, Field, model_validator

from gitops_rollout.api.base_model import WrittenAs
from gitops_rollout.api.metrics.pod_selectors import REVISION_LABEL, ROLE_LABEL
from gitops_rollout.api.settings.credentials import Credentials, GitHubApp, Secret, optional_secret
from gitops_rollout.api.settings.field_types import Duration, Line, LocalPath, Name, Text
from gitops_rollout.api.settings.locations import check_url
from gitops_rollout.api.value_model import UNCOMPARED, Derived, Items, OrNull, ValueModel

_WorkloadName = Annotated[str, Field(pattern=r"^[a-z0-9][-.a-z0-9]*$")]


class ClusterAccess(ValueModel):
    """How to reach one cluster. A kubeconfig context must be named, since the current one can change."""

    in_cluster: Annotated[bool, UNCOMPARED] = Field(
        default=False, description="Use the service account of the service's pod, instead of a context."
    )
    """Only validation reads this. Elsewhere, a `context` of None selects the service's own cluster."""
    context: Text | None = Field(
        default=None, description="The name of a kubeconfig context. Required without inCluster."
    )
    kubeconfig: LocalPath | None = Field(
        default=None, description="The file with that context; $KUBECONFIG or ~/.kube/config by default."
    )
    namespace: Name = Field(
        default="gitops-rollout",
        description="The namespace of the Leases, and of the inventory of apply; by default gitops-rollout.",
    )

    @model_validator(mode="after")
    def _require_one_cluster(self) -> ClusterAccess:
        if self.in_cluster is (self.context is not None) or (self.in_cluster and self.kubeconfig):
            raise ValueError("either name a kubeconfig context or write inCluster: true")
        return self

    def is_same_place(self, other: ClusterAccess | None) -> bool:
        """Return whether both certainly name one cluster. Two contexts may do so too."""
        return other is not None and (self.context, self.kubeconfig) == (other.context, other.kubeconfig)


class ProbeKey(ValueModel):
    """An API key for the probe. It is tied to a namespace, because the pods that receive it can read it."""

    namespace: Name = Field(description="The namespace whose pods receive this key.")
    workload: OrNull[_WorkloadName] = Field(
        default="", description="The only workload that gets this key; all in the namespace by default."
    )
    key_file: LocalPath = Field(description="A file with the engine's API key.")


class ProbeTls(ValueModel):
    """Pods that the probe calls over HTTPS."""

    namespace: Name = Field(description="The namespace of the pods.")
    workload: OrNull[_WorkloadName] = Field(
        default="", description="The only workload that serves HTTPS; all in the namespace by default."
    )
    ca_file: LocalPath | None = Field(
        default=None, description="A PEM file with their certificate's authority; the system's by default."
    )
    server_name: Annotated[str, Field(pattern=r"^[A-Za-z0-9][-.:A-Za-z0-9]*$")] | None = Field(
        default=None, description="A name that their certificate must have; any name by default."
    )

    @model_validator(mode="after")
    def _require_identity(self) -> ProbeTls:
        if not (self.ca_file or self.server_name):
            raise ValueError("write caFile, serverName or both; without them no certificate can be verified")
        return self


class ClusterSettings(ClusterAccess):
    """The cluster of a pipeline."""

    observe: bool = Field(
        default=True,
        description="Observe each step; true by default. With false, only the status command reads the "
        "cluster.",
    )
    status: bool = Field(
        default=False, description="Show each rollout in the cluster as a RevisionRollout; false by default."
    )
    router_credentials: LocalPath | None = Field(
        default=None, description="A folder of credentials for the experimental router API."
    )
    dry_run: bool = Field(
        default=True, description="Run a server-side dry run before a gate opens; true by default."
    )
    probe_keys: Items[ProbeKey] = Field(
        default=(), description="API keys that the probe sends with its test requests."
    )
    probe_tls: Items[ProbeTls] = Field(default=(), description="The pods that the probe calls over HTTPS.")
    publish_container_output: bool = Field(
        default=False,
        description="Quote a failed container's termination message or log in commits, pull requests and "
        "notifications; false by default.",
    )
    optional: Derived[bool] = Field(default=False, repr=False)
    """Set for interactive commands: missing credentials make the cluster unavailable, not misconfigured.

    It is not in the repr, so that such a command and the service can share a cache.
    """

    @model_validator(mode="after")
    def _require_distinct_keys(self) -> ClusterSettings:
        for name, entries in (("probeKeys", self.probe_keys), ("probeTls", self.probe_tls)):
            if len({(entry.namespace, entry.workload) for entry in entries}) < len(entries):
                raise ValueError(f"two {name} name the same namespace and workload; keep one")
        return self


def _unobserved(access: ClusterAccess) -> ClusterSettings:
    return ClusterSettings(**vars(access), observe=False)


OtherCluster = Annotated[ClusterSettings, WrittenAs(Annotated[ClusterAccess, AfterValidator(_unobserved)])]
"""A cluster that runs no workloads of ours, so that users only write how to reach it."""


_API_SUFFIX = re.compile(r"/api/v\d$")
_REPOSITORY = re.compile(r"[\w.-]+(/[\w.-]+)+", re.ASCII)


def _normalize_forge_url(value: str) -> str:
    """Return the forge's web URL, also when given the URL of its API."""
    parts = urlsplit(check_url(value))
    if parts.scheme not in ("http", "https") or parts.query or parts.fragment:
        raise ValueError("write the http(s):// URL of the forge, as a browser opens it")
    return _API_SUFFIX.sub("", value.rstrip("/")).replace("://api.github.com", "://github.com")


def _normalize_repository(value: str) -> str:
    if not _REPOSITORY.fullmatch(value) or {".", ".."} & set(value.split("/")):
        raise ValueError("write the repository's path on the forge, such as platform/rollouts")
    return value.removesuffix(".git")


class ForgeKind(StrEnum):
    """The software that a forge runs."""

    GITEA = "gitea"
    FORGEJO = "forgejo"
    GITHUB = "github"
    GITLAB = "gitlab"


class ForgeSettings(ValueModel):
    """The forge that hosts a repository."""

    kind: Annotated[ForgeKind, Field(alias="type", strict=False)] = Field(
        description="The kind of forge: github, gitlab, gitea or forgejo."
    )
    url: OrNull[Annotated[str, AfterValidator(_normalize_forge_url)]] = Field(
        default="", description="The forge's web address; inferred from an HTTP(S) Git URL by default."
    )
    repository: OrNull[Annotated[str, AfterValidator(_normalize_repository)]] = Field(
        default="",
        description="The repository's path, such as team/rollouts; inferred from an HTTP(S) Git URL by "
        "default.",
    )
    token_file: LocalPath | None = Field(
        default=None, description="A file with the API token; the repository's Git credentials by default."
    )
    token_env: Text | None = Field(
        default=None, description="An environment variable with the API token, instead of tokenFile."
    )
    github_app: GitHubApp | None = Field(
        default=None, description="Authenticate as a GitHub App, instead of with a token."
    )
    ca_file: LocalPath | None = Field(
        default=None, description="CA certificates for the forge; the system's by default."
    )
    labels: Items[Line] = Field(
        default=("gitops-rollout",), description="The labels of gates; [gitops-rollout] by default."
    )
    reviewers: Items[Line] = Field(default=(), description="The reviewers to request for gates.")
    remind_after: Duration = Field(
        default=3 * 86_400,
        description="The idle time before one reminder on a gate; 3d by default. 0 turns it off.",
    )
    independent_approval: bool = Field(
        default=False,
        description="Require an approver other than the change's authors; false by default. Not for "
        "previews.",
    )
    token: Derived[Secret | GitHubApp] = Secret()
    """The forge's own token or app, or else the password of its repository."""
    specs: Derived[str] = ""
    """The web URL of the source repository; empty if unknown."""

    @model_validator(mode="after")
    def _require_single_token(self) -> ForgeSettings:
        if sum(map(bool, (self.token_file, self.token_env, self.github_app))) > 1:
            raise ValueError("set only one of tokenFile, tokenEnv and githubApp")
        return self

    def for_repository(self, url: str, credentials: Credentials | None, source_url: str) -> Self:
        """Infer the omitted fields from a repository's URL and credentials. Raises ValueError if that fails.

        `source_url` is the repository that holds the specs, and is used only for links.
        """
        parts = urlsplit(url)
        if parts.scheme not in ("http", "https") and not (self.url and self.repository):
            raise ValueError("set the forge's url and repository: they cannot be inferred from the Git URL")
        password = credentials.password if credentials else None
        token = self.github_app or optional_secret(self.token_file, self.token_env) or password
        if isinstance(token, GitHubApp) and self.kind is not ForgeKind.GITHUB:
            raise ValueError("githubApp works only with GitHub")
        if token is None:
            raise ValueError("name a tokenFile or tokenEnv of the forge, or credentials of the repository")
        return self.with_derived(
            url=self.url or f"{parts.scheme}://{parts.netloc}",
            repository=self.repository or _normalize_repository(parts.path.strip("/")),
            token=token,
            specs=source_url.removesuffix(".git") if source_url.startswith(("http://", "https://")) else "",
        )


_Pairs = tuple[tuple[str, str], ...]
_HEADER_NAME = re.compile(r"[A-Za-z0-9-]+", re.ASCII)
_SECRET_HEADERS = {"authorization", "cookie", "proxy-authorization"}


def _normalize_metrics_url(value: str) -> str:
    parts = urlsplit(check_url(value))
    if parts.scheme not in ("http", "https") or parts.query or parts.fragment:
        raise ValueError("write the http(s):// URL of Prometheus, or of a compatible API")
    return value.rstrip("/").removesuffix("/api/v1")


def _parse_headers(value: dict[str, str]) -> _Pairs:
    for name, content in value.items():
        if not _HEADER_NAME.fullmatch(name) or not content.isprintable() or not content.isascii():
            raise ValueError(
                f"{name[:40]!r} is not a valid header: its name and value must each be one line of "
                "printable ASCII"
            )
        if name.lower() in _SECRET_HEADERS:
            raise ValueError(f"{name} holds a secret: name its file as tokenFile or passwordFile")
    return tuple(sorted(value.items()))


def _parse_match_labels(value: dict[str, str]) -> _Pairs:
    for name in value:
        if not re.fullmatch(r"[a-zA-Z_][a-zA-Z0-9_]*", name):
            raise ValueError(f"{name[:40]!r} is not a label name: use letters, digits and underscores")
        if name in ("__name__", "namespace", "pod", REVISION_LABEL, ROLE_LABEL):
            raise ValueError(f"the queries set {name} themselves; name a label that marks the cluster")
    return tuple(sorted(value.items()))


class MetricsSettings(ValueModel):
    """A Prometheus-compatible server."""

    url: Annotated[str, AfterValidator(_normalize_metrics_url)] = Field(
        description="The address of Prometheus, Thanos, Mimir or VictoriaMetrics, without /api/v1."
    )
    token_file: LocalPath | None = Field(default=None, description="A file with a bearer token.")
    token_env: Text | None = Field(
        default=None, description="An environment variable with the token, instead of tokenFile."
    )
    username_file: LocalPath | None = Field(
        default=None, description="A file with the user name for basic authentication."
    )
    username_env: Text | None = Field(
        default=None, description="An environment variable with the user name, instead of usernameFile."
    )
    password_file: LocalPath | None = Field(
        default=None, description="A file with the password for basic authentication."
    )
    password_env: Text | None = Field(
        default=None, description="An environment variable with the password, instead of passwordFile."
    )
    ca_file: LocalPath | None = Field(
        default=None, description="CA certificates for the server; the system's by default."
    )
    headers: Annotated[_Pairs, WrittenAs(Annotated[dict[str, str], AfterValidator(_parse_headers)])] = Field(
        default=(), description="Extra headers without secrets, such as {X-Scope-OrgID: serving}."
    )
    match_labels: Annotated[
        _Pairs, WrittenAs(Annotated[dict[str, str], AfterValidator(_parse_match_labels)])
    ] = Field(default=(), description="Labels that select this cluster's series, such as {cluster: prod-eu}.")

    @model_validator(mode="after")
    def _require_single_auth_method(self) -> MetricsSettings:
        secrets = (self.token, self.username, self.password)
        if any(secret and secret.file and secret.env for secret in secrets):
            raise ValueError("a secret comes from a file or from an environment variable, not from both")
        if bool(self.username) is not bool(self.password) or (self.token and self.password):
            raise ValueError("use either a token, or a user name and a password")
        return self

    @property
    def token(self) -> Secret | None:
        return optional_secret(self.token_file, self.token_env)

    @property
    def username(self) -> Secret | None:
        return optional_secret(self.username_file, self.username_env)

    @property
    def password(self) -> Secret | None:
        return optional_secret(self.password_file, self.password_env)


def _check_http_url(value: str) -> str:
    if urlsplit(check_url(value)).scheme not in ("http", "https"):
        raise ValueError("write an http(s):// URL; if the URL is a secret, use urlFile")
    return value


class NotificationFormat(StrEnum):
    """The payload format that a receiver of notifications expects."""

    CLOUD_EVENTS = "CloudEvents"
    SLACK = "Slack"
    TEAMS = "Teams"


class NotifySettings(ValueModel):
    """One receiver of notifications."""

    name: Name = Field(description="A unique name for this receiver.")
    form: Annotated[NotificationFormat, Field(strict=False)] = Field(
        default=NotificationFormat.CLOUD_EVENTS,
        description="The format of the messages: CloudEvents (the default), Slack or Teams.",
    )
    url: OrNull[Annotated[str, AfterValidator(_check_http_url)]] = Field(
        default="", description="The HTTP(S) address to post to. If it is a secret, use urlFile."
    )
    url_file: LocalPath | None = Field(default=None, description="A file with the address, instead of url.")
    secret_file: LocalPath | None = Field(
        default=None, description="A file with the key that signs the notifications."
    )
    ca_file: LocalPath | None = Field(
        default=None, description="CA certificates for the receiver; the system's by default."
    )

    @model_validator(mode="after")
    def _require_one_url(self) -> NotifySettings:
        if bool(self.url) is bool(self.url_file):
            raise ValueError("name its url, or the urlFile that holds it")
        return self
