"""Output of an earlier release, continued under `kthena: v1.1`."""

import pytest

from tests import gitrepo
from tests.upgrade.recordings import published_specs, restore
from tests.upgrade.snapshots import BY_NAME


@pytest.mark.parametrize(
    "name",
    [
        "groups-update-gate-50pct",
        "groups-default-update-rest",
        "coordinated-update-rest",
        "coordinated-update-gate-100pct",
        "coordinated-parallel-update-gate-1",
    ],
)
def test_naming_the_version_moves_no_branch(name, tmp_path):
    snapshot = BY_NAME[f"f067b3e-{name}"]
    stage = restore(snapshot, tmp_path, kthena="v1.1")
    assert not stage.once().refused
    assert gitrepo.branches(stage.team.output) == snapshot.output


@pytest.mark.slow
@pytest.mark.parametrize("wanted", [{"maxSkew": "100%"}, None])
def test_stable_keeps_an_unrecorded_coordination_while_parallel_replaces_it(wanted, tmp_path):
    stage = restore(BY_NAME["f067b3e-coordinated-parallel-update-rest"], tmp_path, kthena="v1.1")
    stage.pace = 3600

    def coordinations():
        specs = published_specs(stage).items()
        return {path: spec["rolloutStrategy"].get("roleCoordination") for path, spec in specs}

    ((stable, before),) = coordinations().items()
    stage.change(
        "roleCoordination: {maxSkew: 50%}", f"roleCoordination: {wanted}" if wanted else "", "search.yaml"
    )
    stage.until("WaitingForGate", merges=1)
    during = coordinations()
    assert (during.pop(stable), *during.values()) == (before, wanted)
    stage.until("Stable")
    assert list(coordinations().values()) == [wanted]
