"""List the keys of the rollout file, and the values of those that have a fixed set, from the types."""

import dataclasses
from enum import Enum
from typing import Annotated, Literal, get_args, get_origin, get_type_hints

from gitops_rollout.api import json_values
from gitops_rollout.api.policy.fields import StoredModel, declared_fields
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.value_model import ValueModel
from gitops_rollout.planner.state.approvals import Approval
from gitops_rollout.planner.state.model import State


def list_keys():
    """Return sorted lines. The stored policy is listed by its fields, from which its keys are made."""
    roots = {"state": State, "approved": Approval, "policy": Policy}
    return sorted(
        {line for name, root in roots.items() for line in walk(root, name) if ".inherited" not in line}
    )


def walk(annotation, path):
    if dataclasses.is_dataclass(annotation):
        hints = get_type_hints(annotation, localns=vars(json_values))
        for field in dataclasses.fields(annotation):
            yield f"{path}.{field.name}"
            yield from walk(hints[field.name], f"{path}.{field.name}")
    elif isinstance(annotation, type) and issubclass(annotation, ValueModel):
        stored = declared_fields(annotation) if issubclass(annotation, StoredModel) else {}
        for attribute, field in annotation.model_fields.items():
            if not stored or stored[attribute].is_stored:
                key = f"{path}.{stored[attribute].key if stored else attribute}"
                yield key
                yield from walk(field.annotation, key)
    elif isinstance(annotation, type) and issubclass(annotation, Enum):
        yield from (f"{path} = {member.value}" for member in annotation)
    elif get_origin(annotation) is Annotated:
        yield from walk(get_args(annotation)[0], path)
    elif get_origin(annotation) is Literal:
        yield from (f"{path} = {value}" for value in get_args(annotation))
    else:
        for argument in get_args(annotation):
            yield from walk(argument, path)
