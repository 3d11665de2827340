"""Reduce the API server's responses to the fields that identify an object and its version.

Most of an object's metadata is `managedFields`. Skipping it in the parser is several times faster than
building its dictionaries.
"""

from dataclasses import dataclass
from functools import cache
from typing import Any

from pydantic import TypeAdapter

from gitops_rollout.api.json_values import Object

ACCEPT_METADATA = "application/json;as=PartialObjectMetadata{};g=meta.k8s.io;v=v1,application/json"
"""The Accept header for metadata alone, where the server supports that. Format it with "List" for a list."""


@dataclass(frozen=True)
class _Metadata:
    namespace: str = ""
    name: str = ""
    labels: dict[str, str] | None = None
    ownerReferences: list[dict[str, Any]] | None = None  # noqa: N815  # they name a pod's Deployment
    generation: int | None = None
    uid: str = ""
    resourceVersion: str = ""  # noqa: N815


@dataclass(frozen=True, slots=True)
class _Item:
    metadata: _Metadata


@dataclass(frozen=True, slots=True)
class _Page:
    metadata: Object
    items: list[_Item] | None


@cache
def _page_adapter() -> TypeAdapter[_Page]:
    return TypeAdapter(_Page)


def parse_versions(body: bytes) -> Object:
    """Parse one page of a list. Raises ValueError if it is not one."""
    page = _page_adapter().validate_json(body)
    return {
        "metadata": page.metadata,
        "items": [{"metadata": vars(item.metadata)} for item in page.items or ()],
    }
