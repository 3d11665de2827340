"""Recognise a misspelt `kind` or `apiVersion` of a kind that gitops-rollout reads.

Any unknown kind is a pass-through object, so a typo would otherwise count as the deletion of the object that
was meant. Kind and group must both be close: `ModelServer` of Kthena, or `Freeze` of another project, is an
object of its own.
"""

from dataclasses import dataclass
from difflib import SequenceMatcher
from functools import lru_cache

from gitops_rollout.api.json_values import Object, at, text
from gitops_rollout.api.policy.parsing import API_VERSION
from gitops_rollout.workloads.routes.gateway_api.defaults import GATEWAY_GROUP

_MIN_SIMILARITY = 0.8
_MAX_LENGTH = 253
_VENDORS = ("volcano", "nvidia", "gitops-rollout")
"""Groups that share one of these words belong to one project, and are easily confused."""
_REAL_NEIGHBOURS = frozenset({"ModelServer", "TCPRoute"})
"""Real kinds that would otherwise be taken for a typo of ModelServing or HTTPRoute."""
_DEFINING_FIELDS = {
    "ModelServing": ("spec.template.roles",),
    "DynamoGraphDeployment": ("spec.components", "spec.services"),
}
"""For each workload kind, the fields that no other kind of its API group has."""


@dataclass(frozen=True, slots=True)
class ReadKind:
    """A kind whose documents are interpreted, and not only copied."""

    kind: str
    api_versions: tuple[str, ...]
    """The preferred one is first."""
    short: str = ""

    @property
    def group(self) -> str:
        return self.api_versions[0].rpartition("/")[0]


_OWN_KINDS = tuple(
    ReadKind(kind, (API_VERSION,))
    for kind in ("RolloutPolicy", "RevisionRollout", "Freeze", "ChartRelease", "ProbeRequests")
)
_PASSTHROUGH_KINDS = (
    ReadKind("ConfigMap", ("v1",)),
    ReadKind("Secret", ("v1",)),
    ReadKind("HTTPRoute", tuple(f"{GATEWAY_GROUP}/{version}" for version in ("v1", "v1beta1", "v1alpha2"))),
)


@lru_cache(maxsize=1024)
def find_intended_kind(api_version: str, kind: str, workloads: tuple[ReadKind, ...]) -> ReadKind | None:
    """Return the kind that a document misspells; None if it is spelled right, or is another kind."""
    if not (api_version and kind) or max(len(api_version), len(kind)) > _MAX_LENGTH:
        return None
    group = api_version.rpartition("/")[0] or (api_version if "." in api_version else "")
    if any((group, kind) == (read.group, read.kind) for read in _PASSTHROUGH_KINDS):
        return None  # they are published as written, so the cluster decides which versions exist
    own_groups = {read.group for read in (*workloads, *_OWN_KINDS)}
    for read in (*workloads, *_OWN_KINDS, *_PASSTHROUGH_KINDS):
        if kind == read.kind and api_version in read.api_versions:
            return None
        # No CRD can have a group without a dot, so such a group must be a typo.
        wrong_group = not group or group.isalpha() or group in own_groups
        if _is_similar_kind(kind, read) and (wrong_group or _is_similar_group(group.lower(), read)):
            return read
    return None


def find_kind_by_content(document: Object, workloads: tuple[ReadKind, ...]) -> ReadKind | None:
    """Return the workload kind whose API group and spec a document of another kind has, if any."""
    group, kind = text(document.get("apiVersion")).rpartition("/")[0], text(document.get("kind"))
    for read in workloads:
        fields = _DEFINING_FIELDS.get(read.kind, ()) if group == read.group else ()
        if kind and kind != read.kind and any(at(document, *field.split(".")) for field in fields):
            return read
    return None


def _is_similar_kind(kind: str, read: ReadKind) -> bool:
    added = kind.removeprefix(read.kind) if kind.startswith(read.kind) else ""
    if kind in _REAL_NEIGHBOURS or (len(added) > 1 and added[0].isupper()):
        return False  # one more word makes another kind, as in DynamoGraphDeploymentRequest
    return kind.lower() == read.short or is_similar(kind.lower(), read.kind.lower())


def _is_similar_group(group: str, read: ReadKind) -> bool:
    vendor = next((word for word in _VENDORS if word in read.group), None)
    return (vendor is not None and vendor in group) or is_similar(group, read.group)


def is_similar(written: str, known: str) -> bool:
    """Return whether a word is the known one, give or take a typo."""
    return SequenceMatcher(None, written[:_MAX_LENGTH], known).ratio() >= _MIN_SIMILARITY
