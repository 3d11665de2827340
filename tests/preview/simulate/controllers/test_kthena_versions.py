"""The simulated Kthena versions reproduce the behaviour of the real controllers.

Each test applies manifests that were applied to a real controller, and expects the pod changes seen there.
"""

import pytest

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.json_values import Json
from gitops_rollout.preview.simulate.cluster.manifests import Manifest
from tests.preview.simulate.support.kthena_lab import (
    KthenaLab,
    Role,
    group_update_lab,
    role,
    role_update_lab,
    serving,
)

OLD, NEW, NEXT = "a", "b", "c"
BEFORE_V1_1 = pytest.mark.parametrize("version", [Kthena.V0_4, Kthena.V1_0])


def single_role(image: str, partition: int = 0, replicas: int = 4, each: int = 1, team: str = "") -> Manifest:
    """Build a ModelServing with a single role."""
    return serving(role("decode", image, replicas=each), replicas=replicas, partition=partition, team=team)


def router_and_decode(image: str, partition: int | None = None, groups: int = 2) -> Manifest:
    """Build groups of one router and four decoders. Only the decoders change."""
    held: dict[str, Json] = {} if partition is None else {"partition": partition}
    listed: list[Role] = [role("router", OLD, replicas=1), role("decode", image, replicas=4, **held)]
    return serving(*listed, replicas=groups)


def rolled_once(version: Kthena) -> KthenaLab:
    """Return a lab after a complete three-step rollout."""
    lab = group_update_lab(version, single_role(OLD))
    for partition in (3, 2, 0):
        lab.apply(single_role(NEW, partition))
    return lab


@BEFORE_V1_1
def test_old_releases_recreate_a_group_after_the_last_ordinal(version: Kthena) -> None:
    lab = group_update_lab(version, single_role(OLD)).apply(single_role(NEW, 3))
    assert (lab.gone, lab.born) == ([3], {3: NEW})
    lab.apply(single_role(NEW, 2))
    assert (lab.gone, lab.born) == ([2], {4: NEW})
    assert list(lab.apply(single_role(NEW)).runs) == [3, 4, 5, 6]


@BEFORE_V1_1
def test_old_releases_restart_all_groups_at_the_first_step_of_a_second_rollout(version: Kthena) -> None:
    lab = rolled_once(version).apply(single_role(NEXT, 3))
    assert lab.gone == [3, 4, 5, 6]
    assert lab.born == {0: NEW, 1: NEW, 2: NEW, 3: NEXT}
    assert lab.least == 0


@BEFORE_V1_1
def test_abort_on_old_releases_leaves_ordinal_gaps_that_the_next_step_fills(version: Kthena) -> None:
    lab = (
        group_update_lab(version, single_role(OLD))
        .apply(single_role(NEW, 3))
        .apply(single_role(NEW, 2))
        .apply(single_role(OLD, 2))
    )
    assert list(lab.apply(single_role(OLD)).runs) == [0, 1, 4, 5]
    lab.apply(single_role(NEXT, 3))
    assert (lab.gone, lab.born) == ([4, 5], {2: OLD, 3: NEXT})


def test_v1_1_recreates_a_group_at_its_ordinal() -> None:
    lab = rolled_once(Kthena.V1_1).apply(single_role(NEXT, 3))
    assert (lab.gone, lab.born) == ([3], {3: NEXT})


def half_by_role(version: Kthena) -> KthenaLab:
    """Return a lab with two groups in which half of the decoders are updated."""
    return (
        role_update_lab(version, router_and_decode(OLD))
        .apply(router_and_decode(NEW, 3))
        .apply(router_and_decode(NEW, 2))
    )


def test_v1_1_rolls_back_by_role() -> None:
    assert half_by_role(Kthena.V1_1).apply(router_and_decode(OLD, 2)).counted("decode") == {OLD: 8}


def group_lost_during_rollback(version: Kthena) -> KthenaLab:
    """Return a lab in which a group that never left stable died during a rollback."""
    lab = group_update_lab(version, single_role(OLD)).apply(single_role(NEW, 3)).apply(single_role(NEW, 2))
    return lab.apply(single_role(OLD, 2), ticks=2).kill(OLD, 0).rest()


def test_rollback_without_a_partition_recreates_a_lost_group_as_stable() -> None:
    lab = (
        group_update_lab(Kthena.V1_1, single_role(OLD)).apply(single_role(NEW, 3)).apply(single_role(NEW, 2))
    )
    lab.apply(single_role(OLD), ticks=2).kill(OLD, 0).rest()
    assert lab.runs == dict.fromkeys(range(4), OLD)


def test_v1_1_recreates_a_lost_group_as_stable() -> None:
    assert group_lost_during_rollback(Kthena.V1_1).runs == dict.fromkeys(range(4), OLD)


def test_v1_1_creates_a_group_added_mid_rollout_entirely_as_candidate() -> None:
    lab = half_by_role(Kthena.V1_1).apply(router_and_decode(NEW, 2, groups=3))
    assert lab.counted("decode") == {OLD: 4, NEW: 8}


def test_v1_1_creates_groups_after_role_replicas_change() -> None:
    lab = group_update_lab(Kthena.V1_1, single_role(OLD, replicas=2)).apply(
        single_role(OLD, replicas=2, each=2)
    )
    assert lab.apply(single_role(OLD, replicas=3, each=2)).born == {2: OLD}


def upgraded(lab: KthenaLab, live: Manifest) -> KthenaLab:
    assert lab.controller.upgrade()
    return lab.apply(live)


@BEFORE_V1_1
def test_controller_upgrade_restarts_every_group(version: Kthena) -> None:
    lab = upgraded(group_update_lab(version, single_role(OLD)), single_role(OLD))
    assert lab.gone == [0, 1, 2, 3]
    assert set(lab.runs.values()) == {OLD}


@BEFORE_V1_1
def test_full_partition_shields_never_updated_groups_from_an_upgrade(version: Kthena) -> None:
    lab = group_update_lab(version, single_role(OLD)).apply(single_role(OLD, 4))
    assert upgraded(lab, single_role(OLD, 4)).gone == []


@BEFORE_V1_1
def test_parking_on_old_releases_restarts_renumbered_groups_once_a_group_is_lost(version: Kthena) -> None:
    lab = rolled_once(version).apply(single_role(NEW, 4))
    assert lab.gone == []
    lab.kill(NEW, 3).rest()
    assert (lab.gone, list(lab.runs), lab.least) == ([3, 4, 5, 6], [0, 1, 2, 3], 0)


@pytest.mark.parametrize(("partition", "recorded"), [(3, 1), (4, 0)])
def test_v1_0_records_a_revision_only_for_a_group_outside_the_partition(
    partition: int, recorded: int
) -> None:
    lab = group_update_lab(Kthena.V1_0, single_role(OLD, partition))
    assert len(lab.controller.controller_revisions({})) == recorded


def test_v1_1_keeps_revision_hashes_on_upgrade() -> None:
    assert not group_update_lab(Kthena.V1_1, single_role(OLD)).controller.upgrade()


def test_protected_group_is_recreated_with_the_current_plugins() -> None:
    lab = group_update_lab(Kthena.V1_0, single_role(OLD, team="one")).apply(single_role(NEW, 3, team="two"))
    lab.kill(OLD, 0).rest()
    templates = {pod.place: pod.made_from for pod in lab.controller.pods}
    assert (lab.runs[0], '"two"' in templates[0], '"one"' in templates[1]) == (OLD, True, True)


def test_old_releases_refuse_role_partitions_or_prune_them_and_update_all() -> None:
    lab = role_update_lab(Kthena.V1_0, router_and_decode(OLD))
    assert "roles[1].partition" in lab.controller.refusal(lab.live, router_and_decode(NEW, 3))
    pruning = role_update_lab(Kthena.V1_0, router_and_decode(OLD), prunes=True)
    assert pruning.controller.refusal(pruning.live, router_and_decode(NEW, 3)) == ""
    assert pruning.apply(router_and_decode(NEW, 3)).counted("decode") == {NEW: 8}


def test_role_update_takes_down_every_groups_only_decoder_at_once() -> None:
    manifests = [serving(role("decode", image, replicas=1)) for image in (OLD, NEW)]
    lab = role_update_lab(Kthena.V1_1, manifests[0]).apply(manifests[1])
    assert (lab.gone, lab.least) == ([0, 0, 0, 0], 0)
