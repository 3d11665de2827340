"""Convert the stored state of any released format to the current one. No other module compares formats.

A migration changes only the state in memory. The file keeps its format until the workload's next commit, so
an upgrade makes no commit and rebuilds no gate.
"""

from dataclasses import asdict

from gitops_rollout.api.json_values import Object, mapping
from gitops_rollout.api.policy.short_form import SHORT_POLICY
from gitops_rollout.planner.state.format_version import FORMAT, RENDERER
from gitops_rollout.planner.state.inconclusive import Inconclusive
from gitops_rollout.planner.state.inherited import Inherited
from gitops_rollout.workloads.values import without

_OLDEST_FORMAT = 1


class BadRolloutFile(Exception):
    """The rollout file is missing, damaged, or belongs to another workload."""


class NewerRolloutFile(BadRolloutFile):
    """A newer release wrote the rollout file, so this release must not interpret it."""


def read_format(stored: Object) -> int:
    """Return the format of a stored state. Raises BadRolloutFile if this release cannot read that."""
    for name, supported in (("format", FORMAT), ("renderer", RENDERER)):
        number = stored.get(name)
        if isinstance(number, int) and number > supported:
            raise NewerRolloutFile(
                f"its {name} is {number}, this version writes {supported}: run the newer version"
            )
    number = stored.get("format")
    if not isinstance(number, int) or number < _OLDEST_FORMAT:
        raise BadRolloutFile(f"its format is {number!r}, this version reads {_OLDEST_FORMAT} to {FORMAT}")
    return number


def migrate(stored: Object, number: int) -> Object:
    """Return the fields of `State` for a state that was stored in the format `number`."""
    state = without(stored, ("format",))
    if number < 3:  # `maxSurge: 0` could still surge
        state = {**state, "formerSizes": True}
    if number < 8:
        state = without(state, ("adopted",))  # this key was always null
        state = _convert_changed_answers(_expand_policy(state))
    return {**state, "inherited": asdict(_list_inherited_rules(number))}


def _expand_policy(state: Object) -> Object:
    """Fill in the defaults of 0.6.0 that a stored policy left out. The models' own may have changed."""
    accepted = mapping(state.get("accepted"))
    policy = accepted.get("policy")
    if not isinstance(policy, dict):
        return state  # validation refuses it
    return {**state, "accepted": {**accepted, "policy": SHORT_POLICY.expand(policy)}}


def _convert_changed_answers(state: Object) -> Object:
    """Changed answers had a field of their own, and asked for their merge through `rewound`."""
    verdict = mapping(state.get("changedAnswers"))
    state = without(state, ("changedAnswers",))
    attempt = state.get("attempt")
    if not verdict or verdict.get("attempt") != attempt or verdict.get("revision") != state.get("offered"):
        return state
    record: Object = {
        "check": verdict.get("check"),
        "revision": verdict.get("revision"),
        "cause": Inconclusive.CHANGED_ANSWERS.value,
        "reason": verdict.get("reason", ""),
        "accepted": state.get("rewound") != attempt,
    }
    if state.get("changedVectors") != attempt:
        state = without(state, ("rewound",))
    return {**state, "inconclusive": [record]}


def _list_inherited_rules(number: int) -> Inherited:
    return Inherited(
        shrinks_early=number < 4,
        lacks_planned_counts=number < 4,
        lacks_addresses=number < 4,
        keeps_addresses=number < 8,
        lacks_service_precautions=number < 5,
        lacks_deadlines=number < 8,
        keeps_services_in_place=number < 5,
        skips_pacing=number < 5,
        has_smaller_rounds=number < 7,
        ignores_ordinal_gaps=number < 7,
    )
