"""Which equivalent spellings of a spec change Kthena v1.0.0's own hash, and so would restart pods."""

from collections.abc import Callable
from copy import deepcopy
from typing import Any

import pytest

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.workloads.modelserving.controllers import CONTROLLERS
from gitops_rollout.workloads.modelserving.kind import ModelServingKind
from tests.planner.support.stage import accepted, roles

LIMITS = {"cpu": "1", "memory": "1Gi", "nvidia.com/gpu": "1"}
WRITTEN = roles({"decode": {"image": "vllm:1", "replicas": 1}, "prefill": {"image": "vllm:1"}}, by_role=False)
Edit = Callable[[list[Any]], object]


def container(listed: list[Any]) -> Any:
    return listed[0]["entryTemplate"]["spec"]["containers"][0]


def edited_spec(edit: Edit) -> Any:
    value: Any = deepcopy(WRITTEN)
    listed = value["spec"]["template"]["roles"]
    container(listed)["resources"] = {"limits": dict(LIMITS)}
    edit(listed)
    return accepted(value)


def restart_cost(edit: Edit, version: Kthena = Kthena.V1_0) -> tuple[int, int]:
    """Return the number of pods and GPUs that the edit would restart."""
    kind = ModelServingKind(CONTROLLERS[version])
    effects = kind.respelling_impact(edited_spec(lambda _: None), edited_spec(edit))
    return sum(effect.pods for effect in effects), sum(effect.gpus for effect in effects)


CHANGES: dict[str, Edit] = {
    "an amount in other units": lambda listed: container(listed)["resources"]["limits"].update(cpu="1000m"),
    "an amount in bytes": lambda listed: container(listed)["resources"]["limits"].update(memory="1073741824"),
    "an empty list": lambda listed: container(listed).update(args=[]),
    "an empty map": lambda listed: container(listed)["resources"].update(requests={}),
    "roles in another order": lambda listed: listed.reverse(),
}
SAME: dict[str, Edit] = {
    "nothing": lambda _: None,
    "an amount as a number": lambda listed: container(listed)["resources"]["limits"].update(cpu=1),
    "a zero": lambda listed: listed[0]["entryTemplate"]["spec"].update(hostNetwork=False),
    "an empty struct": lambda listed: listed[1]["entryTemplate"]["spec"]["containers"][0].update(
        resources={}
    ),
}


@pytest.mark.parametrize("edit", CHANGES.values(), ids=list(CHANGES))
def test_spelling_that_changes_kthenas_hash_restarts_every_group(edit: Edit) -> None:
    assert restart_cost(edit) == (4, 2)
    assert restart_cost(edit, Kthena.V1_1) == (0, 0)


@pytest.mark.parametrize("edit", SAME.values(), ids=list(SAME))
def test_spelling_that_keeps_kthenas_hash_restarts_nothing(edit: Edit) -> None:
    assert restart_cost(edit) == (0, 0)
