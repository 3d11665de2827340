"""`diff` agrees with the verdicts that Kthena v1.1.0's webhook and revision code gave on drawn changes."""

import json
from functools import cache
from itertools import batched

import jsonpatch
import jsonpointer
import pytest

from gitops_rollout import sdk
from tests.shared import vectors

pytestmark = pytest.mark.slow

PARTS = 16


@cache
def recorded():
    return vectors("kthena-v1.1-restarts.json")


def apply_edits(value, edits):
    for pointer, *rest in edits:
        edit = {"op": "remove"}
        if rest:
            new = jsonpointer.resolve_pointer(value, pointer)[::-1] if len(rest) == 2 else rest[0]
            is_item = isinstance(jsonpointer.resolve_pointer(value, pointer.rpartition("/")[0]), list)
            edit = {"op": "replace" if is_item else "add", "value": new}
        value = jsonpatch.apply_patch(value, [{**edit, "path": pointer}])
    return value


def load(file, manifests):
    named = ({**value, "metadata": {"name": name, "namespace": "a"}} for name, value in manifests.items())
    file.write_text("\n---\n".join(map(json.dumps, named)))
    return sdk.load_specs(file, kthena="v1.1")


def load_sides(folder, pairs):
    bases = recorded()["bases"]
    old = {name: apply_edits(bases[pair["base"]], pair["before"]) for name, pair in pairs.items()}
    new = {name: apply_edits(old[name], pair["after"]) for name, pair in pairs.items()}
    return load(folder / "old.yaml", old), load(folder / "new.yaml", new)


def describe_fates(impact):
    if impact.verdict is sdk.Verdict.REJECT:
        return "refused"
    return {
        role.name: "patched" if "in place" in role.part else "recreated"
        for role in impact.components
        if role.verdict is sdk.Verdict.RESTART and role.pods
    }


@pytest.mark.parametrize("part", range(PARTS))
def test_each_role_is_kept_patched_or_recreated_as_kthena_does_it(part, tmp_path):
    accepted = [pair for pair in recorded()["pairs"] if not pair.keys() & {"refused", "startsNoPod"}]
    assert len(accepted) > 1000
    for batch in batched(accepted[part::PARTS], 20, strict=False):
        pairs = {f"c{pair['id']}": pair for pair in batch}
        impacts = sdk.diff(*load_sides(tmp_path, pairs))
        assert {key.name: describe_fates(impact) for key, impact in impacts.items()} == {
            name: {role: fate for role, fate in pair["roles"].items() if fate != "kept"}
            for name, pair in pairs.items()
        }


def test_no_plugin_list_is_accepted_for_which_kthena_creates_no_pod(tmp_path):
    pairs = {f"c{pair['id']}": pair for pair in recorded()["pairs"] if "startsNoPod" in pair}
    old, new = load_sides(tmp_path, pairs)
    assert pairs
    assert not {*old.workloads} & {*new.workloads}


def test_forbidden_updates_are_refused(tmp_path):
    """Of Kubernetes' rules for pods, which the webhook applies too, only some are copied."""
    forbidden = [
        pair
        for pair in recorded()["pairs"]
        if pair.get("refused") == "after" and "Template" not in pair.get("field", "")
    ]
    assert forbidden
    for pair in forbidden:
        old, new = load_sides(tmp_path, {"chat": pair})
        if not old.problems and not new.problems:
            assert [describe_fates(impact) for impact in sdk.diff(old, new).values()] == ["refused"], pair
