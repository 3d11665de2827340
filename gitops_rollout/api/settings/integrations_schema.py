"""Validate the settings for external systems: the cluster, the forge, Prometheus and notifications.

Each pydantic model is followed by the function that converts it to its frozen settings type. Secrets never
appear in the settings file; it only names the file or environment variable that holds them.
"""

import re
from dataclasses import replace
from typing import Annotated
from urllib.parse import urlsplit

from pydantic import AfterValidator, Field, model_validator

from gitops_rollout.api.metrics.pod_selectors import REVISION_LABEL, ROLE_LABEL
from gitops_rollout.api.settings.credentials_schema import GitHubAppModel, optional_secret
from gitops_rollout.api.settings.field_types import Duration, Line, LocalPath, Name, StrictModel, Text
from gitops_rollout.api.settings.locations import check_url
from gitops_rollout.api.settings.settings import (
    ClusterSettings,
    ForgeKind,
    ForgeSettings,
    GitHubApp,
    MetricsSettings,
    NotificationFormat,
    NotifySettings,
    ProbeKey,
    ProbeTls,
    Secret,
)


class PlaceModel(StrictModel):
    """How to reach one cluster. A kubeconfig context must be named, since the current one can change."""

    in_cluster: bool = Field(
        default=False, description="Use the service account of the service's pod, instead of a context."
    )
    context: Text | None = Field(
        default=None, description="The name of a kubeconfig context. Required without inCluster."
    )
    kubeconfig: LocalPath | None = Field(
        default=None, description="The file with that context; $KUBECONFIG or ~/.kube/config by default."
    )
    namespace: Name = Field(
        default=ClusterSettings().namespace,
        description="The namespace of the Leases, and of the inventory of apply; by default gitops-rollout.",
    )

    @model_validator(mode="after")
    def _require_one_cluster(self) -> PlaceModel:
        if self.in_cluster is (self.context is not None) or (self.in_cluster and self.kubeconfig):
            raise ValueError("either name a kubeconfig context or write inCluster: true")
        return self


class ProbeKeyModel(StrictModel):
    """An API key for the probe. It is tied to a namespace, because the pods that receive it can read it."""

    namespace: Name = Field(description="The namespace whose pods receive this key.")
    workload: Annotated[str, Field(pattern=r"^[a-z0-9][-.a-z0-9]*$")] | None = Field(
        default=None, description="The only workload that gets this key; all in the namespace by default."
    )
    key_file: LocalPath = Field(description="A file with the engine's API key.")


class ProbeTlsModel(StrictModel):
    """Pods that the probe calls over HTTPS."""

    namespace: Name = Field(description="The namespace of the pods.")
    workload: Annotated[str, Field(pattern=r"^[a-z0-9][-.a-z0-9]*$")] | None = Field(
        default=None, description="The only workload that serves HTTPS; all in the namespace by default."
    )
    ca_file: LocalPath | None = Field(
        default=None, description="A PEM file with their certificate's authority; the system's by default."
    )
    server_name: Annotated[str, Field(pattern=r"^[A-Za-z0-9][-.:A-Za-z0-9]*$")] | None = Field(
        default=None, description="A name that their certificate must have; any name by default."
    )

    @model_validator(mode="after")
    def _require_identity(self) -> ProbeTlsModel:
        if not (self.ca_file or self.server_name):
            raise ValueError("write caFile, serverName or both; without them no certificate can be verified")
        return self


class ClusterModel(PlaceModel):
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
    probe_keys: list[ProbeKeyModel] = Field(
        default_factory=list, description="API keys that the probe sends with its test requests."
    )
    probe_tls: list[ProbeTlsModel] = Field(
        default_factory=list, description="The pods that the probe calls over HTTPS."
    )
    publish_container_output: bool = Field(
        default=False,
        description="Quote a failed container's termination message or log in commits, pull requests and "
        "notifications; false by default.",
    )

    @model_validator(mode="after")
    def _require_distinct_keys(self) -> ClusterModel:
        for name, entries in (("probeKeys", self.probe_keys), ("probeTls", self.probe_tls)):
            if len({(entry.namespace, entry.workload) for entry in entries}) < len(entries):
                raise ValueError(f"two {name} name the same namespace and workload; keep one")
        return self


def cluster_settings(model: PlaceModel) -> ClusterSettings:
    """Convert the model to `ClusterSettings`. A plain `PlaceModel` is never observed."""
    settings = ClusterSettings(model.context, model.kubeconfig, model.namespace, observe=False)
    if not isinstance(model, ClusterModel):
        return settings
    return replace(
        settings,
        observe=model.observe,
        router_credentials=model.router_credentials,
        status=model.status,
        dry_run=model.dry_run,
        publish_container_output=model.publish_container_output,
        probe_keys=tuple(
            ProbeKey(key.namespace, key.workload or "", key.key_file) for key in model.probe_keys
        ),
        probe_tls=tuple(
            ProbeTls(tls.namespace, tls.workload or "", tls.ca_file, tls.server_name)
            for tls in model.probe_tls
        ),
    )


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


class ForgeModel(StrictModel):
    """The forge that hosts a repository."""

    type: Annotated[ForgeKind, Field(strict=False)] = Field(
        description="The kind of forge: github, gitlab, gitea or forgejo."
    )
    url: Annotated[str, AfterValidator(_normalize_forge_url)] | None = Field(
        default=None, description="The forge's web address; inferred from an HTTP(S) Git URL by default."
    )
    repository: Annotated[str, AfterValidator(_normalize_repository)] | None = Field(
        default=None,
        description="The repository's path, such as team/rollouts; inferred from an HTTP(S) Git URL by "
        "default.",
    )
    token_file: LocalPath | None = Field(
        default=None, description="A file with the API token; the repository's Git credentials by default."
    )
    token_env: Text | None = Field(
        default=None, description="An environment variable with the API token, instead of tokenFile."
    )
    github_app: GitHubAppModel | None = Field(
        default=None, description="Authenticate as a GitHub App, instead of with a token."
    )
    ca_file: LocalPath | None = Field(
        default=None, description="CA certificates for the forge; the system's by default."
    )
    labels: list[Line] = Field(
        default=["gitops-rollout"], description="The labels of gates; [gitops-rollout] by default."
    )
    reviewers: list[Line] = Field(default=[], description="The reviewers to request for gates.")
    remind_after: Duration = Field(
        default=3 * 86_400,
        description="The idle time before one reminder on a gate; 3d by default. 0 turns it off.",
    )
    independent_approval: bool = Field(
        default=False,
        description="Require an approver other than the change's authors; false by default. Not for "
        "previews.",
    )

    @model_validator(mode="after")
    def _require_single_token(self) -> ForgeModel:
        if sum(map(bool, (self.token_file, self.token_env, self.github_app))) > 1:
            raise ValueError("set only one of tokenFile, tokenEnv and githubApp")
        return self


def forge_settings(
    model: ForgeModel, source_url: str, repository_url: str, password: Secret | GitHubApp | None
) -> ForgeSettings:
    """Convert the model to `ForgeSettings`.

    Omitted fields are inferred from `repository_url` and its `password`. Raises ValueError if they cannot be.
    `source_url` is the repository that holds the specs, and is used only for links.
    """
    parts = urlsplit(repository_url)
    is_http = parts.scheme in ("http", "https")
    if not is_http and not (model.url and model.repository):
        raise ValueError("set the forge's url and repository: they cannot be inferred from the Git URL")
    app = GitHubApp(model.github_app.id, model.github_app.key_file) if model.github_app else None
    token = app or optional_secret(model.token_file, model.token_env) or password
    if isinstance(token, GitHubApp) and model.type is not ForgeKind.GITHUB:
        raise ValueError("githubApp works only with GitHub")
    if token is None:
        raise ValueError("name a tokenFile or tokenEnv of the forge, or credentials of the repository")
    return ForgeSettings(
        model.url or f"{parts.scheme}://{parts.netloc}",
        model.repository or _normalize_repository(parts.path.strip("/")),
        token,
        model.ca_file,
        model.type,
        tuple(model.labels),
        tuple(model.reviewers),
        source_url.removesuffix(".git") if source_url.startswith(("http://", "https://")) else "",
        model.remind_after,
        model.independent_approval,
    )


_HEADER_NAME = re.compile(r"[A-Za-z0-9-]+", re.ASCII)
_SECRET_HEADERS = {"authorization", "cookie", "proxy-authorization"}


def _normalize_metrics_url(value: str) -> str:
    parts = urlsplit(check_url(value))
    if parts.scheme not in ("http", "https") or parts.query or parts.fragment:
        raise ValueError("write the http(s):// URL of Prometheus, or of a compatible API")
    return value.rstrip("/").removesuffix("/api/v1")


def _check_headers(value: dict[str, str]) -> dict[str, str]:
    for name, content in value.items():
        if not _HEADER_NAME.fullmatch(name) or not content.isprintable() or not content.isascii():
            raise ValueError(
                f"{name[:40]!r} is not a valid header: its name and value must each be one line of "
                "printable ASCII"
            )
        if name.lower() in _SECRET_HEADERS:
            raise ValueError(f"{name} holds a secret: name its file as tokenFile or passwordFile")
    return value


def _check_match_labels(value: dict[str, str]) -> dict[str, str]:
    for name in value:
        if not re.fullmatch(r"[a-zA-Z_][a-zA-Z0-9_]*", name):
            raise ValueError(f"{name[:40]!r} is not a label name: use letters, digits and underscores")
        if name in ("__name__", "namespace", "pod", REVISION_LABEL, ROLE_LABEL):
            raise ValueError(f"the queries set {name} themselves; name a label that marks the cluster")
    return value


class MetricsModel(StrictModel):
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
    headers: Annotated[dict[str, str], AfterValidator(_check_headers)] = Field(
        default={}, description="Extra headers without secrets, such as {X-Scope-OrgID: serving}."
    )
    match_labels: Annotated[dict[str, str], AfterValidator(_check_match_labels)] = Field(
        default={}, description="Labels that select this cluster's series, such as {cluster: prod-eu}."
    )

    @model_validator(mode="after")
    def _require_single_auth_method(self) -> MetricsModel:
        token, username, password = self.secrets
        if any(file and env for file, env in self.secrets):
            raise ValueError("a secret comes from a file or from an environment variable, not from both")
        if any(username) is not any(password) or (any(token) and any(password)):
            raise ValueError("use either a token, or a user name and a password")
        return self

    @property
    def secrets(self) -> tuple[tuple[str | None, str | None], ...]:
        """Return the (file, environment variable) of the token, the user name and the password."""
        return (
            (self.token_file, self.token_env),
            (self.username_file, self.username_env),
            (self.password_file, self.password_env),
        )


def metrics_settings(model: MetricsModel) -> MetricsSettings:
    token, username, password = (Secret(*location) if any(location) else None for location in model.secrets)
    headers = tuple(sorted(model.headers.items()))
    labels = tuple(sorted(model.match_labels.items()))
    return MetricsSettings(model.url, token, username, password, model.ca_file, headers, labels)


def _check_http_url(value: str) -> str:
    if urlsplit(check_url(value)).scheme not in ("http", "https"):
        raise ValueError("write an http(s):// URL; if the URL is a secret, use urlFile")
    return value


class NotifyModel(StrictModel):
    """One receiver of notifications."""

    name: Name = Field(description="A unique name for this receiver.")
    form: Annotated[NotificationFormat, Field(strict=False)] = Field(
        default=NotificationFormat.CLOUD_EVENTS,
        description="The format of the messages: CloudEvents (the default), Slack or Teams.",
    )
    url: Annotated[str, AfterValidator(_check_http_url)] | None = Field(
        default=None, description="The HTTP(S) address to post to. If it is a secret, use urlFile."
    )
    url_file: LocalPath | None = Field(default=None, description="A file with the address, instead of url.")
    secret_file: LocalPath | None = Field(
        default=None, description="A file with the key that signs the notifications."
    )
    ca_file: LocalPath | None = Field(
        default=None, description="CA certificates for the receiver; the system's by default."
    )

    @model_validator(mode="after")
    def _require_one_url(self) -> NotifyModel:
        if (self.url is None) == (self.url_file is None):
            raise ValueError("name its url, or the urlFile that holds it")
        return self


def notify_settings(model: NotifyModel) -> NotifySettings:
    return NotifySettings(
        model.name, model.form, model.url or "", model.url_file, model.secret_file, model.ca_file
    )
