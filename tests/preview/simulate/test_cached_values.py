"""Cached documents and projections are shared between callers, so a simulation must never mutate them."""

from types import ModuleType

import pytest

from gitops_rollout.api.documents import single_document
from gitops_rollout.api.json_values import Json
from gitops_rollout.workloads.dynamograph.revision import canonical_form as graphs
from gitops_rollout.workloads.modelserving.revision import canonical_form as servings
from tests.preview.simulate.support.runs import run

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(("policy", "project"), [("routers", graphs), ("parallel-routed-v1.0", servings)])
def test_cached_values_are_never_mutated(
    policy: str, project: ModuleType, monkeypatch: pytest.MonkeyPatch
) -> None:
    real, shared = single_document._load_cached, list[tuple[Json, str]]()

    def remembered(raw: bytes) -> Json:
        value = real(raw)
        shared.append((value, repr(value)))
        return value

    monkeypatch.setattr(single_document, "_load_cached", remembered)
    source = run(policy, "all", 7, 150).world.source
    texts = [entry.desired.spec.text for entry in source.states.values() if entry.desired.spec is not None]
    assert len(shared) > 100
    assert [before for value, before in shared if repr(value) != before] == []
    assert [project.projections(text) for text in texts] == [
        project.projections.__wrapped__(text) for text in texts
    ]
