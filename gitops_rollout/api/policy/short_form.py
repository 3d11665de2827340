"""The short form of a stored policy, which leaves out the values that are listed here.

Release 0.6.0 and all before it stored this form. Approvals and the probe's recorded answers carry digests of
it, and `diff` and `init` show it. So these values are the defaults of 0.6.0 for good: they are never taken
from the models, and must not follow a changed default. For a new field, add the value with which a policy
behaves as it did without the field.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

from gitops_rollout.api.json_values import Json, Object


@dataclass(frozen=True, slots=True)
class ShortForm:
    """The short form of one mapping in a stored policy."""

    left_out: Object
    """For each key that may be absent, the value that this stands for, itself in the short form."""
    parts: Mapping[str, ShortForm] = field(default_factory=dict)
    """The forms of the keys that hold a mapping, or a list of mappings."""
    order: str = ""
    """The keys that come first, separated by spaces."""

    def shorten(self, full: Object) -> Object:
        members = self._convert_parts(full, ShortForm.shorten)
        return {
            key: members[key]
            for key in (*self.order.split(), *members)
            if key in members and members[key] != self.left_out.get(key)
        }

    def expand(self, short: Object) -> Object:
        """Return the full form, which states every value."""
        return self._convert_parts(self.left_out | short, ShortForm.expand)

    def _convert_parts(self, whole: Object, convert: Callable[[ShortForm, Object], Object]) -> Object:
        def convert_part(form: ShortForm, value: Json) -> Json:
            if isinstance(value, list):
                return [convert_part(form, item) for item in value]
            return convert(form, value) if isinstance(value, dict) else value

        return whole | {
            key: convert_part(form, whole[key]) for key, form in self.parts.items() if key in whole
        }


SHORT_PROBE = ShortForm(
    {
        "renamedModels": [],
        "ignoredModels": [],
        "requestsName": "",
        "requests": [],
        "loadTest": False,
        "compareAnswers": False,
        "contextLength": 0,
        "vectorLength": 0,
        "answerChanges": [],
    },
    order="renamedModels ignoredModels requestsName requests timeout maxRatio loadTest compareAnswers "
    "contextLength vectorLength",
)
_SHORT_CHECK = ShortForm(
    {"lowTraffic": "Hold", "external": False, "beforeTraffic": False}, {"probe": SHORT_PROBE}
)
_SHORT_STEP = ShortForm(
    {"autoSoak": False, "checks": []}, {"traffic": ShortForm({"header": False}), "checks": _SHORT_CHECK}
)
SHORT_CAPACITY = ShortForm({"maxUnavailable": 0, "keepStable": False, "downtime": False})
SHORT_POLICY = ShortForm(
    {
        "onNewRevision": "Replace",
        "replicasFrom": "Source",
        "rollbackWindow": 3,
        "timeouts": {"drain": "10m", "rollback": "10m"},
        "windows": [],
        "renamesGraph": False,
        "capacity": {},
        "releaseGroups": [],
        "compatibility": [],
        "retireDelay": "0s",
        "parking": False,
        "routerPolicy": {"mode": "Isolation"},
        "failureThreshold": 3,
        "cleanup": "Merge",
    },
    {
        "steps": _SHORT_STEP,
        "timeouts": ShortForm({"progress": "1h", "settle": "10s"}),
        "capacity": SHORT_CAPACITY,
    },
)
