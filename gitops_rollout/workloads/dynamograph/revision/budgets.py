"""Grove's update budgets: the `rollingUpdate` in a component's provider override.

The operator applies a new budget without restarting pods, so it is a control. `controls["budgets"]` holds
each component's override, reduced to its budget.

Releases before 0.6.0 recorded the budget in the revision's text. Such a budget is published until the
controls have the key `budgets`, even an empty one.
"""

from gitops_rollout.api.json_values import Json, Object, at, mapping, with_at
from gitops_rollout.workloads.dynamograph.grove import override_target
from gitops_rollout.workloads.dynamograph.manifest import GraphManifest, map_components
from gitops_rollout.workloads.values import read_count, with_field, without

BUDGETS = "budgets"
_OVERRIDE = "providerOverride"
_BUDGET = "rollingUpdate"


def read_budgets(manifest: Object) -> Object:
    """Return the budgets that are written in a graph or a text, in the form of the controls."""
    budgets: Object = {}
    for component in GraphManifest(manifest).components():
        override = mapping(component.as_written.get(_OVERRIDE))
        if (budget := at(override, "value", _BUDGET)) is not None:
            budgets[component.name] = {**override, "value": {_BUDGET: budget}}
    return budgets


def read_max_unavailable(override: Json, default: int) -> int:
    return read_count(at(override, "value", _BUDGET, "maxUnavailable"), default)


def without_budget(component: Object) -> Object:
    """Remove a component's budget, and its override if that has nothing else."""
    override = mapping(component.get(_OVERRIDE))
    value = mapping(override.get("value"))
    if value.get(_BUDGET) is None:
        return component
    rest = without(value, (_BUDGET,))
    return with_field(component, _OVERRIDE, {**override, "value": rest} if rest else None)


def with_budgets(source_text: Object, controls: Object) -> Object:
    """Return a text with the budgets of the controls.

    Under Parallel, the same controls serve revisions whose components have other shapes and minimums.
    """
    if BUDGETS not in controls:
        return source_text
    components = GraphManifest(source_text).by_name()

    def set_budget(name: str, written: Json) -> Json:
        component = components[name]
        bare = without_budget(mapping(written))
        wanted = mapping(at(controls, BUDGETS, name))
        minimum = read_count(at(controls, "minimums", name), 1)
        # The operator may refuse a budget that was chosen for a lower minimum.
        if not wanted or read_count(component.override_minimum, 1) > minimum:
            return bare
        if wanted.get("target") != override_target(component):
            wanted = without(wanted, ("target",))  # the operator fills in the only valid one
        override = with_at(bare.get(_OVERRIDE) or wanted, ("value", _BUDGET), at(wanted, "value", _BUDGET))
        return {**bare, _OVERRIDE: override}

    return {**source_text, "spec": map_components(source_text.get("spec"), set_budget)}


def defer_larger_budgets(old: Object, new: Object) -> Object:
    """Return the controls `new` without the budgets that were added or raised. The default is the lowest."""
    if not new.get(BUDGETS):
        return new
    if BUDGETS not in old:
        return without(new, (BUDGETS,))
    before = mapping(old[BUDGETS])
    kept: Object = {}
    for name, override in mapping(new[BUDGETS]).items():
        if name in before:
            is_raised = read_max_unavailable(override, 1) > read_max_unavailable(before[name], 1)
            kept[name] = before[name] if is_raised else override
    return {**new, BUDGETS: kept}
