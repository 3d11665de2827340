"""Validate the settings file and convert it to `Settings`.

`SettingsModel` is the root of the pydantic models, and `read_settings` is the entry point. All errors are
reported together in one BadSettings, each with the path of its field.
"""

from collections.abc import Callable, Iterator
from dataclasses import replace
from itertools import combinations
from typing import Annotated, Literal
from urllib.parse import urlsplit

from pydantic import Field, ValidationError, model_validator

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.json_values import Json, Object, with_at
from gitops_rollout.api.pipeline_graph import list_watched
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.chart_repositories import ChartRepositoryModel
from gitops_rollout.api.settings.credentials_schema import (
    CredentialsPairModel,
    SignersModel,
    SigningModel,
    WebhooksModel,
    credentials_from_model,
    optional_secret,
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
    StrictModel,
    Text,
    Url,
)
from gitops_rollout.api.settings.integrations_schema import (
    ClusterModel,
    ForgeModel,
    MetricsModel,
    NotifyModel,
    PlaceModel,
    cluster_settings,
    forge_settings,
    metrics_settings,
    notify_settings,
)
from gitops_rollout.api.settings.locations import folders_overlap, same_repository
from gitops_rollout.api.settings.settings import (
    ConfigMapMode,
    ForgeSettings,
    Identity,
    OutputSettings,
    PassthroughMode,
    Pipeline,
    ReadingLimits,
    Settings,
    SourceSettings,
)
from gitops_rollout.api.validation import validation_problems

NOT_BUILT = ("format", "promoter")
"""Settings that are planned but not implemented. They get a clearer message than "unknown field"."""


class SourceModel(StrictModel):
    """The repository and branch in which users keep their specs."""

    url: Url = Field(description="The repository with your specs: an HTTP(S) or SSH URL, or a local path.")
    branch: Branch = Field(default="main", description="The branch to read; main by default.")
    paths: Paths = Field(
        default=["specs"],
        validate_default=True,
        description="The folders to read; [specs] by default. A dot is the whole repository.",
    )
    signatures: SignersModel | None = Field(
        default=None,
        description="Ignore the source while its newest commit is not signed by one of these keys.",
    )
    ca_file: LocalPath | None = Field(
        default=None,
        description="CA certificates for the Git server; by default those of a forge on that host, or the "
        "system's.",
    )


class OutputModel(StrictModel):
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
    foreign_roots: list[Root] = Field(
        default=[], description="Folders of the branch that other installations write; none by default."
    )
    flux: bool = Field(
        default=False, description="List each folder of the output for Flux; false by default."
    )
    ca_file: LocalPath | None = Field(
        default=None,
        description="CA certificates for the Git server; by default those of a forge on that host, or the "
        "system's.",
    )


class PipelineModel(StrictModel):
    """One pipeline."""

    name: Name = Field(
        default="default",
        description="A unique name, which commands select with --pipeline; `default` if omitted.",
    )
    source: SourceModel = Field(description="The repository, branch and folders that hold your specs.")
    output: OutputModel = Field(
        description="The repository and branch that the service writes, and the cluster syncs."
    )
    credentials: CredentialsPairModel = Field(
        default=CredentialsPairModel(), description="Git credentials for the source and the output."
    )
    default_namespace: Name = Field(
        default="default", description="The namespace of objects that name none; `default` if omitted."
    )
    default_policy: Text | None = Field(
        default=None, description="The name of the RolloutPolicy with the lowest precedence."
    )
    others: Literal["Publish", "Ignore"] = Field(
        default="Publish",
        description="Whether to Publish (the default) or Ignore the objects that are not workloads.",
    )
    config_maps: Literal["Versioned", "Unversioned"] = Field(
        default="Unversioned",
        description="Versioned: ConfigMaps that pods use roll out as part of the revision. Unversioned by "
        "default.",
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
    known_fields: list[FieldPath] = Field(
        default=[], description="Extra fields to accept in specs, such as spec.template.roles.fancy."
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
    confirm_deletion: list[Text] = Field(
        default=[],
        description="Workloads and objects whose held deletion may proceed, such as ms/chat -n serving.",
    )
    cluster: ClusterModel | None = Field(
        default=None, description="The cluster to observe. Without it, reviewers confirm that pods are ready."
    )
    sync_cluster: PlaceModel | None = Field(
        default=None, description="The cluster in which Flux or Argo CD runs; `cluster` by default."
    )
    after: list[Name] = Field(
        default=[], description="The pipelines that must finish a rollout first, such as [staging]."
    )
    metrics: MetricsModel | None = Field(default=None, description="The Prometheus server that checks query.")
    forge: ForgeModel | None = Field(
        default=None,
        description="The output's forge, where gates become pull requests. Without it, gates are branches.",
    )
    previews: ForgeModel | None = Field(
        default=None, description="The source's forge, whose pull requests get a preview comment."
    )
    apply: bool = Field(
        default=False,
        description="Apply the output to the cluster directly, without Flux or Argo CD; false by default.",
    )
    allowed_namespaces: list[Name] | None = Field(
        default=None, description="The namespaces that the source may write to; all by default."
    )
    allowed_cluster_kinds: list[Line] | None = Field(
        default=None,
        description="Cluster-scoped kinds that the source may contain; by default all, or none with "
        "allowedNamespaces.",
    )
    crds: list[LocalPath] = Field(
        default=[],
        description="Files or folders with CRDs to validate against; by default the cluster's, or the "
        "bundled ones.",
    )
    relaxed_rules: list[RelaxedRuleEntry] = Field(
        default=[], description="Upstream rules that only warn, such as RANGE:spec.components.replicas."
    )
    dynamo_version: DynamoVersion = Field(
        default=None,
        description="The Dynamo release to validate against, such as v1.6; any supported release by default.",
    )
    chart_repositories: list[ChartRepositoryModel] = Field(
        default=[], description="The repositories from which charts may be fetched; none by default."
    )

    @model_validator(mode="after")
    def _require_cluster_for_apply(self) -> PipelineModel:
        if self.apply and self.cluster is None:
            raise ValueError("apply: true needs a cluster; add `cluster:` to the pipeline")
        return self

    @model_validator(mode="after")
    def _require_separate_branches(self) -> PipelineModel:
        same = self.source.branch == self.output.branch and same_repository(self.source.url, self.output.url)
        if same:
            raise ValueError(
                "source and output are one branch of one repository; give the output its own branch"
            )
        return self

    @model_validator(mode="after")
    def _check_forges(self) -> PipelineModel:
        list(_forges(self))  # raises for an invalid one
        if self.previews is not None and self.previews.independent_approval:
            raise ValueError("previews.independentApproval: previews are not gates; move it under forge")
        return self


class LimitsModel(StrictModel):
    """Limits on each file of the source."""

    file_bytes: Number = Field(
        default=ReadingLimits().file_bytes, description="The largest file, in bytes; 4194304 by default."
    )
    depth: Number = Field(
        default=ReadingLimits().depth, description="The deepest nesting of YAML; 64 by default."
    )
    nodes: Number = Field(
        default=ReadingLimits().nodes, description="The most YAML nodes; 200000 by default."
    )
    documents: Number = Field(
        default=ReadingLimits().documents, description="The most documents in one file; 1000 by default."
    )


class IdentityModel(StrictModel):
    """The author and committer of the service's commits."""

    name: Line = Field(default=Identity().name, description="The name in commits; by default gitops-rollout.")
    mail: Line = Field(
        default=Identity().mail, description="The address in commits; gitops-rollout@localhost by default."
    )


class AuthModel(StrictModel):
    """Where to read the access tokens for the dashboard and the API."""

    token_file: LocalPath | None = Field(
        default=None, description="A file with the accepted tokens, one per line."
    )
    token_env: Text | None = Field(
        default=None, description="An environment variable with the tokens, instead of tokenFile."
    )

    @model_validator(mode="after")
    def _require_one_token_source(self) -> AuthModel:
        if (self.token_file is None) is (self.token_env is None):
            raise ValueError("name either tokenFile or tokenEnv")
        return self


class SettingsModel(StrictModel):
    """The settings file."""

    pipelines: Annotated[list[PipelineModel], Field(min_length=1)] = Field(
        description="The pipelines to run. Each reads one source and writes one output."
    )
    identity: IdentityModel = Field(
        default=IdentityModel(), description="The name and address with which the service commits."
    )
    signing: SigningModel | None = Field(
        default=None, description="The key that signs the service's commits; unsigned by default."
    )
    interval: Duration = Field(default=30, description="The time between passes; 30s by default.")
    jitter: Duration = Field(default=5, description="The random variation of the interval; 5s by default.")
    cache: LocalPath | None = Field(
        default=None, description="The folder for disposable clones; the user's cache folder by default."
    )
    limits: LimitsModel = Field(default=LimitsModel(), description="Limits on the size of each source file.")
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
    notify: list[NotifyModel] = Field(
        default=[], description="Receivers of notifications about rollouts, such as a Slack channel."
    )
    webhooks: WebhooksModel | None = Field(
        default=None, description="The secret of forge webhooks, which start a pass early. Needs listen."
    )
    replicas: PlaceModel | None = Field(
        default=None,
        description="The cluster whose Leases divide the work among several processes of the service.",
    )
    auth: AuthModel | None = Field(
        default=None, description="The tokens that protect the dashboard and the API. Needs listen."
    )
    metrics_listen: Address | None = Field(
        default=None, description="HOST:PORT that serves only /metrics and the probes; off by default."
    )

    @model_validator(mode="after")
    def _check_cross_field_rules(self) -> SettingsModel:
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


def read_settings(value: Json, expand_home: Callable[[str], str] | None = None) -> Settings:
    """Validate the parsed settings file. Raises BadSettings, which lists every invalid field.

    `expand_home` is applied to every local path.
    """
    try:
        model = SettingsModel.model_validate(value, context=expand_home)
    except ValidationError as error:
        problems = validation_problems(SettingsModel, error, "SETTINGS")
        raise BadSettings("\n".join(_format_problem(problem) for problem in problems)) from None
    after = {pipeline.name: pipeline.after for pipeline in model.pipelines}
    return Settings(
        pipelines=tuple(
            replace(
                _build_pipeline(pipeline),
                one_of_several=len(model.pipelines) > 1,
                watched=tuple(list_watched(after, pipeline.name)),
            )
            for pipeline in model.pipelines
        ),
        identity=Identity(model.identity.name, model.identity.mail),
        signing=model.signing.settings() if model.signing else None,
        interval=model.interval,
        jitter=model.jitter,
        cache=model.cache,
        limits=ReadingLimits(**model.limits.model_dump()),
        kustomize=model.kustomize,
        helm=model.helm,
        timeout=model.timeout,
        listen=model.listen,
        notify=tuple(map(notify_settings, model.notify)),
        webhooks=optional_secret(model.webhooks.secret_file, model.webhooks.secret_env)
        if model.webhooks
        else None,
        replicas=cluster_settings(model.replicas) if model.replicas else None,
        auth=optional_secret(model.auth.token_file, model.auth.token_env) if model.auth else None,
        metrics_listen=model.metrics_listen,
    )


def settings_from_urls(source: str, output: str, pipeline: Object | None = None) -> Settings:
    """Build single-pipeline settings from command-line URLs. `pipeline` adds fields as in the file."""
    fields = with_at(pipeline, ("source", "url"), source)
    return read_settings({"pipelines": [with_at(fields, ("output", "url"), output)]})


def _format_problem(problem: Problem) -> str:
    name = problem.path.rpartition(".")[2]
    if problem.code == "UNKNOWN_FIELD" and name in NOT_BUILT:
        return f"{problem.path}: {name} is not supported yet; remove it"
    return f"{problem.path}: {problem.message}" if problem.path else problem.message


def _find_invalid_dependency(pipelines: list[PipelineModel]) -> str | None:
    """Return a pipeline name that `after` puts in or behind a cycle, or that does not exist; else None."""
    after = {pipeline.name: set(pipeline.after) for pipeline in pipelines}
    while ready := {name for name, predecessors in after.items() if not predecessors & after.keys()}:
        unknown = {other for name in ready for other in after[name]} - {model.name for model in pipelines}
        if unknown:
            return min(unknown)
        after = {name: predecessors for name, predecessors in after.items() if name not in ready}
    return min(after, default=None)


def _outputs_overlap(first: PipelineModel, second: PipelineModel) -> bool:
    return (
        first.output.branch == second.output.branch
        and same_repository(first.output.url, second.output.url)
        and folders_overlap(first.output.root, second.output.root)
    )


def _build_pipeline(model: PipelineModel) -> Pipeline:
    source, output = model.source, model.output
    forge, previews = _forges(model)
    inner_paths = tuple(
        path
        for path in source.paths
        if any(len(other) < len(path) and folders_overlap(path, other) for other in source.paths)
    )
    return Pipeline(
        name=model.name,
        source=SourceSettings(
            source.url,
            source.branch,
            tuple(path for path in source.paths if path not in inner_paths),
            credentials_from_model(model.credentials.source),
            source.signatures.settings() if source.signatures else None,
            source.ca_file or _inherited_ca_file(model, source.url),
            inner_paths,
        ),
        output=OutputSettings(
            output.url,
            output.branch,
            output.root,
            credentials_from_model(model.credentials.output),
            output.flux,
            output.ca_file or _inherited_ca_file(model, output.url),
            tuple(output.foreign_roots),
        ),
        default_namespace=model.default_namespace,
        default_policy=model.default_policy,
        others=PassthroughMode(model.others),
        config_maps=ConfigMapMode(model.config_maps),
        secrets=model.secrets,
        kthena=model.kthena,
        dynamo=model.dynamo,
        known_fields=tuple(model.known_fields),
        gate_group=model.gate_group,
        max_concurrent=model.max_concurrent,
        confirm_deletion=tuple(model.confirm_deletion),
        after=tuple(model.after),
        metrics=metrics_settings(model.metrics) if model.metrics else None,
        forge=forge,
        previews=previews,
        cluster=cluster_settings(model.cluster) if model.cluster else None,
        sync_cluster=cluster_settings(model.sync_cluster) if model.sync_cluster else None,
        apply=model.apply,
        allowed_namespaces=_tuple_or_none(model.allowed_namespaces),
        allowed_cluster_kinds=_tuple_or_none(model.allowed_cluster_kinds),
        crds=tuple(model.crds),
        relaxed_rules=tuple(model.relaxed_rules),
        dynamo_version=model.dynamo_version,
        chart_repositories=tuple(repository.settings() for repository in model.chart_repositories),
    )


def _tuple_or_none(values: list[str] | None) -> tuple[str, ...] | None:
    return None if values is None else tuple(values)


def _inherited_ca_file(model: PipelineModel, url: str) -> str | None:
    """Return the caFile of the pipeline's forge on the same host: git talks to the same server."""
    host = urlsplit(url).netloc.lower()
    forges = (forge for forge in _forges(model) if forge is not None and forge.ca_file)
    return next((forge.ca_file for forge in forges if urlsplit(forge.url).netloc.lower() == host), None)


def _forges(model: PipelineModel) -> Iterator[ForgeSettings | None]:
    """Yield the forge of the output repository, for gates, and then that of the source, for previews."""
    for forge, url, written in (
        (model.forge, model.output.url, model.credentials.output),
        (model.previews, model.source.url, model.credentials.source),
    ):
        credentials = credentials_from_model(written)
        password = credentials.password if credentials is not None else None
        yield forge_settings(forge, model.source.url, url, password) if forge else None
