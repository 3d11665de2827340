"""The simulated Kthena controller's role-by-role update, and complete rollouts under it."""

from collections.abc import Mapping

import pytest
from hypothesis import assume, given
from hypothesis import strategies as st

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.json_values import Object, mapping
from gitops_rollout.preview.simulate.cluster.manifests import Manifest, ManifestCache
from gitops_rollout.preview.simulate.controllers.kthena_roles import KthenaRoles
from gitops_rollout.preview.simulate.controllers.protocol import DeathCause
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, NotPlayable, SimulatedSource
from tests.drawn import drawn
from tests.preview.simulate.judge.runs import prepare_simulation
from tests.preview.simulate.support.mistake_sweep import finish
from tests.preview.simulate.support.role_runs import PAIR, ROLE_SCENARIOS, run, workload

pytestmark = pytest.mark.slow

LIBRARY = ManifestCache()
FAULTS = {
    "consumers": "lag,skip,reorder,partial,retry-old",
    "services": "crash,two-services,refuse-push,clock-jumps",
    "people": "late-people,orders,scaling",
    "hands": "careless,stale-merges,reverts,edits,force-push",
    "cluster": "pod-deaths,scaling",
}


def manifest(images: dict[str, str], groups: int = 1, **partitions: int) -> Manifest:
    """Build the live object. `decode=3` sets that role's partition."""
    value = mapping(load(workload(PAIR, images, groups), Limits())[0].value)
    for role in roles(value):
        role.update({"partition": partitions[str(role["name"])]} if role["name"] in partitions else {})
    parsed = LIBRARY.read(emit(value).encode())
    assert parsed is not None
    return parsed


def roles(value: Object) -> list[Object]:
    return value["spec"]["template"]["roles"]  # type: ignore[index, call-overload, return-value]


def settled(controller: KthenaRoles, live: Manifest) -> KthenaRoles:
    while controller.tick([live]):
        pass
    return controller


def serving(groups: int = 1) -> KthenaRoles:
    return settled(KthenaRoles(), manifest({}, groups))


def updated_instances(controller: KthenaRoles, live: Manifest, role: str) -> list[tuple[int, int]]:
    """List the (group, ordinal) of a role's instances that run the live template."""
    template = controller.made_from(live.value)[role]
    places = [place for place, instance in controller.instances.items() if instance.made_from == template]
    return sorted((group, ordinal) for group, name, ordinal in places if name == role)


def uids(controller: KthenaRoles, role: str) -> Mapping[tuple[int, int], int]:
    return {place[::2]: instance.uid for place, instance in controller.instances.items() if place[1] == role}


def test_a_role_that_did_not_change_is_left_alone() -> None:
    controller = serving()
    before = uids(controller, "prefill")
    settled(controller, manifest({"decode": "b"}))
    assert uids(controller, "prefill") == before
    assert {death.pod.component for death in controller.deaths} == {"decode"}


def test_the_lowest_ordinals_are_protected_in_each_group() -> None:
    controller, live = serving(groups=2), manifest({"decode": "b"}, 2, decode=3)
    settled(controller, live)
    assert updated_instances(controller, live, "decode") == [(0, 3), (1, 3)]


def test_no_more_are_replaced_at_once_than_the_role_allows() -> None:
    controller, live = serving(), manifest({"prefill": "b", "decode": "b"})
    controller.tick([live])
    gone = [(death.pod.component, death.pod.place) for death in controller.deaths]
    assert gone == [("prefill", 1), ("decode", 3), ("decode", 2)]


def test_a_raised_partition_pulls_nothing_back() -> None:
    controller = settled(serving(), manifest({"decode": "b"}, decode=1))
    raised = manifest({"decode": "b"}, decode=4)
    settled(controller, raised)
    assert updated_instances(controller, raised, "decode") == [(0, 1), (0, 2), (0, 3)]


@pytest.mark.parametrize(("ordinal", "new"), [(0, False), (3, True)])
def test_dead_instance_is_recreated_on_its_side_of_the_partition(ordinal: int, new: bool) -> None:
    live = manifest({"decode": "b"}, decode=2)
    controller = settled(serving(), live)
    controller.die(controller.instances[0, "decode", ordinal].uid)
    settled(controller, live)
    assert ((0, ordinal) in updated_instances(controller, live, "decode")) is new


def test_scale_down_removes_unprotected_instances_first() -> None:
    controller = settled(serving(), manifest({"decode": "b"}, decode=2))
    fewer = mapping(load(workload({"prefill": (2, 1), "decode": (2, 1)}, {}), Limits())[0].value)
    live = LIBRARY.read(emit(fewer).encode())
    assert live is not None
    controller.tick([live])
    gone = [death.pod.place for death in controller.deaths if death.cause is DeathCause.SCALED]
    assert gone == [3, 2]


def test_group_surviving_a_scale_down_keeps_its_high_ordinal() -> None:
    controller = serving(groups=3)
    for ordinal in (0, 1):
        controller.die(controller.instances[ordinal, "decode", 0].uid)
    controller.tick([manifest({}, 3)])
    settled(controller, manifest({}))
    assert {place[0] for place in controller.instances} == {2}


def test_removed_roles_and_groups_are_deleted_at_once() -> None:
    controller = serving(groups=2)
    alone = LIBRARY.read(workload({"decode": (4, 1)}, {}))
    assert alone is not None
    controller.tick([alone])
    assert sorted(controller.instances) == [(0, "decode", ordinal) for ordinal in range(4)]
    controller.tick([])
    assert controller.instances == {}


@pytest.mark.parametrize("name", ROLE_SCENARIOS)
def test_a_rollout_by_role_ends_and_breaks_nothing(name: str) -> None:
    simulation = run(name)
    assert simulation.world.monitor.violations == []
    assert len(simulation.world.snapshot.counts) == 1


def test_rollout_restarts_no_pod_of_an_unchanged_role() -> None:
    world = run("decode").world
    assert {death.pod.component for death in world.controller.deaths} == {"decode"}


def test_partition_left_by_a_third_revision_ends_with_the_rollout() -> None:
    assert run("decode", "some", 4).world.monitor.violations == []


@pytest.mark.xfail(
    strict=True, reason="role by role, a commit with fewer groups does not wait for stable's drain"
)
def test_groups_are_not_removed_while_their_requests_drain():
    simulation = prepare_simulation(ROLE_SCENARIOS["routed in two groups"], Faults())
    world = simulation.world
    next(each for each in simulation.snapshots() if each.state and each.state.published.weight == 100)
    world.source_state = world.source.state(AFTER, 1)
    assert finish(world).monitor.violations == []


UNDONE_SCALE_DOWN = ("routed in two groups", FAULTS["cluster"], 43931)


@pytest.mark.xfail(strict=True, reason="a drain runs to its deadline, even if the scale-down is taken back")
def test_candidate_serves_again_at_once_if_a_scale_down_is_taken_back():
    assert run(*UNDONE_SCALE_DOWN).world.monitor.violations == []


@pytest.mark.parametrize("group", FAULTS)
@given(name=st.sampled_from([*ROLE_SCENARIOS]), seed=st.integers(0, 2**32))
@drawn(3)
def test_no_fault_of_one_group_breaks_an_invariant_by_role(group: str, name: str, seed: int) -> None:
    assume((name, FAULTS[group], seed) != UNDONE_SCALE_DOWN)
    assert run(name, FAULTS[group], seed).world.monitor.violations == []


def test_change_of_rollout_strategy_cannot_be_simulated() -> None:
    manifests = {BEFORE: workload(PAIR, {}), AFTER: workload(PAIR, {}, by_role=False)}
    source = SimulatedSource(manifests, {BEFORE: "before.yaml", AFTER: "after.yaml"}, kthena=Kthena.V1_1)
    with pytest.raises(NotPlayable, match=r"a change of rolloutStrategy\.type cannot be simulated yet"):
        prepare_simulation(source, Faults())
