"""Traffic in an InPlace rollout: pods first, then the router binding and its acknowledgement, then
traffic.
"""

from collections.abc import Mapping
from copy import replace
from itertools import groupby, pairwise

import pytest

from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.json_values import Object, at, mapping
from gitops_rollout.api.policy.strategy import Contract
from gitops_rollout.planner.state.facts import FactType
from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.workloads.revisions.history import ROLE_LABEL
from tests.planner.support.graphs import GATEWAY, SIZES, graph
from tests.planner.support.in_place import NEXT, all_pods_on, components, graph_changing
from tests.planner.support.in_place_routers import (
    MANAGED_POLICY,
    InPlaceManaged,
    attached,
    mid_rollout,
    unlabelled,
)
from tests.planner.support.managed_routers import POLICY_FILE
from tests.planner.support.observed import NEW, OLD
from tests.planner.support.router_invariants import assert_router_invariants, state_of
from tests.planner.support.stage import HOME

pytestmark = pytest.mark.slow

HALF = {"Frontend": 1, "Decode": 2, "Prefill": 2}


def services(stage: InPlaceManaged) -> dict[str, Object]:
    """Return the selector of each published Service, keyed by the image of its revision."""
    images = {pool.name: stage.image_of(pool.revision) for pool in stage.pools()}
    paths = [path for path in stage.line.files if path.startswith(f"{HOME}/traffic/service-")]
    values = [mapping(load(stage.line.files[path], Limits())[0].value) for path in paths]
    return {
        images[str(at(service, "metadata", "name"))]: mapping(at(service, "spec", "selector"))
        for service in values
    }


def change_kinds(stage: InPlaceManaged) -> list[str]:
    """Return the kind of change that each commit made, in order."""
    kinds = []
    for before, after in pairwise(stage.line.versions):
        old, new = (at(state_of(files), "published") for files in (before, after))
        rows = (
            ("binding", before.get(POLICY_FILE) != after.get(POLICY_FILE)),
            ("partition", at(old, "partition") != at(new, "partition")),
            (
                "requests",
                [at(old, key) for key in ("header", "weight")] != [at(new, "header"), at(new, "weight")],
            ),
        )
        kinds += ["+".join(name for name, differs in rows if differs)]
    return [kind for kind in kinds if kind]


def test_full_rollout_never_routes_to_missing_pods() -> None:
    stage = mid_rollout("canary", "half", "all")
    assert (stage.pods, stage.bound) == (all_pods_on(NEW), (NEW, []))
    assert (stage.traffic, stage.partitions) == (([], [(NEW, 100)]), {})
    assert_router_invariants(stage)
    assert stage.gaps == []


def test_weight_is_not_lowered_while_all_candidate_pods_serve() -> None:
    stage = mid_rollout("canary", "half", "all")
    weights = [at(state_of(files), "published", "weight") for files in stage.line.versions]
    assert [weight for weight, _ in groupby(weights)] == [None, 50, 100, None]
    assert "SHARE_LOWERED" not in stage.all_codes


def test_weight_is_lowered_when_a_candidate_pod_stops_serving() -> None:
    stage = mid_rollout("canary", "half")
    stage.operator.silent["Decode", NEW] = 1
    # Two stable workers and one candidate worker are left, so each gets a third.
    assert stage.pods["Decode"] == {OLD: 2, NEW: 2}
    assert stage.run(times=1).traffic == ([], [(OLD, 67), (NEW, 33)])


def test_capacity_comes_before_the_binding_and_the_binding_before_requests() -> None:
    stage = attached()
    began = len(change_kinds(stage))
    stage.source(graph(NEW)).settle()
    for name in ("canary", "half", "all"):
        stage.run(times=3).through(name).run()
    assert change_kinds(stage)[began:] == [
        *("partition", "binding", "requests"),
        *("partition", "requests"),
        *("partition", "requests", "binding", "partition"),
        "partition+requests",  # completion: the candidate becomes stable
    ]


def test_services_select_a_revision_by_its_component_label() -> None:
    stage = mid_rollout("canary")
    selectors = services(stage)
    written = at(components(stage.published)["Frontend"], "podTemplate", "metadata", "labels", ROLE_LABEL)
    assert written is not None
    assert at(selectors[NEW], ROLE_LABEL) == written
    assert at(selectors[OLD], ROLE_LABEL) not in (None, written)
    for selector in selectors.values():
        assert at(selector, "nvidia.com/dynamo-graph-deployment-name") == "chat"
        assert at(selector, "nvidia.com/dynamo-component") == "Frontend"


def test_a_binding_waits_for_workers_that_are_registered() -> None:
    stage = attached().source(graph(NEW)).settle()
    stage.unknown = frozenset({FactType.REGISTERED})
    stage.through("canary").run(times=3)
    assert (stage.bound, stage.traffic) == ((OLD, []), ([], [(OLD, 100)]))
    assert stage.pods["Frontend"] == {OLD: 1, NEW: 1}


def test_traffic_waits_for_every_selected_router() -> None:
    stage = attached().source(graph(NEW)).settle()
    stage.through("canary").run(times=1)
    stage.deaf = {stage.revision_of(NEW)}
    stage.run(times=4)
    assert stage.traffic == ([], [(OLD, 100)])


def test_stable_keeps_one_pod_per_component_until_drained() -> None:
    stage = mid_rollout("canary", "half").through("all")
    stage.unknown = frozenset({FactType.DRAINED})
    stage.run()
    assert (stage.partitions, stage.traffic) == (dict.fromkeys(SIZES, 1), ([], [(NEW, 100)]))
    assert stage.bound == (NEW, [])


@pytest.mark.parametrize("gates", [(), ("canary",), ("canary", "half"), ("canary", "half", "all")])
def test_rollback_removes_traffic_then_the_binding_then_pods(gates: tuple[str, ...]) -> None:
    stage = mid_rollout(*gates[:-1])
    stage.unknown = frozenset({FactType.DRAINED, FactType.UPDATED})
    for name in gates[-1:]:
        stage.run(times=3).through(name).run(times=5)
    began = len(change_kinds(stage))
    stage.source(graph(OLD)).run_pass()
    stage.unknown = frozenset()
    stage.run(times=20)
    assert (stage.pods, stage.bound, stage.traffic) == (all_pods_on(OLD), (OLD, []), ([], [(OLD, 100)]))
    moved = [kind for kind in change_kinds(stage)[began:] if kind not in ("partition", "partition+requests")]
    assert moved in ([], ["requests", "binding"], ["binding", "requests", "binding"])
    assert_router_invariants(stage)
    assert stage.gaps == []


def test_shrunken_stable_gets_half_of_the_pods_before_its_traffic() -> None:
    stage = mid_rollout("canary", "half").through("all")
    stage.unknown = frozenset({FactType.DRAINED})
    stage.run(times=5).source(graph(OLD)).run_pass()
    assert stage.pods == {name: {OLD: count, NEW: count} for name, count in HALF.items()}
    assert (stage.traffic, stage.bound) == (([], [(NEW, 100)]), (NEW, []))


def test_an_abort_goes_back_and_offers_it_no_more() -> None:
    stage = mid_rollout("canary", "half").run_command(Command.ABORT)
    stage.run(times=20)
    assert (stage.pods, stage.bound, stage.gate) == (all_pods_on(OLD), (OLD, []), None)


def test_a_third_revision_takes_over_when_the_second_is_unbound() -> None:
    stage = mid_rollout("canary").source(graph(NEXT)).run(times=8)
    assert (stage.bound, stage.traffic) == ((OLD, []), ([], [(OLD, 100)]))
    stage.through("canary").run()
    assert stage.bound == (OLD, [NEXT])
    assert_router_invariants(stage)


BIGGER = {name: 2 * count for name, count in SIZES.items()}


def test_scaling_up_keeps_the_step_and_its_share() -> None:
    stage = mid_rollout("canary", "half")
    stage.source(graph(NEW, BIGGER)).run(times=6)
    assert stage.partitions == {name: count // 2 for name, count in BIGGER.items()}
    assert (stage.traffic, stage.bound) == (([], [(OLD, 50), (NEW, 50)]), (OLD, [NEW]))
    stage.through("all").run()
    assert stage.pods == all_pods_on(NEW, BIGGER)
    assert_router_invariants(stage)


def test_scaling_adds_no_stable_pods_once_stable_is_drained() -> None:
    stage = mid_rollout("canary", "half").through("all")
    stage.unknown = frozenset({FactType.UPDATED})
    stage.run().source(graph(NEW, BIGGER)).run(times=4)
    assert stage.pods == all_pods_on(NEW, BIGGER)


def test_scaling_keeps_one_stable_pod_while_stable_drains() -> None:
    stage = mid_rollout("canary", "half").through("all")
    stage.unknown = frozenset({FactType.DRAINED})
    stage.run().source(graph(NEW, BIGGER)).run(times=4)
    assert (stage.partitions, stage.traffic) == (dict.fromkeys(SIZES, 1), ([], [(NEW, 100)]))


def test_proportional_scale_down_keeps_the_weight() -> None:
    stage = mid_rollout("canary", "half", sizes=BIGGER)
    stage.source(graph(NEW)).run(times=6)
    assert (stage.partitions, stage.traffic) == (HALF, ([], [(OLD, 50), (NEW, 50)]))


def traffic_refusal(stage: InPlaceManaged) -> str:
    """Return the reason why traffic cannot be split, and assert that no gate is open."""
    assert stage.last is not None
    assert stage.gate is None
    return next(note.message for note in stage.last.plan.notes if note.code == "TRAFFIC_REFUSED")


def test_route_is_refused_for_adopted_pods_without_a_label() -> None:
    assert "name one under adopt.revisionLabel, or do one rollout without route" in traffic_refusal(
        unlabelled()
    )


def labelled(image: str, release: str) -> Object:
    pod: Object = {
        "metadata": {"labels": {"example.com/release": release}},
        "spec": {"containers": [{"name": "main", "image": image}]},
    }
    return graph(image, changed={"Frontend": {"podTemplate": pod}})


def test_adopted_pods_are_selected_by_the_configured_label() -> None:
    terms = replace(MANAGED_POLICY, gateway=replace(GATEWAY, adopt=("example.com/release", "one")))
    stage = unlabelled(terms, labelled(OLD, "one")).run(times=3).through("attach").run(times=2)
    stage.source(labelled(NEW, "two")).settle()
    stage.through("canary").run()
    assert at(services(stage)[OLD], "example.com/release") == "one"
    assert stage.bound == (OLD, [NEW])


def test_adoption_label_shared_with_the_candidate_is_refused() -> None:
    terms = replace(MANAGED_POLICY, gateway=replace(GATEWAY, adopt=("example.com/release", "one")))
    stage = unlabelled(terms, labelled(OLD, "one")).run(times=3).through("attach").run(times=2)
    assert "carry the same labels" in traffic_refusal(stage.source(labelled(NEW, "one")).run(times=2))


@pytest.mark.parametrize("name", SIZES)
def test_traffic_is_refused_if_a_component_has_one_replica(name: str) -> None:
    sizes: Mapping[str, int] = {**SIZES, name: 1}
    stage = attached(sizes=sizes).source(graph(NEW, sizes)).run(times=2)
    assert f"one replica of {name}" in traffic_refusal(stage)


CONTRACTS = (Contract.between("router", "worker", "api/1"), Contract.between("prefill", "decode", "nixl/1"))


def test_traffic_is_refused_if_the_frontend_is_unchanged() -> None:
    stage = (
        attached(replace(MANAGED_POLICY, contracts=CONTRACTS))
        .source(graph_changing(NEW, "Decode"))
        .run(times=2)
    )
    assert "Frontend is the same in both revisions" in traffic_refusal(stage)


def test_contract_lets_new_routers_use_the_stable_workers() -> None:
    stage = (
        attached(replace(MANAGED_POLICY, contracts=CONTRACTS))
        .source(graph_changing(NEW, "Frontend"))
        .settle()
    )
    stage.through("canary").run()
    assert stage.pods == {**all_pods_on(OLD), "Frontend": {OLD: 1, NEW: 1}}
    assert stage.traffic == ([(NEW, 1)], [(OLD, 100)])
