"""The settings of an installation, as frozen values.

`Settings` is the root. It holds one `Pipeline` for each pair of a source (the branch in which users keep
their specs) and an output (the branch that the service writes for Argo CD or Flux). `read_settings` builds
these values from the settings file.
"""

import re
from dataclasses import dataclass, field
from enum import StrEnum

from gitops_rollout.api.controllers import Dynamo, Kthena
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.relaxed_rules import RelaxedRule


class PassthroughMode(StrEnum):
    """Whether to publish pass-through objects: those in the source that are not workloads."""

    PUBLISH = "Publish"
    IGNORE = "Ignore"


class ConfigMapMode(StrEnum):
    """Whether the ConfigMaps that a workload's pods use are part of its revision."""

    UNVERSIONED = "Unversioned"
    VERSIONED = "Versioned"


def check_field_path(path: str) -> str:
    """Accept the path of a field below `spec`. Raises ValueError, which explains the syntax."""
    if not re.fullmatch(r"spec(\.[A-Za-z0-9_-]+|\[\d*\])+", path):
        raise ValueError(f"{path!r} is not a field path; write it as messages show it, such as spec.x.y")
    return path


@dataclass(frozen=True, slots=True)
class Secret:
    """A reference to a secret: either a file or an environment variable. It is read at each use."""

    file: str | None = None
    env: str | None = None


@dataclass(frozen=True, slots=True)
class GitHubApp:
    """A GitHub App: its client ID or number, and the file with its private key."""

    id: str
    key_file: str


@dataclass(frozen=True, slots=True)
class Credentials:
    """Credentials for one Git remote: a user name with a password or token, or an SSH key and known hosts."""

    username: Secret | None = None
    password: Secret | GitHubApp | None = None
    ssh_key_file: str | None = None
    known_hosts_file: str | None = None


@dataclass(frozen=True, slots=True)
class Signing:
    """The private key that signs our commits: the file of an exported GPG key, or of an SSH key."""

    file: str
    gpg: bool = False
    passphrase_file: str | None = None


@dataclass(frozen=True, slots=True)
class Signers:
    """The trusted signers of commits: an SSH allowed signers file, exported GPG keys, or both."""

    ssh_file: str | None = None
    gpg_file: str | None = None


@dataclass(frozen=True, slots=True)
class SourceSettings:
    """The repository and branch in which users keep their specs."""

    url: str
    branch: str = "main"
    paths: tuple[str, ...] = ("specs",)
    """The folders to read, normalised and none inside another. "" is the whole repository."""
    credentials: Credentials | None = None
    signatures: Signers | None = None
    """If set, a source commit is used only if one of these signers has signed it."""
    ca_file: str | None = None
    """The certificate authority that git trusts for this URL; None: the system's."""
    inner_paths: tuple[str, ...] = ()
    """The configured folders that lie inside `paths`. They are built even if no kustomization lists them."""


@dataclass(frozen=True, slots=True)
class OutputSettings:
    """The repository and branch that the service writes to. All of its files are below `root`."""

    url: str
    branch: str = "main"
    root: str = "rollouts"
    credentials: Credentials | None = None
    flux: bool = False
    """Whether to list each folder under `_flux`, so that Flux applies it separately."""
    ca_file: str | None = None
    """The certificate authority that git trusts for this URL; None: the system's."""
    foreign_roots: tuple[str, ...] = ()
    """The folders of the branch that installations with other settings write."""

    @property
    def branch_and_root(self) -> str:
        """Return `branch:root`, which distinguishes several outputs in one repository."""
        return f"{self.branch}:{self.root}"


@dataclass(frozen=True, slots=True)
class ProbeKey:
    """The file with the API key that the probe sends to the pods of a namespace, or of one workload in it."""

    namespace: str
    workload: str
    file: str


@dataclass(frozen=True, slots=True)
class ProbeTls:
    """How the probe verifies the pods of a namespace, or of one workload in it, that serve HTTPS."""

    namespace: str
    workload: str
    ca_file: str | None
    server_name: str | None


@dataclass(frozen=True, slots=True)
class ClusterSettings:
    """A cluster: a kubeconfig context, or the cluster in which the service runs."""

    context: str | None = None
    """None selects the cluster in which the service runs, through its service account."""
    kubeconfig: str | None = None
    """None selects $KUBECONFIG, or else ~/.kube/config."""
    namespace: str = "gitops-rollout"
    """The service's own namespace, in which it records what it applied last."""
    observe: bool = True
    """Whether observations of the cluster confirm rollout steps.

    Otherwise users confirm them by merging, and only the `status` command reads the cluster.
    """
    router_credentials: str | None = None
    """The folder of router credentials, with one subfolder per namespace; None: no router is called."""
    status: bool = False
    """Whether to publish each rollout's status in the cluster as a RevisionRollout, with events."""
    optional: bool = field(default=False, repr=False)
    """Set for interactive commands: missing credentials make the cluster unavailable, not misconfigured.

    It is not in the repr, so that such a command and the service can share a cache.
    """
    dry_run: bool = True
    """Whether the API server checks each step in a dry run before its gate opens."""
    probe_keys: tuple[ProbeKey, ...] = ()
    probe_tls: tuple[ProbeTls, ...] = field(default=(), kw_only=True)
    publish_container_output: bool = False
    """Whether a failed container's last words may appear in Git, pull requests and notifications."""

    def is_same_place(self, other: ClusterSettings | None) -> bool:
        """Return whether both certainly name one cluster. Two contexts may do so too."""
        return other is not None and (self.context, self.kubeconfig) == (other.context, other.kubeconfig)


@dataclass(frozen=True, slots=True)
class MetricsSettings:
    """A Prometheus server, or one with the same HTTP API (Thanos, Mimir)."""

    url: str
    """Without `/api/v1` and without a trailing slash."""
    token: Secret | None = None
    username: Secret | None = None
    password: Secret | None = None
    ca_file: str | None = None
    """The certificate authority to trust; None: the system's."""
    headers: tuple[tuple[str, str], ...] = ()
    """Extra request headers, such as X-Scope-OrgID to select a tenant. Never secrets."""
    match_labels: tuple[tuple[str, str], ...] = ()
    """The labels, with their values, that mark this pipeline's cluster in a shared Prometheus."""


@dataclass(frozen=True, slots=True)
class ChartRepository:
    """A URL at and below which charts may be fetched, and the login for it."""

    url: str
    username: Secret | None = None
    password: Secret | None = None
    ca_file: str | None = None
    plain_http: bool = False


class NotificationFormat(StrEnum):
    """The payload format that a receiver of notifications expects."""

    CLOUD_EVENTS = "CloudEvents"
    SLACK = "Slack"
    TEAMS = "Teams"


@dataclass(frozen=True, slots=True)
class NotifySettings:
    """One receiver of notifications. `name` identifies it in messages."""

    name: str
    form: NotificationFormat
    url: str = ""
    url_file: str | None = None
    """The file that holds the URL, if the URL is itself a secret. `url` is then empty."""
    secret_file: str | None = None
    """The file with the key that signs notifications; None: they are not signed."""
    ca_file: str | None = None


class ForgeKind(StrEnum):
    """The software that a forge runs."""

    GITEA = "gitea"
    FORGEJO = "forgejo"
    GITHUB = "github"
    GITLAB = "gitlab"


@dataclass(frozen=True, slots=True)
class ForgeSettings:
    """The forge that hosts a repository, and the options for the pull requests opened there."""

    url: str
    """The forge's web URL, without a trailing slash."""
    repository: str
    """The repository's path, such as `platform/rollouts`."""
    token: Secret | GitHubApp
    ca_file: str | None = None
    """The certificate authority to trust; None: the system's."""
    kind: ForgeKind = ForgeKind.GITEA
    labels: tuple[str, ...] = ()
    reviewers: tuple[str, ...] = ()
    specs: str = ""
    """The web URL of the source repository; empty if unknown."""
    remind_after: int = 0
    """Seconds of inactivity on a mergeable gate after which one reminder is posted; 0: never."""
    independent_approval: bool = False
    """Whether a gate's commit status needs an approver other than the author of the source change."""


@dataclass(frozen=True, slots=True)
class SettingsOrigin:
    """The place of a pipeline in the settings file. It is empty for one that command-line options define."""

    file: str = ""
    path: str = "pipelines[0]"
    warnings: tuple[Problem, ...] = ()
    """The warnings about its settings, and about those that all pipelines share."""


@dataclass(frozen=True, slots=True)
class Pipeline:
    """One source, one output branch, and the settings for the workloads that flow between them."""

    name: str
    source: SourceSettings
    output: OutputSettings
    default_namespace: str = "default"
    default_policy: str | None = None
    others: PassthroughMode = PassthroughMode.PUBLISH
    """Whether objects other than workloads, such as ConfigMaps, are copied to the output."""
    secrets: bool = False
    """Whether plain Secrets of the source are published like other objects."""
    kthena: Kthena | None = None
    """None: not configured, so v1.0 is assumed."""
    dynamo: Dynamo | None = None
    """None: not configured, so it is inferred from each DynamoGraphDeployment, assuming the worse case when
    in doubt.
    """
    known_fields: tuple[str, ...] = ()
    """Fields that the cluster's CRDs have and our copies lack, such as `spec.template.roles.fancy`."""
    gate_group: bool = False
    """Whether workloads changed by one commit share a single gate for the same step."""
    max_concurrent: int | None = None
    """How many workloads may roll out at once; None: no limit."""
    confirm_deletion: tuple[str, ...] = ()
    """Workloads to delete despite the guard against mass deletion, written as `ms/chat -n serving`."""
    cluster: ClusterSettings | None = None
    """None: the pipeline has no access to a cluster."""
    after: tuple[str, ...] = ()
    """The pipelines in which a revision must be stable before it rolls out in this one."""
    metrics: MetricsSettings | None = None
    """None: gates list the checks for reviewers, and the service does not run them."""
    forge: ForgeSettings | None = None
    """None: gates are plain branches, which users merge with git."""
    previews: ForgeSettings | None = None
    """The forge on which source pull requests get a preview of their effect; None: no previews."""
    apply: bool = False
    """Whether the service applies the output to `cluster` itself, instead of Argo CD or Flux."""
    allowed_namespaces: tuple[str, ...] | None = None
    """The namespaces that the source may write to; None: all."""
    allowed_cluster_kinds: tuple[str, ...] | None = None
    """The cluster-scoped kinds that the source may hold; None: all, or none if namespaces are restricted."""
    one_of_several: bool = False
    """Whether its settings file has other pipelines, so that commands need `--pipeline`."""
    config_maps: ConfigMapMode = ConfigMapMode.UNVERSIONED
    origin: SettingsOrigin = field(default=SettingsOrigin(), compare=False, repr=False)
    """It is not in the repr, so that the cache does not depend on the path of the settings file."""
    config_maps_from_output: bool = False
    """Whether `config_maps` follows the output branch, because `--source` and `--output` do not set it."""
    crds: tuple[str, ...] = ()
    """Local files and folders with the workloads' CRDs. They take precedence over the cluster's."""
    relaxed_rules: tuple[RelaxedRule, ...] = ()
    """The rules copied from upstream that only warn."""
    dynamo_version: str | None = None
    """The release of Dynamo's operator, such as `v1.6`; None: not configured."""
    chart_repositories: tuple[ChartRepository, ...] = ()
    sync_cluster: ClusterSettings | None = None
    """The cluster in which Flux or Argo CD runs; None: `cluster`."""
    watched: tuple[str, ...] = ()
    """The pipelines before and beside it, which follow from every pipeline's `after`."""
    is_selected: bool = field(default=False, compare=False, repr=False)
    """Whether `--pipeline` names it, so that the command runs no other."""

    @property
    def label(self) -> str:
        """Return the name that titles and commands show; empty for the only, unnamed pipeline."""
        return self.name if self.one_of_several or self.name != "default" else ""

    @property
    def observes(self) -> bool:
        """Return whether observations of the cluster confirm this pipeline's rollout steps."""
        return self.cluster is not None and self.cluster.observe

    @property
    def separate_sync_cluster(self) -> ClusterSettings | None:
        """Return `sync_cluster`, unless it only repeats `cluster` or there is none."""
        return (
            None
            if self.cluster is None or self.cluster.is_same_place(self.sync_cluster)
            else self.sync_cluster
        )

    @property
    def uses_cluster(self) -> bool:
        """Return whether a pass contacts the cluster, to observe it or to apply the output."""
        return self.observes or self.apply

    @property
    def makes_dry_runs(self) -> bool:
        """Return whether the API server checks each step before its gate opens."""
        return self.cluster is not None and self.cluster.dry_run and self.uses_cluster

    @property
    def publishes_passthrough(self) -> bool:
        """Return whether the pipeline publishes pass-through objects."""
        return self.others is PassthroughMode.PUBLISH

    @property
    def versions_config_maps(self) -> bool:
        """Return whether a change to a ConfigMap that pods use is rolled out as a revision."""
        return self.config_maps is ConfigMapMode.VERSIONED


@dataclass(frozen=True, slots=True)
class ReadingLimits:
    """Limits on each file of the source. Error messages refer to them by name, such as `limits.nodes`."""

    file_bytes: int = 4 * 2**20
    depth: int = 64
    nodes: int = 200_000
    documents: int = 1_000


@dataclass(frozen=True, slots=True)
class Identity:
    """The author and committer of the service's commits."""

    name: str = "gitops-rollout"
    mail: str = "gitops-rollout@localhost"


@dataclass(frozen=True, slots=True)
class Settings:
    """The content of one settings file. Durations are in seconds."""

    pipelines: tuple[Pipeline, ...]
    identity: Identity = Identity()
    signing: Signing | None = None
    """The key that signs our commits; None: they are not signed."""
    interval: int = 30
    jitter: int = 5
    cache: str | None = None
    """The folder for clones and other disposable data; None: the user's cache folder."""
    limits: ReadingLimits = ReadingLimits()
    kustomize: str | None = None
    """The binary that builds kustomizations, kustomize or kubectl; None: the first one on PATH."""
    timeout: int = 60
    listen: tuple[str, int] | None = None
    """Host and port of the dashboard, /livez and /readyz; None: `run` opens no port for them."""
    notify: tuple[NotifySettings, ...] = ()
    webhooks: Secret | None = None
    """The secrets that forges sign webhooks with, one per line; None: webhooks are not accepted."""
    replicas: ClusterSettings | None = None
    """The cluster whose Leases divide the work among replicas of the service; None: each does all of it."""
    auth: Secret | None = None
    """The access tokens for the dashboard and the API, one per line; None: both are open."""
    metrics_listen: tuple[str, int] | None = None
    """Host and port that serve only /metrics and the probes; None: there is no such listener."""
    helm: str | None = None
    """The binary that renders charts; None: helm on PATH."""

    @property
    def after(self) -> dict[str, tuple[str, ...]]:
        """Return each pipeline's `after` by its name."""
        return {pipeline.name: pipeline.after for pipeline in self.pipelines}

    def pipeline_option(self, name: str) -> str:
        """Return the option, with a leading space, that a printed command needs to select a pipeline."""
        return f" --pipeline {name}" if len(self.pipelines) > 1 else ""
