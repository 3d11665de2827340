"""The result of comparing two specs: which fields changed, and what that does to running pods.

The same `Impact` is rendered as text, JSON, JSON Patch and Markdown.
"""

import re
from dataclasses import dataclass
from enum import StrEnum

from gitops_rollout.api.json_values import Json
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.masking import mask_pair, mask_text

_LAST_NAME = re.compile(r"([^/\[\]]*)(?:\]/value|\[\d+\]|\])?$")
"""Extracts the name of a value from its path: `HF_TOKEN` in `env[HF_TOKEN]/value`, else the last key."""


class Verdict(StrEnum):
    """The effect of a change on running pods, ordered from the least to the most severe."""

    NO_CHANGE = "NO_CHANGE"
    """The specs mean the same, although they may be spelled differently."""
    CONTROL_ONLY = "CONTROL_ONLY"
    """Something changes that affects no pod, such as a partition or the update strategy."""
    SCALE_ONLY = "SCALE_ONLY"
    """Replica counts change, and no pod restarts."""
    RESTART = "RESTART"
    """Running pods are replaced."""
    TOPOLOGY = "TOPOLOGY"
    """A component is added or removed."""
    NEW = "NEW"
    """The workload did not exist before."""
    DELETED = "DELETED"
    """The workload is removed."""
    REJECT = "REJECT"
    """The update is not allowed, so the previous spec stays in force. `Impact.rejections` has the reasons."""
    BLOCK = "BLOCK"
    """Unused: unlike REJECT, no comparison returns it. It is kept because this enum is public API."""


@dataclass(frozen=True, slots=True)
class FieldChange:
    """One changed value. `path` is keyed by names, such as `decode/containers[main]/image`.

    `old` and `new` keep their original spelling. `note` adds context that they lack: "order only",
    "inactive", or a quantity as a plain number. Changes exist to be shown, so credentials are masked on
    construction and no output can reveal one.
    """

    path: str
    old: Json
    new: Json
    note: str = ""
    lines: tuple[str, ...] = ()
    """For a file in a ConfigMap: its changed lines with context, already masked. They are shown instead of
    `old` and `new`, which hold the removed and the added ones.
    """

    def __post_init__(self) -> None:
        """Mask the credentials in both values and in the note."""
        name = _LAST_NAME.search(self.path)
        old, new = mask_pair(self.old, self.new, name[1] if name else "")
        for field, masked in (("old", old), ("new", new), ("note", mask_text(self.note))):
            object.__setattr__(self, field, masked)


@dataclass(frozen=True, slots=True)
class ComponentImpact:
    """The effect of a change on one component.

    `pods` and `gpus` count those that are restarted, added or removed, and are 0 if no pod is affected. Under
    SCALE_ONLY they are signed: negative when scaling down.
    """

    name: str
    verdict: Verdict
    pods: int = 0
    gpus: int = 0
    part: str = ""
    """A remark on the affected pods, shown to users; may be empty.

    It is "entry" or "entry and worker" for a ModelServing role, and "leader and worker" for a multi-node
    Dynamo component. Under the Parallel strategy it is instead a phrase saying that new pods start beside the
    old ones.
    """


@dataclass(frozen=True, slots=True)
class Surge:
    """The most pods and GPUs that a rollout requests beyond those of the workload before it."""

    pods: int = 0
    gpus: int = 0


@dataclass(frozen=True, slots=True)
class Impact:
    """The effect of a change on one workload."""

    verdict: Verdict
    components: tuple[ComponentImpact, ...] = ()
    changes: tuple[FieldChange, ...] = ()
    warnings: tuple[Problem, ...] = ()
    rejections: tuple[Problem, ...] = ()
    """Why the update is refused (verdict REJECT)."""
    surge: Surge | None = None
    """Set if the new revision starts beside stable, under the Parallel strategy."""
    notes: tuple[Problem, ...] = ()
    """Facts about an ordinary rollout, which need no action. JSON lists them among the warnings."""

    @property
    def restarts(self) -> bool:
        """Return whether running pods are restarted or deleted."""
        return self.verdict in {Verdict.RESTART, Verdict.TOPOLOGY, Verdict.DELETED}
