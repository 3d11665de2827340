"""Kinds and callers that use the released method names. test_additional_kind.py rolls such kinds out."""

from dataclasses import dataclass, replace

import pytest

from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.compat.table import RENAMED_PROTOCOL_METHODS
from gitops_rollout.kinds.dynamograph.kind import DYNAMO_GRAPH
from gitops_rollout.kinds.modelserving.kind import MODEL_SERVING, ModelServingKind
from gitops_rollout.kinds.observation.observer import NOTHING_EXPECTED
from gitops_rollout.source.classify.classification import ParseOptions
from tests.rollout.support.stage import idle_workload

pytestmark = pytest.mark.filterwarnings("ignore:.* is deprecated:DeprecationWarning")

ONE_ROLE = {"spec": {"template": {"roles": [{"name": "decode"}]}}}
PARTS = [DYNAMO_GRAPH.under(Strategy.IN_PLACE).component_partitions] + [
    part
    for kind in (MODEL_SERVING, DYNAMO_GRAPH)
    for part in (kind, kind.observed, kind.under(Strategy.PARALLEL).parallel)
]


@pytest.mark.parametrize(
    ("old", "new"), [pair for renamed in RENAMED_PROTOCOL_METHODS.values() for pair in renamed.items()]
)
def test_an_override_under_either_name_serves_both(old, new):
    bases = [type(part) for part in PARTS if hasattr(part, new)]
    assert bases
    for base in bases:
        for name in (old, new):
            custom = type("Custom", (base,), {name: lambda self: "custom"})()
            assert getattr(custom, old)() == getattr(custom, new)() == "custom"


def test_calling_an_old_name_warns():
    with pytest.warns(DeprecationWarning, match="use entry_component"):
        assert MODEL_SERVING.answering(text=ONE_ROLE) == "decode"


def test_overrides_under_both_names_can_call_their_bases():
    class OldMixin:
        def answering(self, text):
            return super().answering(text) + " old"

    @dataclass(frozen=True, slots=True)
    class Old(OldMixin, ModelServingKind):
        pass

    class New(Old):
        def entry_component(self, text):
            return super().entry_component(text) + " new"

    assert New().entry_component(ONE_ROLE) == New().answering(ONE_ROLE) == "decode old new"


def test_a_wrapper_keeps_its_overrides_and_its_delegation():
    class Observer:
        def lacks(self, ask):
            return ask("/health")

    class Wrapper:
        observed = Observer()

        def answering(self, text):
            return "proxy"

        def __getattr__(self, name):
            return getattr(MODEL_SERVING, name)

    (kind,) = ParseOptions({("example.test", "Wrapper"): Wrapper()}).kinds.values()
    assert (kind.entry_component(ONE_ROLE), kind.splits) == ("proxy", True)
    assert kind.observed.why_not_serving(lambda path: "no model", NOTHING_EXPECTED) == "no model"


def test_the_planner_adapts_a_kind_that_was_never_registered():
    class Wrapper:
        def answering(self, text):
            return "proxy"

        def __getattr__(self, name):
            return getattr(MODEL_SERVING, name)

    inputs = replace(idle_workload().plan_input(), kind=Wrapper())
    assert inputs.kind.entry_component(ONE_ROLE) == "proxy"
