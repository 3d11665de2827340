"""Valid edits of the source that hold a rollout, or that keep its pods from finding a node."""

from dataclasses import dataclass

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.load import Limits
from gitops_rollout.api.json_values import Json, Object, mapping, with_at
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.preview.simulate.cluster.nodes import UNMATCHED_LABEL
from gitops_rollout.preview.simulate.mistakes import ROLLOUT_KIND, find_document

_FREEZE = b"apiVersion: gitops-rollout.io/v1alpha1\nkind: Freeze\nmetadata: {name: simulated}\nspec: {}\n"
WINDOW_HOURS = 4
"""The interval at which the window opens. A simulation begins at one of these times."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SourceEdits:
    window_minutes: int = 0
    freeze: bool = False
    suspend: bool = False
    unmatched_selector: bool = False

    @property
    def suffix(self) -> str:
        """Return the part of a commit's name that tells it from the same state without these edits."""
        flags = {"-frozen": self.freeze, "-suspended": self.suspend, "-unmatched": self.unmatched_selector}
        return "".join(name for name, is_set in flags.items() if is_set)

    def edit_policies(self, files: dict[str, bytes], key: WorkloadKey, limits: Limits) -> dict[str, bytes]:
        if self.freeze:
            files = {**files, "on-call/freeze.yaml": _FREEZE}
        fields: Object = {"suspend": True} if self.suspend else {}
        if self.window_minutes:
            cron = f"0 */{WINDOW_HOURS} * * *"
            fields["windows"] = [{"cron": cron, "duration": f"{self.window_minutes}m", "tz": "UTC"}]
        if not fields:
            return files
        path, rollout, others = find_document(files, ROLLOUT_KIND, key, limits)
        edited = mapping(with_at(rollout, ("spec",), mapping(rollout.get("spec")) | fields))
        return {**files, path: "---\n".join(map(emit, (*others, edited))).encode()}


def with_unmatched_selector(value: Json) -> Json:
    """Return a copy in which no node matches the pods."""
    if isinstance(value, list):
        return [with_unmatched_selector(item) for item in value]
    if not isinstance(value, dict):
        return value
    if "containers" in value:
        return {**value, "nodeSelector": {**mapping(value.get("nodeSelector")), UNMATCHED_LABEL: "true"}}
    return {name: with_unmatched_selector(part) for name, part in value.items()}
