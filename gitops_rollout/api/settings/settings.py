"""The settings of an installation.

`Settings` is the root. It holds one `Pipeline` for each pair of a source (the branch in which users keep
their specs) and an output (the branch that the service writes for Argo CD or Flux). Durations are in seconds.

Class docstrings and field descriptions are user documentation: they are copied into the JSON Schema.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import StrEnum
from itertools import combinations
from typing import Annotated, Self
from urllib.parse import urlsplit

from pydantic import Field, model_validator

from gitops_rollout.api.config_maps import ConfigMapMode
from gitops_rollout.api.pipeline_graph import list_watched
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.chart_repositories import ChartRepository
from gitops_rollout.api.settings.credentials import (
    AuthSettings,
    Credentials,
    CredentialsPair,
    Signers,
    Signing,
    WebhookSettings,
)
from gitops_rollout.api.settings.field_types import (
    Address,
    Branch,
    Duration,
    DynamoName,
    DynamoVersion,
    FieldPath,
    KthenaName,
    Line,
    LocalPath,
    Name,
    Number,
    Paths,
    RelaxedRuleEntry,
    Root,
    Text,
    Url,
)
from gitops_rollout.api.settings.integrations import (
    ClusterSettings,
    ForgeSettings,
    MetricsSettings,
    NotifySettings,
    OtherCluster,
)
from gitops_rollout.api.settings.locations import folders_overlap, same_repository
from gitops_rollout.api.value_model import UNCOMPARED, Choice, Derived, Items, ValueModel, from_list


class PassthroughMode(StrEnum):
    """Whether to publish pass-through objects: those in the source that are not workloads."""

    PUBLISH = "Publish"
    IGNORE = "Ignore"


@dataclass(frozen=True, slots=True)
class SettingsOrigin:
    """The place of a pipeline in the settings file. It is empty for one that command-line options define."""

    file: str = ""
    path: str = "pipelines[0]"
    warnings: tuple[Problem, ...] = ()
    """The warnings about its settings, and about those that all pipelines share."""


class SourceSettings(ValueModel):
    """The repository and branch in which users keep their specs."""

    url: Url = Field(description="The repository with your specs: an HTTP(S) or SSH URL, or a local path.")
    branch: Branch = Field(default="main", description="The branch to read; main by default.")
    paths: Paths = Field(
        default=("specs",),
        description="The folders to read; [specs] by default. A dot is the whole repository.",
    )
    """Normalised, and none inside another. "" is the whole repository."""
    signatures: Signers | None = Field(
        default=None,
        description="Ignore the source while its newest commit is not signed by one of these keys.",
    )
    ca_file: LocalPath | None = Field(
        default=None,
        description="CA certificates for the Git server; by default those of a forge on that host, or the "
        "system's.",
    )
    credentials: Derived[Credentials | None] = None
    inner_paths: Derived[tuple[str, ...]] = ()
    """The configured folders that lie inside `paths`. They are built even if no kustomization lists them."""

    @model_validator(mode="after")
    def _separate_inner_paths(self) -> Self:
        inner = tuple(
            path
            for path in self.paths
            if any(len(other) < len(path) and folders_overlap(path, other) for other in self.paths)
        )
        return self.with_derived(
            paths=tuple(path for path in self.paths if path not in inner), inner_paths=inner
        )


class OutputSettings(ValueModel):
    """The repository and branch that the service writes to."""

    url: Url = Field(
        description="The repository that the service writes to: an HTTP(S) or SSH URL, or a local path."
    )
    branch: Branch = Field(
        default="main",
        description="The branch to write; main by default. It must not be the source's branch.",
    )
    root: Root = Field(
        default="rollouts", description="The folder that the service writes; rollouts by default."
    )
    foreign_roots: Items[Root] = Field(
        default=(), description="Folders of the branch that other installations write; none by default."
    )
    flux: bool = Field(
        default=False, description="List each folder of the output for Flux; false by default."
    )
    ca_file: LocalPath | None = Field(
        default=None,
        description="CA certificates for the Git server; by default those of a forge on that host, or the "
        "system's.",
    )
    credentials: Derived[Credentials | None] = None

    @property
    def branch_and_root(self) -> str:
        """Return `branch:root`, which distinguishes several outputs in one repository."""
        return f"{self.branch}:{self.root}"


class Pipeline(ValueModel):
    """One pipeline."""

    name: Name = Field(
        default="default",
        description="A unique name, which commands select with --pipeline; `default` if omitted.",
    )
    source: SourceSettings = Field(description="The repository, branch and folders that hold your specs.")
    output: OutputSettings = Field(
        description="The repository and branch that the service writes, and the cluster syncs."
    )
    credentials: Annotated[CredentialsPair, UNCOMPARED] = Field(
        default=CredentialsPair(), repr=False, description="Git credentials for the source and the output."
    )
    """Validation hands them to `source` and `output`. Read them there."""
    default_namespace: Name = Field(
        default="default", description="The namespace of objects that name none; `default` if omitted."
    )
    default_policy: Text | None = Field(
        default=None, description="The name of the RolloutPolicy with the lowest precedence."
    )
    others: Choice[PassthroughMode] = Field(
        default=PassthroughMode.PUBLISH,
        description="Whether to Publish (the default) or Ignore the objects that are not workloads.",
    )
    config_maps: Choice[ConfigMapMode] = Field(
        default=ConfigMapMode.VERSIONED,
        description="Versioned (the default): ConfigMaps that pods use roll out as part of the revision. "
        "Unversioned: they change at once.",
    )
    secrets: bool = Field(default=False, description="Publish plain Secrets too; false by default.")
    kthena: KthenaName = Field(
        default=None,
        description="The version of Kthena; v1.0 by default. A version detected in the cluster overrides it.",
    )
    dynamo: DynamoName = Field(
        default=None,
        description="What creates a graph's pods: managed, lws or grove. Inferred from each graph by "
        "default.",
    )
    known_fields: Items[FieldPath] = Field(
        default=(), description="Extra fields to accept in specs, such as spec.template.roles.fancy."
    )
    gate_group: bool = Field(
        default=False,
        description="Let workloads that one commit changes share one pull request per step; false by "
        "default.",
    )
    max_concurrent: Number | None = Field(
        default=None,
        description="How many workloads may roll out at once, while the others queue; unlimited by default.",
    )
    confirm_deletion: Items[Text] = Field(
        default=(),
        description="Workloads and objects whose held deletion may proceed, such as ms/chat -n serving.",
    )
    cluster: ClusterSettings | None = Field(
        default=None, description="The cluster to observe. Without it, reviewers confirm that pods are ready."
    )
    sync_cluster: OtherCluster | None = Field(
        default=None, description="The cluster in which Flux or Argo CD runs; `cluster` by default."
    )
    after: Items[Name] = Field(
        default=(), description="The pipelines that must finish a rollout first, such as [staging]."
    )
    metrics: MetricsSettings | None = Field(
        default=None, description="The Prometheus server that checks query."
    )
    forge: ForgeSettings | None = Field(
        default=None,
        description="The output's forge, where gates become pull requests. Without it, gates are branches.",
    )
    previews: ForgeSettings | None = Field(
        default=None, description="The source's forge, whose pull requests get a preview comment."
    )
    apply: bool = Field(
        default=False,
        description="Apply the output to the cluster directly, without Flux or Argo CD; false by default.",
    )
    allowed_namespaces: Items[Name] | None = Field(
        default=None, description="The namespaces that the source may write to; all by default."
    )
    allowed_cluster_kinds: Items[Line] | None = Field(
        default=None,
        description="Cluster-scoped kinds that the source may contain; by default all, or none with "
        "allowedNamespaces.",
    )
    crds: Items[LocalPath] = Field(
        default=(),
        description="Files or folders with CRDs to validate against; by default the cluster's, or the "
        "bundled ones.",
    )
    relaxed_rules: Items[RelaxedRuleEntry] = Field(
        default=(), description="Upstream rules that only warn, such as RANGE:spec.components.replicas."
    )
    dynamo_version: DynamoVersion = Field(
        default=None,
        description="The Dynamo release to validate against, such as v1.6; any supported release by default.",
    )
    chart_repositories: Items[ChartRepository] = Field(
        default=(), description="The repositories from which charts may be fetched; none by default."
    )
    one_of_several: Derived[bool] = False
    """Whether its settings file has other pipelines, so that commands need `--pipeline`."""
    watched: Derived[tuple[str, ...]] = ()
    """The pipelines before and beside it, which follow from every pipeline's `after`."""
    origin: Annotated[Derived[SettingsOrigin], UNCOMPARED] = Field(default=SettingsOrigin(), repr=False)
    """It is not in the repr, so that the cache does not depend on the path of the settings file."""
    config_maps_from_output: Derived[bool] = False
    """Whether `config_maps` follows the output branch, because `--source` and `--output` do not set it."""
    is_selected: Annotated[Derived[bool], UNCOMPARED] = Field(default=False, repr=False)
    """Whether `--pipeline` names it, so that the command runs no other."""

    @model_validator(mode="after")
    def _require_cluster_for_apply(self) -> Pipeline:
        if self.apply and self.cluster is None:
            raise ValueError("apply: true needs a cluster; add `cluster:` to the pipeline")
        return self

    @model_validator(mode="after")
    def _require_separate_branches(self) -> Pipeline:
        same = self.source.branch == self.output.branch and same_repository(self.source.url, self.output.url)
        if same:
            raise ValueError(
                "source and output are one branch of one repository; give the output its own branch"
            )
        return self

    @model_validator(mode="after")
    def _connect_repositories(self) -> Self:
        """Complete each repository and its forge from each other, and from the credentials."""
        source, output, credentials = self.source, self.output, self.credentials
        forge = self.forge and self.forge.for_repository(output.url, credentials.output, source.url)
        previews = self.previews and self.previews.for_repository(source.url, credentials.source, source.url)
        if previews is not None and previews.independent_approval:
            raise ValueError("previews.independentApproval: previews are not gates; move it under forge")
        source_ca, output_ca = (
            side.ca_file or _forge_ca_file(side.url, forge, previews) for side in (source, output)
        )
        return self.with_derived(
            source=source.with_derived(credentials=credentials.source, ca_file=source_ca),
            output=output.with_derived(credentials=credentials.output, ca_file=output_ca),
            forge=forge,
            previews=previews,
        )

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


class ReadingLimits(ValueModel):
    """Limits on each file of the source."""

    file_bytes: Number = Field(
        default=4 * 2**20, description="The largest file, in bytes; 4194304 by default."
    )
    depth: Number = Field(default=64, description="The deepest nesting of YAML; 64 by default.")
    nodes: Number = Field(default=200_000, description="The most YAML nodes; 200000 by default.")
    documents: Number = Field(default=1_000, description="The most documents in one file; 1000 by default.")


class Identity(ValueModel):
    """The author and committer of the service's commits."""

    name: Line = Field(
        default="gitops-rollout", description="The name in commits; by default gitops-rollout."
    )
    mail: Line = Field(
        default="gitops-rollout@localhost",
        description="The address in commits; gitops-rollout@localhost by default.",
    )


class Settings(ValueModel):
    """The settings file."""

    pipelines: Annotated[tuple[Pipeline, ...], from_list(min_length=1)] = Field(
        description="The pipelines to run. Each reads one source and writes one output."
    )
    identity: Identity = Field(
        default=Identity(), description="The name and address with which the service commits."
    )
    signing: Signing | None = Field(
        default=None, description="The key that signs the service's commits; unsigned by default."
    )
    interval: Duration = Field(default=30, description="The time between passes; 30s by default.")
    jitter: Duration = Field(default=5, description="The random variation of the interval; 5s by default.")
    cache: LocalPath | None = Field(
        default=None, description="The folder for disposable clones; the user's cache folder by default."
    )
    limits: ReadingLimits = Field(
        default=ReadingLimits(), description="Limits on the size of each source file."
    )
    kustomize: LocalPath | None = Field(
        default=None,
        description="The program that builds kustomizations; kustomize or kubectl on PATH by default.",
    )
    helm: LocalPath | None = Field(
        default=None, description="The program that renders charts; helm on PATH by default."
    )
    timeout: Duration = Field(
        default=60,
        description="The limit for one request, or one run of git, kustomize or helm; 60s by default.",
    )
    listen: Address | None = Field(
        default=None, description="HOST:PORT of the dashboard, the API and the probes; off by default."
    )
    notify: Items[NotifySettings] = Field(
        default=(), description="Receivers of notifications about rollouts, such as a Slack channel."
    )
    webhooks: WebhookSettings | None = Field(
        default=None, description="The secret of forge webhooks, which start a pass early. Needs listen."
    )
    replicas: OtherCluster | None = Field(
        default=None,
        description="The cluster whose Leases divide the work among several processes of the service.",
    )
    auth: AuthSettings | None = Field(
        default=None, description="The tokens that protect the dashboard and the API. Needs listen."
    )
    metrics_listen: Address | None = Field(
        default=None, description="HOST:PORT that serves only /metrics and the probes; off by default."
    )

    @model_validator(mode="after")
    def _check_cross_field_rules(self) -> Settings:
        if self.interval < 1 or self.timeout < 1:
            raise ValueError("interval and timeout must be at least 1s")
        names = [pipeline.name for pipeline in self.pipelines]
        if len(set(names)) < len(names):
            raise ValueError("pipeline names must be unique")
        if len({receiver.name for receiver in self.notify}) < len(self.notify):
            raise ValueError("receiver names must be unique")
        if (invalid_name := _find_invalid_dependency(self.pipelines)) is not None:
            raise ValueError(f"after: {invalid_name} forms a cycle, or is not a pipeline of this file")
        if self.webhooks and not self.listen:
            raise ValueError("webhooks need an address: write listen, too")
        if self.auth and not self.listen:
            raise ValueError("auth protects the dashboard and the API: write listen, too")
        if any(_outputs_overlap(first, second) for first, second in combinations(self.pipelines, 2)):
            raise ValueError("two pipelines write into one folder of one branch; give each its own root")
        return self

    @model_validator(mode="after")
    def _relate_pipelines(self) -> Self:
        related = (
            pipeline.with_derived(
                one_of_several=len(self.pipelines) > 1, watched=tuple(list_watched(self.after, pipeline.name))
            )
            for pipeline in self.pipelines
        )
        return self.with_derived(pipelines=tuple(related))

    @property
    def after(self) -> dict[str, tuple[str, ...]]:
        """Return each pipeline's `after` by its name."""
        return {pipeline.name: pipeline.after for pipeline in self.pipelines}

    def pipeline_option(self, name: str) -> str:
        """Return the option, with a leading space, that a printed command needs to select a pipeline."""
        return f" --pipeline {name}" if len(self.pipelines) > 1 else ""


def _find_invalid_dependency(pipelines: Sequence[Pipeline]) -> str | None:
    """Return a pipeline name that `after` puts in or behind a cycle, or that does not exist; else None."""
    after = {pipeline.name: set(pipeline.after) for pipeline in pipelines}
    while ready := {name for name, predecessors in after.items() if not predecessors & after.keys()}:
        unknown = {other for name in ready for other in after[name]} - {
            pipeline.name for pipeline in pipelines
        }
        if unknown:
            return min(unknown)
        after = {name: predecessors for name, predecessors in after.items() if name not in ready}
    return min(after, default=None)


def _outputs_overlap(first: Pipeline, second: Pipeline) -> bool:
    return (
        first.output.branch == second.output.branch
        and same_repository(first.output.url, second.output.url)
        and folders_overlap(first.output.root, second.output.root)
    )


def _forge_ca_file(url: str, *forges: ForgeSettings | None) -> str | None:
    """Return the caFile of a forge on the same host as a repository: git talks to the same server."""
    host = urlsplit(url).netloc.lower()
    trusting = (forge for forge in forges if forge is not None and forge.ca_file)
    return next((forge.ca_file for forge in trusting if urlsplit(forge.url).netloc.lower() == host), None)
