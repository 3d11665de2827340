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

from gitops_rollout.api.json_values import Json, Object, with_at
from gitops_rollout.api.problems import Problem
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
from gitops_rollout.errors import BadSettings

NOT_BUILT = ("format", "promoter")
"""Settings that are planned but not implemented. They get a clearer message than "unknown field"."""


class SourceModel(StrictModel):
    """The repository and branch in which users keep their specs."""

    url: Url
    branch: Branch = "main"
    paths: Paths = Field(default=["specs"], validate_default=True)
    signatures: SignersModel | None = None
    ca_file: LocalPath | None = None


class OutputModel(StrictModel):
    """The repository and branch that the service writes to."""

    url: Url
    branch: Branch = "main"
    root: Root = "rollouts"
    flux: bool = False
    ca_file: LocalPath | None = None


class PipelineModel(StrictModel):
    """One pipeline."""

    name: Name = "default"
    source: SourceModel
    output: OutputModel
    credentials: CredentialsPairModel = CredentialsPairModel()
    default_namespace: Name = "default"
    default_policy: Text | None = None
    others: Literal["Publish", "Ignore"] = "Publish"
    config_maps: Literal["Versioned", "Unversioned"] = "Unversioned"
    secrets: bool = False
    kthena: KthenaName = None
    dynamo: DynamoName = None
    known_fields: list[FieldPath] = Field(default=[])
    gate_group: bool = False
    max_concurrent: Number | None = None
    confirm_deletion: list[Text] = Field(default=[])
    cluster: ClusterModel | None = None
    after: list[Name] = Field(default=[])
    metrics: MetricsModel | None = None
    forge: ForgeModel | None = None
    previews: ForgeModel | None = None
    apply: bool = False
    allowed_namespaces: list[Name] | None = None
    allowed_cluster_kinds: list[Line] | None = None
    crds: list[LocalPath] = Field(default=[])
    relaxed_rules: list[RelaxedRuleEntry] = Field(default=[])
    dynamo_version: DynamoVersion = None

    @model_validator(mode="after")
    def _require_cluster_for_apply(self) -> "PipelineModel":
        if self.apply and self.cluster is None:
            raise ValueError("apply: true needs a cluster; add `cluster:` to the pipeline")
        return self

    @model_validator(mode="after")
    def _require_separate_branches(self) -> "PipelineModel":
        same = self.source.branch == self.output.branch and same_repository(self.source.url, self.output.url)
        if same:
            raise ValueError(
                "source and output are one branch of one repository; give the output its own branch"
            )
        return self

    @model_validator(mode="after")
    def _check_forges(self) -> "PipelineModel":
        list(_forges(self))  # raises for an invalid one
        if self.previews is not None and self.previews.independent_approval:
            raise ValueError("previews.independentApproval: previews are not gates; move it under forge")
        return self


class LimitsModel(StrictModel):
    """Limits on each file of the source."""

    file_bytes: Number = ReadingLimits().file_bytes
    depth: Number = ReadingLimits().depth
    nodes: Number = ReadingLimits().nodes
    documents: Number = ReadingLimits().documents


class IdentityModel(StrictModel):
    """The author and committer of the service's commits."""

    name: Line = Identity().name
    mail: Line = Identity().mail


class AuthModel(StrictModel):
    """Where to read the access tokens for the dashboard and the API."""

    token_file: LocalPath | None = None
    token_env: Text | None = None

    @model_validator(mode="after")
    def _require_one_token_source(self) -> "AuthModel":
        if (self.token_file is None) is (self.token_env is None):
            raise ValueError("name either tokenFile or tokenEnv")
        return self


class SettingsModel(StrictModel):
    """The settings file."""

    pipelines: Annotated[list[PipelineModel], Field(min_length=1)]
    identity: IdentityModel = IdentityModel()
    signing: SigningModel | None = None
    interval: Duration = 30
    jitter: Duration = 5
    cache: LocalPath | None = None
    limits: LimitsModel = LimitsModel()
    kustomize: LocalPath | None = None
    helm: LocalPath | None = None
    timeout: Duration = 60
    listen: Address | None = None
    notify: list[NotifyModel] = Field(default=[])
    webhooks: WebhooksModel | None = None
    replicas: PlaceModel | None = None
    auth: AuthModel | None = None
    metrics_listen: Address | None = None

    @model_validator(mode="after")
    def _check_cross_field_rules(self) -> "SettingsModel":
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
    return Settings(
        pipelines=tuple(
            replace(_build_pipeline(pipeline), one_of_several=len(model.pipelines) > 1)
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


def settings_from_urls(source: str, output: str, pipeline: "Object | None" = None) -> Settings:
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
        apply=model.apply,
        allowed_namespaces=_tuple_or_none(model.allowed_namespaces),
        allowed_cluster_kinds=_tuple_or_none(model.allowed_cluster_kinds),
        crds=tuple(model.crds),
        relaxed_rules=tuple(model.relaxed_rules),
        dynamo_version=model.dynamo_version,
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
