"""No sync object is left waiting for a retired owner, and `give-back` lets it wait again."""

import pytest
import yaml

from gitops_rollout.cluster.sync_tools.giving_back import is_up_to_date, list_parent_errors
from gitops_rollout.cluster.sync_tools.hand_over import Survey
from gitops_rollout.cluster.sync_tools.owners import OldOwner, OwnerState
from gitops_rollout.cluster.sync_tools.syncers import SyncTools
from gitops_rollout.output.object_names import name_of
from gitops_rollout.setup.doctor.sync_checks import check_rolling_syncs
from gitops_rollout.setup.synced.dependants import remove_reference
from gitops_rollout.source.passthrough.reference_index import key_of
from gitops_rollout.source.passthrough.sync_review import SyncHold
from gitops_rollout.source.retired_owners import SKIP_RECONCILE
from gitops_rollout.source.survey.builds import Builder
from tests.setup.retirement.repository import PIPELINE, Repository, applying, argo, flux, make

pytestmark = pytest.mark.slow
OWNER = flux("chat", "specs")


@pytest.mark.parametrize(("status", "holds"), [({}, ["Kustomization/root:wait"]), ({"history": [{}]}, [])])
def test_a_parent_that_waits_holds_the_retirement_before_flux_2_7(tmp_path, status, holds):
    repository = Repository(tmp_path)
    repository.write({"cluster/chat.yaml": OWNER})
    root = applying(flux("root", "cluster", wait=True), OWNER)
    root["status"] |= status
    plan = repository.retire(OWNER, root)
    assert ([hold.id for hold in plan.holds.values()], bool(plan.files)) == (holds, not holds)


def make_set(strategy, skipped=()):
    names = ("first", "last", "in-no-step")
    steps = [
        {"matchExpressions": [{"key": "step", "operator": "In", "values": [name]}]} for name in names[:2]
    ]
    parent = make(
        "ApplicationSet",
        "all",
        goTemplate=True,
        generators=[{"list": {"elements": [{"name": name} for name in names]}}],
        template={"metadata": {"name": "{{.name}}"}, "spec": argo("", "specs")["spec"]},
        strategy={"type": strategy, "rollingSync": {"steps": steps}},
    )
    members = {name: argo(name, "specs") for name in names}
    for name, member in members.items():
        member["metadata"] |= {
            "labels": {"step": name},
            "ownerReferences": [{"kind": "ApplicationSet", "name": "all"}],
            "annotations": {SKIP_RECONCILE: "true"} if name in skipped else {},
        }
    return parent, members


HELD = ["ApplicationSet/all:strategy"]


@pytest.mark.parametrize(
    ("strategy", "retired", "skipped", "holds"),
    [
        *(("RollingSync", name, (), HELD) for name in ("first", "last", "in-no-step")),
        ("RollingSync", "first", ("last", "in-no-step"), []),
        ("AllAtOnce", "first", (), []),
    ],
)
def test_no_member_of_a_rolling_sync_is_retired_beside_an_active_one(
    tmp_path, strategy, retired, skipped, holds
):
    parent, members = make_set(strategy, skipped)
    repository = Repository(tmp_path)
    repository.write({"cluster/all.yaml": parent})
    plan = repository.retire(members.pop(retired), parent, *members.values())
    assert ([hold.id for hold in plan.holds.values()], bool(plan.files)) == (holds, not holds)


@pytest.mark.parametrize(
    ("strategy", "skipped", "count"),
    [("RollingSync", ("last",), 1), ("RollingSync", (), 0), ("AllAtOnce", ("last",), 0)],
)
def test_doctor_names_the_members_that_wait_for_an_earlier_hand_over(strategy, skipped, count):
    parent, members = make_set(strategy, skipped)
    tools = SyncTools({name_of(value, ""): value for value in (parent, *members.values())})
    assert ["first" in finding.description for _, finding in check_rolling_syncs(tools)] == [True] * count


def test_a_removed_dependency_returns_with_its_owner(tmp_path):
    repository = Repository(tmp_path)
    shop = flux("shop", "shop", dependsOn=[{"name": "database"}, {"name": "chat"}])
    repository.write({"cluster/chat.yaml": OWNER, "cluster/shop.yaml": "# Ours\n" + yaml.safe_dump(shop)})
    before = repository.snapshot()
    edits = {}
    remove_reference(
        Builder(repository.files, PIPELINE), SyncHold(key_of(shop), "dependsOn", "", _awaited="chat"), edits
    )
    repository.write(edits)
    assert repository.read("cluster/shop.yaml")["spec"]["dependsOn"] == [{"name": "database"}]

    repository.retire(OWNER, applying(flux("root", "cluster"), OWNER))
    repository.restore()

    assert repository.snapshot() == before


@pytest.mark.parametrize(
    ("attempted", "reason", "resumes", "is_refused"),
    [
        ("new", "HealthCheckFailed", True, False),
        ("old", "HealthCheckFailed", False, False),
        ("new", "DependencyNotReady", False, True),
    ],
)
def test_an_owner_is_resumed_beside_an_unhealthy_neighbour(attempted, reason, resumes, is_refused):
    ready = {"type": "Ready", "status": "False", "reason": reason, "message": "the shop is down"}
    status = {"lastAppliedRevision": "old", "lastAttemptedRevision": attempted, "conditions": [ready]}
    root = flux("root", "cluster") | {"status": status}
    owner = OldOwner(name_of(OWNER, ""), OwnerState.STOPPED, (), parent=name_of(root, ""))
    survey = Survey(SyncTools({name_of(value, ""): value for value in (root, OWNER)}), {}, (owner,))
    assert (is_up_to_date(owner, survey, "new", {}), bool(list_parent_errors(survey))) == (
        resumes,
        is_refused,
    )
