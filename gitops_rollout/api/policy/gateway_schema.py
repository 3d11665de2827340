"""The route fields of a RevisionRollout, `route`, `gateway` and `adopt`, which resolve to a `Gateway`.

An endpoint picker chooses the pod for each request to an InferencePool; both are defined by the Gateway API
Inference Extension (GAIE). Class docstrings and field descriptions are copied into the CRDs.
"""

from typing import Annotated, Any, Literal, Self

from pydantic import BeforeValidator, Field, ValidationError, WithJsonSchema, model_validator
from pydantic.alias_generators import to_camel

from gitops_rollout.api.base_model import ANY_FORM, DocumentModel
from gitops_rollout.api.gateway_profiles import PROFILES, GatewayProfile
from gitops_rollout.api.json_values import Json
from gitops_rollout.api.policy.gateway import (
    MODEL_ROUTE,
    SERVICE_ROUTE,
    Backend,
    Header,
    Picker,
    parse_route_reference,
)
from gitops_rollout.api.spelling.choices import match_choice

Name = Annotated[str, Field(min_length=1, max_length=253)]
Port = Annotated[int, Field(ge=1, le=65535)]
Opaque = Annotated[dict[str, Json], WithJsonSchema(ANY_FORM)]
"""A part of an HTTPRoute, which is not validated here."""


def _check_route_references(value: object) -> object:
    written: list[Any] = value if isinstance(value, list) else [value]
    if not written:
        return value
    if not all(isinstance(entry, str) and len(entry) <= 317 for entry in written):
        raise ValueError("write the name of a route, or a list of names")
    kinds, names = zip(*map(parse_route_reference, written), strict=True)
    if len(set(names)) < len(names):
        raise ValueError("a route is listed twice; remove one")
    if len(names) > 1 and MODEL_ROUTE in kinds:
        raise ValueError("only HTTPRoutes can be listed; name a single ModelRoute")
    if SERVICE_ROUTE in kinds and len(set(kinds)) > 1:
        raise ValueError("list only HTTPRoutes, or only Services, each as Service/NAME")
    return value


RouteReferences = Annotated[
    str | list[str], BeforeValidator(_check_route_references), WithJsonSchema(ANY_FORM)
]


class PickerModel(DocumentModel):
    """The endpoint picker of each revision's pool, in the workload's namespace."""

    template: Name | None = Field(
        None, description="The Deployment of a picker in the source. It is copied for each revision."
    )
    replicas: Annotated[int, Field(ge=1, le=1000)] | None = Field(
        None, description="The replicas of each copy; by default those of the template, and at least 1."
    )
    name: Name | None = Field(
        None,
        description="The Service of a picker that you start; {revision} is replaced by the pool's revision.",
    )
    port: Port | None = Field(None, description="The port of the picker's Service; optional with template.")

    @model_validator(mode="after")
    def _check_form(self) -> Self:
        is_copied = self.template and not self.name
        is_external = self.name and self.port and not (self.template or self.replicas)
        if not (is_copied or is_external):
            raise ValueError(
                "write template with the name of a picker's Deployment, or else only the name and port of a "
                "picker's Service"
            )
        return self


class ProfileModel(DocumentModel):
    """The features of a gateway that has no built-in profile. They are not verified."""

    pools: bool = True
    weighted_pools: bool = False
    headers: bool = True
    services: bool = True


def _parse_implementation(value: object) -> object:
    """Accept the name of a gateway, or a mapping of its features."""
    if isinstance(value, str):
        return match_choice(value, PROFILES) or value
    if isinstance(value, ProfileModel):
        return value
    try:
        return ProfileModel.model_validate(value)
    except ValidationError:
        features = ", ".join(to_camel(name) for name in ProfileModel.model_fields)
        raise ValueError(
            f"write a gateway's name, or its capabilities ({features}), each true or false"
        ) from None


Implementation = Annotated[
    str | ProfileModel, BeforeValidator(_parse_implementation), WithJsonSchema(ANY_FORM)
]


class GatewayModel(DocumentModel):
    """The settings of the route that gitops-rollout writes and owns for this workload."""

    parent_refs: Annotated[list[Opaque], Field(min_length=1)] | None = Field(
        None, description="The Gateways, as in an HTTPRoute. Taken from `route` if that is set."
    )
    hostnames: list[str] | None = Field(None, description="The host names, as in an HTTPRoute.")
    matches: Annotated[list[Opaque], Field(min_length=1)] | None = Field(
        None, description="Which requests this workload serves, as in an HTTPRoute; all by default."
    )
    canary_header: Header | None = Field(
        None, description="The header that sends a request to the candidate."
    )
    component: Name | None = Field(
        None,
        description="The role or component that serves requests; optional if only one can.",
    )
    backend: Literal["InferencePool", "Service"] | None = Field(
        None, description="The kind of backend for each revision; by default that of `route`."
    )
    target_port: Port | None = Field(
        None, description="The pods' port; by default the container port of each revision."
    )
    endpoint_picker: PickerModel | None = Field(
        None, description="The pools' endpoint picker, which most gateways require."
    )
    implementation: Implementation | None = Field(
        None, description="The gateway's name, such as istio, or its capabilities: {weightedPools: true}."
    )
    timeouts: Opaque | None = Field(
        None,
        description="As in a rule of an HTTPRoute, such as {request: 1h}. A rule of `route` keeps its own.",
    )


class LabelModel(DocumentModel):
    """A label's key and value."""

    key: Annotated[str, Field(min_length=1, max_length=317)]
    value: Annotated[str, Field(min_length=1, max_length=63)]


class AdoptModel(DocumentModel):
    """How to select the pods that ran before gitops-rollout adopted the workload."""

    revision_label: LabelModel | None = Field(
        None, description="A label that all pods of the first revision carry and no later one does."
    )


def picker_from_model(model: PickerModel) -> Picker:
    return Picker(model.name or "", model.port or 0)


def profile_from_model(model: ProfileModel) -> GatewayProfile:
    """Convert the features that a user declared to a `GatewayProfile`."""
    why = "as written under gateway.implementation"
    return GatewayProfile(model.pools, model.weighted_pools, model.headers, model.services, evidence=why)


def parse_backend(name: str | None) -> Backend:
    """Parse the kind of backend, which is InferencePool by default."""
    return Backend(name) if name else Backend.POOL
