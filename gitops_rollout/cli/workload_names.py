"""Match the workload name that a user typed against the names that exist. No I/O.

A name is `chat`, `ms/chat` or `ModelServing/chat`, with or without a namespace. The name of a generated
object, such as `r13cf19c0ee-chat`, stands for its workload.
"""

import difflib
import re
from collections.abc import Iterable
from dataclasses import dataclass

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.workloads.registry import kind_named
from gitops_rollout.workloads.validation.names import workload_stem

_REFERENCE = re.compile(
    r"\s*(?:(?P<kind>[^/\s]+)/)?(?P<name>[^/\s]+)(?:\s+(?:-n|--namespace)\s+(?P<ns>\S+))?\s*"
)


@dataclass(frozen=True, slots=True)
class WorkloadName:
    """A workload as the user named it. A part that was left out is empty."""

    name: str
    kind: str = ""
    namespace: str = ""

    @classmethod
    def parse(cls, reference: str, namespace: str | None) -> WorkloadName:
        """Parse the workload argument and `-n`. Raises BadSettings if the argument is malformed."""
        match = _REFERENCE.fullmatch(reference)
        # kubectl prints the kind with its API group: modelserving.workload.serving.volcano.sh/chat.
        kind = kind_named(match["kind"].partition(".")[0]) if match and match["kind"] else None
        if match is None or (match["kind"] and kind is None):
            raise BadSettings(f"{reference!r} is not a workload; write chat, ms/chat or dgd/chat -n serving")
        return cls(match["name"], kind.kind if kind else "", match["ns"] or namespace or "")

    @property
    def is_complete(self) -> bool:
        """Return whether it identifies a workload within a pipeline without any lookup."""
        return bool(self.kind and self.namespace) and workload_stem(self.name) is None

    def allows(self, key: WorkloadKey) -> bool:
        """Return whether a workload has the kind and the namespace that were given."""
        return self.kind in ("", key.kind) and self.namespace in ("", key.namespace)


def similar_names(name: str, known: Iterable[str]) -> list[str]:
    """Return the known names that `name` may be a typo of, the most similar first."""
    return difflib.get_close_matches(name.lower(), sorted(set(known)), n=3, cutoff=0.7)
