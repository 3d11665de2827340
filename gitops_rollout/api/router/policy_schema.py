"""Validate a router policy: the body of a PUT to a router's management API (docs/experimental/router-api.md).

A router policy defines which revisions of workers the routers of each revision may choose. Unknown fields are
rejected, because a router that ignored one would acknowledge a policy that it does not enforce.
"""

from collections.abc import Sequence
from typing import Annotated

from pydantic import AfterValidator, Field, ValidationError, model_validator

from gitops_rollout.api.base_model import DocumentModel
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.validation import validation_problems

RevisionName = Annotated[str, Field(pattern=r"^[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$")]
"""A revision's name. It must be a valid label value, because pod labels identify revisions."""

_ROLES = ("worker", "prefill", "decode")


class DefaultModel(DocumentModel):
    """The default revision, whose routers choose workers of that same revision."""

    worker_revision: RevisionName


class BindingModel(DocumentModel):
    """The workers that one revision's routers choose. `workerRevision` covers every role not named."""

    router_revision: RevisionName
    worker_revision: RevisionName | None = None
    prefill_revision: RevisionName | None = None
    decode_revision: RevisionName | None = None

    @property
    def chooses(self) -> dict[str, str]:
        """Return the worker revision of each role that this binding names."""
        named = (self.worker_revision, self.prefill_revision, self.decode_revision)
        return {role: revision for role, revision in zip(_ROLES, named, strict=True) if revision is not None}

    @model_validator(mode="after")
    def _require_workers(self) -> BindingModel:
        if not self.chooses:
            raise ValueError("a binding must name workerRevision, or prefillRevision and decodeRevision")
        return self


def _require_unique(bindings: Sequence[BindingModel]) -> Sequence[BindingModel]:
    if len({binding.router_revision for binding in bindings}) < len(bindings):
        raise ValueError("two bindings have the same routerRevision; keep one")
    return bindings


class RoutingModel(DocumentModel):
    """A complete router policy. Its version is a decimal number in a string, and only ever increases."""

    policy_version: Annotated[str, Field(pattern=r"^[1-9][0-9]{0,17}$")]
    release_group: Annotated[str, Field(min_length=1, max_length=253)]
    default: DefaultModel
    router_revision_bindings: Annotated[list[BindingModel], AfterValidator(_require_unique)] = Field(
        default=[]
    )


def parse_router_policy(raw: bytes) -> RoutingModel | tuple[Problem, ...]:
    """Parse a request body, or return its problems, each with the path of the field."""
    try:
        return RoutingModel.model_validate_json(raw)
    except ValidationError as error:
        return tuple(validation_problems(RoutingModel, error, "POLICY"))
