"""The pydantic models for the `spec` of a RolloutPolicy and of a RevisionRollout.

Start at `PolicyModel`, which has the fields of both kinds; `RolloutModel` adds those that apply to a single
workload. An omitted field is None, so that `merge_policy` can take it from another policy. The `*_from_model`
functions convert nested models to frozen value types.

Class docstrings and field descriptions are user documentation: they are copied into the CRDs.
"""

from collections.abc import Iterator
from typing import Annotated, Literal

from pydantic import BeforeValidator, Field, WithJsonSchema

from gitops_rollout.api.base_model import ANY_FORM, DURATION_SCHEMA, DocumentModel, Duration
from gitops_rollout.api.duration import DURATION_PATTERN
from gitops_rollout.api.json_values import Json
from gitops_rollout.api.policy.amounts import Amount
from gitops_rollout.api.policy.calendar_schema import WindowModel
from gitops_rollout.api.policy.checks_schema import CheckEntry
from gitops_rollout.api.policy.gateway_schema import (
    AdoptModel,
    GatewayModel,
    RouteReferences,
    TrafficModel,
)
from gitops_rollout.api.policy.router_settings import (
    ISOLATION,
    ROUTER_POLICY_PATH,
    RouterMode,
    RouterSettings,
)
from gitops_rollout.api.policy.soak import WrittenSoak, parse_soak
from gitops_rollout.api.policy.steps import Share
from gitops_rollout.api.policy.strategy import (
    NO_HEADROOM_MESSAGE,
    Capacity,
    Contract,
    ReleaseGroup,
    has_no_headroom,
)


def _parse_amount(value: Json) -> Amount:
    return Amount.parse(value)


Count = Annotated[
    Amount, BeforeValidator(_parse_amount), WithJsonSchema({"x-kubernetes-int-or-string": True})
]
Name = Annotated[str, Field(min_length=1, max_length=63)]


class CapacityModel(DocumentModel):
    """Limits on the replicas of stable and the candidate together."""

    max_surge: Count | None = Field(
        None, description="Replicas beyond those desired, rounded up; as many as the steps need by default."
    )
    max_unavailable: Count | None = Field(
        None, description="Desired replicas that may be missing, rounded down; 0 by default."
    )
    keep_stable: bool | None = Field(
        None,
        description="Keep stable whole until the last step has passed, for an instant abort.",
    )
    downtime: Literal["Accepted"] | None = Field(
        None,
        description="With maxSurge: 0, stop a single replica before its successor starts.",
    )


class ReleaseGroupModel(DocumentModel):
    """Components that must be of the same revision to serve a request together."""

    name: Name
    components: Annotated[list[Name], Field(min_length=1)]
    revision_affinity: Literal["required"] | None = Field(
        None, description="required: no request is served by two revisions. This is the only value."
    )


class ContractModel(DocumentModel):
    """A declaration that two components can work together across revisions."""

    edge: Annotated[list[Name], Field(min_length=2, max_length=2)] = Field(
        description="Two components, or kinds of them, such as [prefill, decode]."
    )
    contract: Annotated[str, Field(min_length=1, max_length=253)] = Field(
        description="Name of the contract between both ends, such as nixl/0.7+fp8."
    )


def capacity_blocks_rollout(model: CapacityModel | None) -> bool:
    """Return whether maxSurge and maxUnavailable are both zero, so that no replica can be replaced."""
    return model is not None and has_no_headroom(model.max_surge, model.max_unavailable or Amount(0))


def capacity_from_model(model: CapacityModel | None) -> Capacity | None:
    if model is None:
        return None
    return Capacity(
        model.max_surge,
        model.max_unavailable or Amount(0),
        keep_stable=bool(model.keep_stable),
        accepts_downtime=model.downtime is not None,
    )


def find_capacity_conflict(model: CapacityModel | None) -> str:
    """Explain why the fields of `capacity` contradict each other, or return ""."""
    if capacity_blocks_rollout(model):
        return NO_HEADROOM_MESSAGE
    capacity = capacity_from_model(model) or Capacity()
    if capacity.keep_stable and (capacity.max_surge is not None or capacity.max_unavailable.number):
        return "keepStable runs both revisions at full size; remove it, or maxSurge and maxUnavailable"
    if capacity.accepts_downtime and not capacity.forbids_surge:
        return "downtime needs a surge of zero; write {maxSurge: 0, maxUnavailable: 1, downtime: Accepted}"
    return ""


def release_groups_from_model(models: list[ReleaseGroupModel] | None) -> tuple[ReleaseGroup, ...] | None:
    if models is None:
        return None
    return tuple(
        ReleaseGroup(group.name, (*group.components,), group.revision_affinity is not None)
        for group in models
    )


def contracts_from_model(models: list[ContractModel] | None) -> tuple[Contract, ...] | None:
    return (
        None
        if models is None
        else tuple(Contract.between(*_edge_ends(model), model.contract) for model in models)
    )


def _edge_ends(model: ContractModel) -> tuple[str, str]:
    first, second = model.edge
    return first, second


Port = Annotated[int, Field(ge=1, le=65535)]
File = Annotated[str, Field(pattern=r"^[A-Za-z0-9_]([-A-Za-z0-9._]*[A-Za-z0-9_])?$", max_length=253)]


class RouterAuthModel(DocumentModel):
    """How the service authenticates to a router: with a bearer token, or a certificate and its key."""

    token_file: File | None = Field(
        None,
        description="Name of the file with a bearer token, in the service's folder of router credentials.",
    )
    certificate_file: File | None = Field(
        None, description="Name of the file with the client certificate (PEM), in the same folder."
    )
    key_file: File | None = Field(None, description="Name of the file with its private key (PEM).")


class RouterTlsModel(DocumentModel):
    """How the service verifies a router's TLS certificate."""

    ca_file: File | None = Field(
        None,
        description=(
            "Name of the file with the trusted certificate authorities (PEM); the system's by default."
        ),
    )
    server_name: Annotated[str, Field(min_length=1, max_length=253)] | None = Field(
        None, description="The name in the router's certificate; the service calls pods by IP address."
    )


class RouterPolicyModel(DocumentModel):
    """How routers learn which workers to choose."""

    mode: Literal["Isolation", "ManagementAPI"] = Field(
        description=(
            "Isolation: a router finds only workers of its revision. ManagementAPI (experimental): it gets "
            "a router policy."
        )
    )
    port: Port | None = Field(None, description="The port of the management API in every router's pod.")
    path: Annotated[str, Field(pattern=r"^/[!-~]*$", max_length=1024)] | None = Field(
        None, description=f"The path of the API; {ROUTER_POLICY_PATH} by default."
    )
    auth: RouterAuthModel | None = Field(
        None, description="Credentials of the service: {tokenFile}, or {certificateFile, keyFile}."
    )
    tls: RouterTlsModel | None = Field(
        None, description="TLS settings for the API: {caFile, serverName}. Without them, plain HTTP is used."
    )


def router_settings_from_model(model: RouterPolicyModel | None) -> RouterSettings | None:
    if model is None:
        return None
    if RouterMode(model.mode) is RouterMode.ISOLATION:
        return ISOLATION
    auth, tls = model.auth or RouterAuthModel(), model.tls or RouterTlsModel()
    return RouterSettings(
        RouterMode.MANAGEMENT_API,
        model.port or 0,
        model.path or ROUTER_POLICY_PATH,
        auth.token_file or "",
        auth.certificate_file or "",
        auth.key_file or "",
        model.tls is not None,
        tls.ca_file or "",
        tls.server_name or "",
    )


def router_policy_faults(model: RouterPolicyModel | None) -> Iterator[tuple[str, str]]:
    """Yield (path below `routerPolicy`, message) for each invalid combination of fields."""
    if model is None:
        return
    if RouterMode(model.mode) is RouterMode.ISOLATION:
        present = [name for name in ("port", "path", "auth", "tls") if getattr(model, name) is not None]
        yield from ((f".{name}", "it has no effect with mode: Isolation; remove it") for name in present)
        return
    auth = model.auth or RouterAuthModel()
    # Either a token alone, or a certificate together with its key.
    certificate_and_key = (auth.certificate_file, auth.key_file)
    auth_valid = (
        certificate_and_key == (None, None)
        if auth.token_file is not None
        else None not in certificate_and_key
    )
    rules = (
        # Each rule has a condition that violates it, a path and a message.
        (model.port is None, ".port", "write the port of the management API"),
        (not auth_valid, ".auth", _AUTH_REQUIRED),
        (
            certificate_and_key != (None, None) and model.tls is None,
            ".tls",
            "a client certificate needs TLS; write tls: {}",
        ),
    )
    yield from ((path, message) for violated, path, message in rules if violated)


_AUTH_REQUIRED = "the API needs authentication: write either {tokenFile} or {certificateFile, keyFile}"


def _parse_share(value: Json) -> Share:
    return Share.parse(value)


Replicas = Annotated[
    Share, BeforeValidator(_parse_share), WithJsonSchema({"x-kubernetes-int-or-string": True})
]


_SOAK_PATTERN = rf"{DURATION_PATTERN}|^\s*([Aa]uto(matic)?|AUTO(MATIC)?)\s*$"
_Soak = Annotated[
    WrittenSoak,
    BeforeValidator(parse_soak),
    WithJsonSchema({**(DURATION_SCHEMA.json_schema or {}), "pattern": _SOAK_PATTERN}),
]


class StepModel(DocumentModel):
    """One step in its long form."""

    replicas: Replicas = Field(
        description="How much of the workload runs the candidate: a count or a percentage."
    )
    name: str | None = Field(None, description="Name of the step's gate; derived from its value by default.")
    soak: _Soak | None = Field(
        None, description="Minimum time that the candidate stays at this step, or Auto."
    )
    gate: Literal["Merge", "Once", "Automatic"] | None = Field(
        None,
        description=(
            "Merge: a person merges the step's pull request. Once: one merge approves all steps with this "
            "value. Automatic: the step is taken once its proofs and checks pass."
        ),
    )
    traffic: TrafficModel | None = Field(
        None,
        description=(
            "The candidate's traffic: {header, weight}; by default, the weight equals its percentage of the "
            "replicas. Needs a route."
        ),
    )
    checks: list[CheckEntry] | None = Field(None, description="Metric checks of this step.")


def _expand_short_step(value: object) -> object:
    return value if isinstance(value, dict) else {"replicas": value}


StepEntry = Annotated[
    StepModel,
    BeforeValidator(_expand_short_step),
    WithJsonSchema({"description": "A count (1), a percentage (25%), or its long form.", **ANY_FORM}),
]


class TimeoutsModel(DocumentModel):
    """How long to wait for the cluster. After its timeout, a rollback continues without confirmation."""

    drain: Duration | None = Field(
        None, description="Longest wait between removing traffic and removing pods."
    )
    rollback: Duration | None = Field(
        None, description="Longest wait between restoring stable's pods and returning its traffic."
    )
    progress: Duration | None = Field(
        None, description="How long a rollout may make no progress; 1h by default."
    )
    settle: Duration | None = Field(
        None,
        description="Minimum time between a rollout's last commit and its next automatic advance or start of"
        " a soak; 10s by default.",
    )


class PolicyModel(DocumentModel):
    """How a new revision is rolled out, step by step."""

    steps: list[StepEntry] | None = Field(
        None,
        description=(
            "The steps in order, each a count or a percentage (1, 25%), or its long form {name, replicas, "
            "soak, gate}. Each step is larger than the one before, and the last is 100%. By default there "
            "is one step, named all."
        ),
    )
    soak: _Soak | None = Field(
        None,
        description="Default soak of the steps: a minimum such as 30m, or Auto, which can end early.",
    )
    gate: Literal["Merge", "Once", "Automatic"] | None = Field(
        None, description="Default gate of the steps. Once and Automatic are refused under Manual proof."
    )
    cleanup: Literal["Merge", "Deadline"] | None = Field(
        None,
        description=(
            "Parallel with a route, under Manual proof. Deadline: the gates that only remove unused pods and "
            "objects pass after timeouts.drain, without a merge."
        ),
    )
    proof: Literal["Manual", "Cluster"] | None = Field(
        None,
        description=(
            "How a step is confirmed. Manual: merging the next gate confirms it. Cluster: the service "
            "observes the cluster."
        ),
    )
    strategy: Literal["Whole", "Parallel", "NewGraph", "InPlace", "Recreate"] | None = Field(
        None,
        description=(
            "InPlace (default of a ModelServing; experimental for a DynamoGraphDeployment): each step "
            "lowers a partition. Whole (default of a DynamoGraphDeployment): the operator updates "
            "everything in one step. Parallel: blue/green, with one object per revision. NewGraph is an "
            "older spelling of Parallel for graphs. Recreate: a Deployment keeps its name, and its pods "
            "stop before the new ones start."
        ),
    )
    renames: Literal["Accepted"] | None = Field(
        None, description="Parallel: accept that no object has the workload's own name after a rollout."
    )
    renames_graph: Literal["Accepted"] | None = Field(None, description="An older spelling of renames.")
    capacity: CapacityModel | None = Field(
        None, description="Capacity limits for both revisions together: {maxSurge: 25%, maxUnavailable: 0}."
    )
    retire_delay: Duration | None = Field(
        None,
        description="Parallel: how long a drained object stays warm; 0 by default.",
    )
    parking: bool | None = Field(
        None,
        description=(
            "Write partition 100% between rollouts, so that an upgrade of Kthena restarts nothing. It is "
            "refused on Kthena v0.4 and under RoleRollingUpdate."
        ),
    )
    suspend: bool | None = Field(None, description="Pause rollouts: no gate is opened and no step is taken.")
    deletion: Literal["Gate", "Automatic", "Keep"] | None = Field(
        None,
        description="What happens to a workload whose spec is gone. Automatic is refused under Manual proof.",
    )
    revision_history_limit: Annotated[int, Field(ge=0)] | None = Field(
        None, description="How many unused revisions to keep; 10 by default."
    )
    failure_threshold: Annotated[int, Field(ge=1)] | None = Field(
        None,
        description="Cluster proof: the number of restarts of one container, or losses of readiness within"
        " an hour, that roll the candidate back; 3 by default.",
    )
    rollback_window: Annotated[int, Field(ge=0)] | None = Field(
        None,
        description="How many earlier stable revisions a rollback can restore with one gate; 3 by default.",
    )
    on_new_revision: Literal["Replace", "Wait"] | None = Field(
        None,
        description=(
            "What a new revision does during a rollout. Replace: it takes the candidate's place. Wait: it "
            "waits until the rollout ends."
        ),
    )
    replicas_from: Literal["Source", "Cluster"] | None = Field(
        None,
        description=(
            "Cluster: an autoscaler owns the replica count, once a gate has confirmed that. InPlace steps "
            "must then be percentages."
        ),
    )
    checks: list[CheckEntry] | None = Field(
        None,
        description="Default metric checks of the steps: errors, ttft, itl, or {name, query, max, min}. "
        "Gates show the queries.",
    )
    windows: Annotated[list[WindowModel], Field(min_length=1)] | None = Field(
        None,
        description="When rollouts may advance; always by default. Rollbacks never wait.",
    )
    timeouts: TimeoutsModel | None = Field(
        None, description="How long to wait: {drain: 10m, rollback: 10m, progress: 1h, settle: 10s}."
    )


class RolloutModel(PolicyModel):
    """The rollout settings of one workload. They take precedence over those of its RolloutPolicy."""

    workload: Annotated[str, Field(pattern=r"^[A-Za-z]+/[-a-z0-9.]+$")] = Field(
        description="Kind and name of the workload, such as ModelServing/chat, in the same namespace."
    )
    policy_ref: Annotated[str, Field(min_length=1)] | None = Field(
        None, description="Name of the RolloutPolicy for everything that is not written here."
    )
    route: RouteReferences | None = Field(
        None,
        description="The HTTPRoute or ModelRoute of the source that the generated route replaces, as NAME or "
        "KIND/NAME; in this namespace. Or a list of HTTPRoutes. Or Service/NAME, alone or in a list, "
        "for Services whose selectors follow the rollout.",
    )
    gateway: GatewayModel | None = Field(
        None,
        description="Settings of the generated route. With `route`, only those that the named route lacks.",
    )
    adopt: AdoptModel | None = Field(
        None, description="How to select pods that ran before adoption: {revisionLabel}."
    )
    release_groups: Annotated[list[ReleaseGroupModel], Field(min_length=1)] | None = Field(
        None, description="Components of a graph that serve a request in one revision."
    )
    compatibility: Annotated[list[ContractModel], Field(min_length=1)] | None = Field(
        None, description="Which components may serve a request in two revisions, and by what contract."
    )
    router_policy: RouterPolicyModel | None = Field(
        None,
        description=(
            "How a graph's routers select workers; {mode: Isolation} by default. Mode ManagementAPI is "
            "experimental."
        ),
    )
