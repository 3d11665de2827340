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
RELEASED = pytest.mark.parametrize("version", [Kthena.V0_4, Kthena.V1_0])
REHASHED_ON_UPGRADE = pytest.mark.parametrize("version", [Kthena.V0_4, Kthena.V1_0, Kthena.MAIN])


def single_role(image: str, partition: int = 0, replicas: int = 4, each: int = 1, team: str = "") -> Manifest:
    """Build a ModelServing with a single role."""
    return serving(role("decode", image, replicas=each), replicas=replicas, partition=partition, team=team)


def router_and_decode(
    image: str, partition: int | None = None, groups: int = 2, turned: bool = False
) -> Manifest:
    """Build groups of one router and four decoders. Only the decoders change; `turned` reverses the roles."""
    held: dict[str, Json] = {} if partition is None else {"partition": partition}
    listed: list[Role] = [role("router", OLD, replicas=1), role("decode", image, replicas=4, **held)]
    return serving(*(listed[::-1] if turned else listed), replicas=groups)


def rolled_once(version: Kthena) -> KthenaLab:
    """Return a lab after a complete three-step rollout."""
    lab = group_update_lab(version, single_role(OLD))
    for partition in (3, 2, 0):
        lab.apply(single_role(NEW, partition))
    return lab


@RELEASED
def test_releases_recreate_a_group_after_the_last_ordinal(version: Kthena) -> None:
    lab = group_update_lab(version, single_role(OLD)).apply(single_role(NEW, 3))
    assert (lab.gone, lab.born) == ([3], {3: NEW})
    lab.apply(single_role(NEW, 2))
    assert (lab.gone, lab.born) == ([2], {4: NEW})
    assert list(lab.apply(single_role(NEW)).runs) == [3, 4, 5, 6]


@RELEASED
def test_releases_restart_all_groups_at_the_first_step_of_a_second_rollout(version: Kthena) -> None:
    lab = rolled_once(version).apply(single_role(NEXT, 3))
    assert lab.gone == [3, 4, 5, 6]
    assert lab.born == {0: NEW, 1: NEW, 2: NEW, 3: NEXT}
    assert lab.least == 0


@RELEASED
def test_abort_on_releases_leaves_ordinal_gaps_that_the_next_step_fills(version: Kthena) -> None:
    lab = (
        group_update_lab(version, single_role(OLD))
        .apply(single_role(NEW, 3))
        .apply(single_role(NEW, 2))
        .apply(single_role(OLD, 2))
    )
    assert list(lab.apply(single_role(OLD)).runs) == [0, 1, 4, 5]
    lab.apply(single_role(NEXT, 3))
    assert (lab.gone, lab.born) == ([4, 5], {2: OLD, 3: NEXT})


def test_main_recreates_a_group_at_its_ordinal() -> None:
    lab = rolled_once(Kthena.MAIN).apply(single_role(NEXT, 3))
    assert (lab.gone, lab.born) == ([3], {3: NEXT})


def half_by_role(version: Kthena) -> KthenaLab:
    """Return a lab with two groups in which half of the decoders are updated."""
    return (
        role_update_lab(version, router_and_decode(OLD))
        .apply(router_and_decode(NEW, 3))
        .apply(router_and_decode(NEW, 2))
    )


def test_main_reports_a_role_rollback_as_done_without_reverting_pods() -> None:
    lab = half_by_role(Kthena.MAIN).apply(router_and_decode(OLD, 2))
    assert (lab.gone, lab.born) == ([], {})
    lab.apply(router_and_decode(OLD))
    assert lab.counted("decode") == {OLD: 4, NEW: 4}
    assert lab.controller.status[0] == lab.controller.status[1]


def test_reordering_roles_makes_main_revert_only_the_candidate_pods() -> None:
    lab = half_by_role(Kthena.MAIN).apply(router_and_decode(OLD, 2, turned=True))
    assert (lab.gone, lab.counted("decode")) == ([2, 2, 3, 3], {OLD: 8})
    assert lab.apply(router_and_decode(OLD, turned=True)).gone == []


def test_proposal_version_rolls_back_by_role() -> None:
    assert half_by_role(Kthena.PROPOSAL).apply(router_and_decode(OLD, 2)).counted("decode") == {OLD: 8}


def group_lost_during_rollback(version: Kthena) -> KthenaLab:
    """Return a lab in which a group that never left stable died during a rollback."""
    lab = group_update_lab(version, single_role(OLD)).apply(single_role(NEW, 3)).apply(single_role(NEW, 2))
    return lab.apply(single_role(OLD, 2), ticks=2).kill(OLD, 0).rest()


def test_main_recreates_a_protected_group_as_candidate_during_rollback() -> None:
    lab = group_lost_during_rollback(Kthena.MAIN)
    assert lab.runs == {0: NEW, 1: OLD, 2: OLD, 3: OLD}
    assert f"engine:{NEW}" in lab.controller.status[0]
    assert lab.apply(single_role(OLD)).born == {0: OLD}


def test_rollback_without_a_partition_recreates_a_lost_group_as_stable() -> None:
    lab = (
        group_update_lab(Kthena.MAIN, single_role(OLD)).apply(single_role(NEW, 3)).apply(single_role(NEW, 2))
    )
    lab.apply(single_role(OLD), ticks=2).kill(OLD, 0).rest()
    assert lab.runs == dict.fromkeys(range(4), OLD)


def test_proposal_version_recreates_a_lost_group_as_stable() -> None:
    assert group_lost_during_rollback(Kthena.PROPOSAL).runs == dict.fromkeys(range(4), OLD)


def test_main_creates_a_group_added_mid_rollout_entirely_as_candidate() -> None:
    lab = half_by_role(Kthena.MAIN).apply(router_and_decode(NEW, 2, groups=3))
    assert lab.counted("decode") == {OLD: 4, NEW: 8}
    assert half_by_role(Kthena.PROPOSAL).apply(router_and_decode(NEW, 2, groups=3)).counted("decode") == {
        OLD: 6,
        NEW: 6,
    }


def wedged(lab: KthenaLab) -> bool:
    return lab.controller.wedged


def test_main_stops_creating_groups_after_role_replicas_change() -> None:
    lab = group_update_lab(Kthena.MAIN, single_role(OLD, replicas=2)).apply(
        single_role(OLD, replicas=2, each=2)
    )
    lab.apply(single_role(OLD, replicas=3, each=2))
    assert (lab.born, wedged(lab)) == ({}, True)


def test_role_scaling_on_main_blocks_both_rollout_and_abort() -> None:
    lab = (
        group_update_lab(Kthena.MAIN, single_role(OLD))
        .apply(single_role(NEW, 3))
        .apply(single_role(NEW, 3, each=2))
    )
    lab.apply(single_role(NEW, 2, each=2))
    assert (lab.gone, lab.born, wedged(lab)) == ([2], {}, True)
    lab.apply(single_role(OLD, 2, each=2))
    assert (lab.gone, lab.runs) == ([], {0: OLD, 1: OLD, 3: NEW})


def test_adding_and_removing_a_role_partition_wedges_main() -> None:
    lab = (
        half_by_role(Kthena.MAIN)
        .apply(router_and_decode(NEW, 2, groups=3))
        .apply(router_and_decode(NEW, groups=3))
    )
    assert not wedged(lab)
    lab.apply(router_and_decode(NEW, groups=4))
    assert (lab.born, wedged(lab)) == ({}, True)


def test_proposal_version_creates_groups_after_role_replicas_change() -> None:
    lab = group_update_lab(Kthena.PROPOSAL, single_role(OLD, replicas=2)).apply(
        single_role(OLD, replicas=2, each=2)
    )
    assert lab.apply(single_role(OLD, replicas=3, each=2)).born == {2: OLD}


def upgraded(lab: KthenaLab, live: Manifest) -> KthenaLab:
    assert lab.controller.upgrade()
    return lab.apply(live)


@REHASHED_ON_UPGRADE
def test_controller_upgrade_restarts_every_group(version: Kthena) -> None:
    lab = upgraded(group_update_lab(version, single_role(OLD)), single_role(OLD))
    assert lab.gone == [0, 1, 2, 3]
    assert set(lab.runs.values()) == {OLD}


@REHASHED_ON_UPGRADE
def test_full_partition_shields_never_updated_groups_from_an_upgrade(version: Kthena) -> None:
    lab = group_update_lab(version, single_role(OLD)).apply(single_role(OLD, 4))
    assert upgraded(lab, single_role(OLD, 4)).gone == []


@RELEASED
def test_parking_on_releases_restarts_renumbered_groups_once_a_group_is_lost(version: Kthena) -> None:
    lab = rolled_once(version).apply(single_role(NEW, 4))
    assert lab.gone == []
    lab.kill(NEW, 3).rest()
    assert (lab.gone, list(lab.runs), lab.least) == ([3, 4, 5, 6], [0, 1, 2, 3], 0)


@pytest.mark.parametrize(("partition", "recorded"), [(3, 1), (4, 0)])
def test_main_records_a_revision_only_for_a_group_outside_the_partition(
    partition: int, recorded: int
) -> None:
    lab = group_update_lab(Kthena.MAIN, single_role(OLD, partition))
    assert len(lab.controller.controller_revisions({})) == recorded


def test_upgrade_restarts_unprotected_groups_now_and_the_rest_after_rollback() -> None:
    half = (
        group_update_lab(Kthena.MAIN, single_role(OLD)).apply(single_role(NEW, 3)).apply(single_role(NEW, 2))
    )
    assert upgraded(half, single_role(NEW, 2)).gone == [2, 3]
    back = (
        group_update_lab(Kthena.MAIN, single_role(OLD)).apply(single_role(NEW, 2)).apply(single_role(OLD, 2))
    )
    assert upgraded(back, single_role(OLD, 2)).gone == [2, 3]
    assert back.apply(single_role(OLD)).gone == [0, 1]


def test_proposal_version_keeps_revision_hashes_on_upgrade() -> None:
    assert not group_update_lab(Kthena.PROPOSAL, single_role(OLD)).controller.upgrade()


def test_protected_group_is_recreated_with_the_current_plugins() -> None:
    lab = group_update_lab(Kthena.MAIN, single_role(OLD, team="one")).apply(single_role(NEW, 3, team="two"))
    lab.kill(OLD, 0).rest()
    templates = {pod.place: pod.made_from for pod in lab.controller.pods}
    assert (lab.runs[0], '"two"' in templates[0], '"one"' in templates[1]) == (OLD, True, True)


def test_releases_refuse_role_partitions_or_prune_them_and_update_all() -> None:
    lab = role_update_lab(Kthena.V1_0, router_and_decode(OLD))
    assert "roles[1].partition" in lab.controller.refusal(lab.live, router_and_decode(NEW, 3))
    pruning = role_update_lab(Kthena.V1_0, router_and_decode(OLD), prunes=True)
    assert pruning.controller.refusal(pruning.live, router_and_decode(NEW, 3)) == ""
    assert pruning.apply(router_and_decode(NEW, 3)).counted("decode") == {NEW: 8}


def test_role_update_takes_down_every_groups_only_decoder_at_once() -> None:
    manifests = [serving(role("decode", image, replicas=1)) for image in (OLD, NEW)]
    lab = role_update_lab(Kthena.MAIN, manifests[0]).apply(manifests[1])
    assert (lab.gone, lab.least) == ([0, 0, 0, 0], 0)
