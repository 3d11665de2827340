"""Which rollout in another pipeline counts as the same change, however the commits are arranged."""

import pytest

from gitops_rollout.planner.state.inputs import Command
from tests import gitrepo
from tests.programs import program
from tests.reconcile.support.fleet import PAIR, PATCH, REGIONS, Fleet, two_roles, with_args
from tests.reconcile.support.specs import policy, serving
from tests.reconcile.support.world import World

pytestmark = pytest.mark.slow
STEPS = "steps: [1, 100%], onNewRevision: Wait"
OVERLAY = "resources: [../base]\n"
ABORTED = "{}, where ms/chat -n serving was aborted"


@pytest.fixture
def start(tmp_path):
    return lambda after=PAIR: Fleet(World(tmp_path), after, STEPS).start()


@pytest.fixture
def start_with_base(tmp_path):
    def start(base, staging=""):
        program("kustomize")
        fleet = Fleet(World(tmp_path), PAIR)
        fleet.world.commit(
            {
                "base/kustomization.yaml": "resources: [chat.yaml, policy.yaml]\n",
                "base/policy.yaml": policy(spec=f"{{{STEPS}}}"),
                "base/chat.yaml": base,
                "staging/kustomization.yaml": OVERLAY + staging,
                "eu/kustomization.yaml": OVERLAY,
            }
        )
        fleet.poll_all()
        return fleet

    return start


def pass_staging(fleet, *arguments, **keywords):
    fleet.commit(*arguments, **keywords)
    fleet.poll_all()
    fleet.finish("staging")


def edit_base(fleet, text):
    fleet.world.commit({"base/chat.yaml": text})
    fleet.poll_all()


def fail(fleet, name):
    assert fleet.step(name)
    fleet.abort(name)
    fleet.finish(name)


def with_flags(a, b):
    return with_args(*["--bad"] * (a - 1), *["--other"] * (b - 1))(serving(policy="steps"))


def with_variables(a, b):
    return (
        f"{serving(policy='steps')}            env: [{{name: A, value: '{a}'}}, {{name: B, value: '{b}'}}]\n"
    )


def with_config_map(a, b):
    return (
        f"{serving(policy='steps')}            envFrom: [{{configMapRef: {{name: engine}}}}]\n---\n"
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: engine, namespace: serving}\n"
        f"data: {{A: '{a}', B: '{b}'}}\n"
    )


@pytest.mark.parametrize("version", [1, 3])
def test_a_correction_for_staging_alone_does_not_release_what_failed_there(start, version):
    fleet = start()
    fleet.commit(2)
    fail(fleet, "staging")
    pass_staging(fleet, version, "staging", edit=with_args("--debug"))
    assert fleet.hold("eu") == ABORTED.format("staging")

    pass_staging(fleet, 2, "staging", edit=with_args("--fix"))
    assert fleet.hold("eu") == ABORTED.format("staging")
    fleet.poll("staging", Command.RETRY)
    assert fleet.step("eu")


def test_a_correction_for_one_region_does_not_release_what_failed_there(start):
    fleet = start(REGIONS)
    pass_staging(fleet, 2)
    fail(fleet, "eu")
    fleet.commit(3, "eu")
    fleet.poll("eu")
    assert fleet.hold("us") == ABORTED.format("eu")


def test_a_correction_for_all_regions_lifts_the_hold(start):
    fleet = start(REGIONS)
    pass_staging(fleet, 2)
    fail(fleet, "eu")
    pass_staging(fleet, 2, edit=with_args("--fix"))
    fleet.poll("eu")
    assert fleet.step("us")


def test_the_failure_of_several_changes_holds_each_of_them(start):
    fleet = start(REGIONS)
    pass_staging(fleet, 2)
    fleet.step("us")
    pass_staging(fleet, 2, edit=with_args("--newer"))
    fail(fleet, "eu")
    assert fleet.hold("us") == ABORTED.format("eu")
    assert fleet.versions("us") == (1, 2, 2)


def test_commits_for_each_cluster_are_related_by_their_values(start):
    fleet = start(REGIONS)
    pass_staging(fleet, 2, "staging")
    fleet.commit(3, "staging")
    fail(fleet, "staging")
    fleet.commit(2, "eu")
    fail(fleet, "eu")  # 2 has passed, so it starts
    fleet.commit(1, "eu")
    fleet.commit(2, "staging")
    fleet.poll_all()

    fleet.commit(2, "us")
    (doubt,) = fleet.poll("us").doubts
    assert "which was aborted in eu" in doubt.message
    fleet.commit(1, "us")
    fleet.poll("us")
    fleet.commit(3, "us")
    assert fleet.hold("us") == ABORTED.format("staging")


def test_a_change_for_one_cluster_does_not_wait_for_a_failed_experiment(start):
    fleet = start()
    fleet.commit(2, "staging")
    fail(fleet, "staging")
    fleet.commit(1, "eu", edit=with_args("--eu"))
    gate = fleet.poll("eu").gate_branch
    assert "--eu has run nowhere else" in gitrepo.git(fleet.world.output, "log", "-1", "--format=%B", gate)


@pytest.mark.parametrize("write", [with_flags, with_variables, with_config_map, two_roles])
def test_a_revert_is_found_beside_a_newer_change(start_with_base, write):
    fleet = start_with_base(write(1, 1))
    stable = fleet.poll("eu").state.stable
    edit_base(fleet, write(2, 1))
    fleet.finish("staging")
    assert fleet.step("eu")
    edit_base(fleet, write(2, 2))
    assert fleet.poll("eu").state.runs_candidate
    edit_base(fleet, write(1, 2))
    fleet.finish("eu")
    state = fleet.poll("eu").state
    assert (state.stable, state.candidate) == (stable, None)


CONFIG_MAP_PATCH = "patches:\n- target: {kind: ConfigMap}\n  patch: '- {op: add, path: /data/A, value: s}'\n"


@pytest.mark.parametrize(
    ("write", "patch"),
    [(with_variables, PATCH % ("env/0/value", "s")), (with_config_map, CONFIG_MAP_PATCH)],
    ids=["variable", "key"],
)
def test_a_later_change_does_not_carry_an_overridden_one_along(start_with_base, write, patch):
    fleet = start_with_base(write(1, 1), patch)
    for b in (1, 2):
        edit_base(fleet, write(2, b))
        fleet.finish("staging")
        assert "overrides or lacks the changed A," in fleet.hold("eu")


@pytest.mark.parametrize("is_overridden", [False, True])
@pytest.mark.parametrize("order", [1, -1])
def test_each_commit_of_a_push_is_checked_by_itself(start_with_base, order, is_overridden):
    fleet = start_with_base(serving(policy="steps"), PATCH % ("image", '"engine:0"') * is_overridden)
    commits = [
        {"base/chat.yaml": serving(image="engine:2", policy="steps")},
        {"eu/kustomization.yaml": OVERLAY + PATCH % ("args", "[--eu]")},
    ]
    for files in commits[::order]:
        fleet.world.commit(files)
    fleet.finish("staging")
    assert fleet.step("eu") is not is_overridden


def test_a_container_with_another_name_in_staging_is_no_override(start_with_base):
    fleet = start_with_base(serving(policy="steps"), PATCH % ("name", "staging-main"))
    edit_base(fleet, serving(image="engine:2", policy="steps"))
    fleet.finish("staging")
    assert fleet.step("eu")


def test_a_role_that_staging_scales_to_zero_before_its_rollout_has_not_passed(start_with_base):
    fleet = start_with_base(two_roles(1, 1))
    edit_base(fleet, two_roles(2, 1))
    patch = "patches:\n- target: {name: chat}\n  patch: '- {op: add, path: %s, value: 0}'\n"
    fleet.world.commit({"staging/kustomization.yaml": OVERLAY + patch % "/spec/template/roles/1/replicas"})
    fleet.finish("staging")
    assert "has no replicas of prefill" in fleet.hold("eu")


def test_a_rollout_goes_on_after_a_force_push_has_removed_its_commit(start):
    fleet = start()
    pass_staging(fleet, 2)
    fleet.step("eu")
    fleet.commit(3)
    fleet.poll_all()
    source = fleet.world.source
    squashed = gitrepo.git(source, "commit-tree", "main^{tree}", "-p", "main^^", "-m", "Squash")
    gitrepo.point(source, "main", squashed)
    fleet.finish("staging")
    fleet.finish("eu")
    assert fleet.versions("eu") == (3, None, None)
