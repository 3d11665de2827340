"""Pipelines that `after` connects: which revision each rolls out, and how a failure holds the others."""

import random
from copy import replace

import pytest

from gitops_rollout.api.errors import Refused
from gitops_rollout.planner.state.check_verdict import CheckVerdict
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.reconcile.report.workload_status import status_of
from tests import gitrepo
from tests.programs import program
from tests.reconcile.support.fleet import CHAIN, PAIR, PATCH, POLICIES, REGIONS, Fleet, two_roles, with_args
from tests.reconcile.support.specs import config, policy, serving
from tests.reconcile.support.world import World

pytestmark = pytest.mark.slow
strategies = pytest.mark.parametrize("fields", POLICIES.values(), ids=POLICIES)


@pytest.fixture
def start(tmp_path):
    return lambda *arguments, **settings: Fleet(World(tmp_path), *arguments, settings=settings).start()


def pass_staging(fleet, version):
    fleet.commit(version)
    fleet.poll_all()
    fleet.finish("staging")


def override(step):
    return Command(CommandKind.PROMOTE, step=step, override=True, reason="urgent")


# A revision that may not start


@strategies
def test_a_commit_that_staging_has_not_tried_costs_no_canary(start, fields):
    fleet = start(PAIR, fields)
    pass_staging(fleet, 2)
    fleet.step("eu")
    fleet.commit(3)
    fleet.poll_all()
    assert fleet.versions("eu") == (1, 2, 2)
    assert "waits for staging" in str(fleet.poll("eu").notes)

    fleet.step("staging")
    fleet.abort("staging")
    fleet.finish("eu")
    assert fleet.versions("eu") == (2, None, 3)
    assert fleet.hold("eu") == "staging, where ms/chat -n serving was aborted"


def test_a_revision_starts_after_staging_although_the_source_has_moved_on(start):
    fleet = start(PAIR, POLICIES["partition"] + ", onNewRevision: Wait")
    fleet.commit(2)
    fleet.poll_all()
    fleet.step("staging")
    fleet.commit(3)
    fleet.poll_all()
    assert not fleet.step("eu")
    while fleet.versions("staging")[0] != 2:
        fleet.step("staging")
    fleet.finish("eu")
    assert fleet.versions("eu") == (2, None, 3)


def test_the_revision_behind_the_source_keeps_its_config_map_and_its_objects(start):
    def commit(version):
        uses = f"envFrom: [{{configMapRef: {{name: engine}}}}, {{secretRef: {{name: key-{version}}}}}]\n"
        fleet.world.commit(
            {
                f"{name}/chat.yaml": "---\n".join(
                    (
                        serving(image=f"engine:{version}", policy="steps") + " " * 12 + uses,
                        config("engine", f"value-{version}"),
                        config(f"key-{version}", "a2V5", kind="Secret"),
                    )
                )
                for name in PAIR
            }
        )
        fleet.poll_all()

    fleet = start(PAIR, POLICIES["partition"] + ", onNewRevision: Wait", secrets=True)
    commit(2)
    fleet.step("staging")
    commit(3)
    while fleet.versions("staging")[0] != 2:
        fleet.step("staging")
    fleet.finish("eu")
    assert fleet.versions("eu")[0] == 2
    files = {path: fleet.world.read(path) for path in fleet.world.tree() if path.startswith("eu/")}
    copy = next(path for path, text in files.items() if "value-2" in text and "/capacity/" in path)
    name = files[copy].partition("\n  name: ")[2].split()[0]
    assert name in files["eu/serving/chat/capacity/modelserving.yaml"]
    assert any("_others" in path and "key-2" in path for path in files)


@strategies
@pytest.mark.parametrize("revert", ["all", "the last commit", "an earlier commit"])
def test_a_revert_ends_the_rollout_at_once(start, fields, revert):
    fleet = start(PAIR, fields)
    if revert == "the last commit":
        pass_staging(fleet, 2)
    pass_staging(fleet, 3)
    fleet.step("eu")
    assert fleet.versions("eu") == (1, 3, 3)
    if revert == "an earlier commit":
        fleet.commit(3, edit=with_args("--newer"))
        fleet.poll("eu")
        assert fleet.versions("eu") == (1, 3, 3)
        fleet.commit(1, edit=with_args("--newer"))
    else:
        fleet.commit(1 if revert == "all" else 2)
    fleet.poll("eu")
    assert fleet.versions("eu")[2] != 3
    if revert == "an earlier commit":  # its successor has not passed staging
        fleet.finish("eu")
        assert fleet.versions("eu") == (1, None, 1)


FREEZE = (
    "apiVersion: gitops-rollout.io/v1alpha1\nkind: Freeze\nmetadata: {name: sale}\nspec: {reason: sale}\n"
)


@strategies
@pytest.mark.parametrize("hold", ["freeze", "window", "suspend"])
def test_a_revision_that_may_not_start_costs_no_canary(start, fields, hold):
    fleet = start({"eu": []}, fields + ', windows: [{cron: "0 11 * * *", duration: 2h, tz: UTC}]')
    fleet.commit(2)
    fleet.step("eu")
    if hold == "freeze":
        fleet.world.commit({"eu/freeze.yaml": FREEZE})
    elif hold == "window":
        fleet.world.later(hours=2)
    else:
        fleet.world.commit({"eu/policy.yaml": policy(spec=f"{{{fleet.fields}, suspend: true}}")})
    fleet.commit(3)
    assert "so this rollout stays" in str(fleet.poll("eu").notes)
    assert fleet.versions("eu") == (1, 2, 2)

    fleet.world.commit({"eu/freeze.yaml": None, "eu/policy.yaml": policy(spec=f"{{{fleet.fields}}}")})
    fleet.world.later(hours=22 if hold == "window" else 0)
    fleet.finish("eu")
    assert fleet.versions("eu") == (3, None, None)


def test_a_revision_that_would_have_to_queue_costs_no_canary(start):
    fleet = start({"eu": []}, POLICIES["parallel"], max_concurrent=1)
    fleet.world.commit({"eu/embed.yaml": serving("embed", policy="steps")})
    fleet.commit(2)
    fleet.step("eu")
    fleet.world.commit({"eu/embed.yaml": serving("embed", "engine:2", policy="steps")})
    fleet.commit(3)
    fleet.poll("eu")
    assert fleet.versions("eu") == (1, 2, 2)
    fleet.world.later(hours=1)
    fleet.finish("eu")
    assert fleet.versions("eu") == (2, None, 3)


@strategies
def test_a_revision_that_has_passed_replaces_a_running_one_once(start, fields):
    fleet = start(PAIR, fields)
    pass_staging(fleet, 2)
    fleet.step("eu")
    pass_staging(fleet, 3)
    while fleet.versions("eu")[1] != 3:
        assert fleet.step("eu")
    assert fleet.versions("eu") == (1, 3, 3)
    pass_staging(fleet, 4)
    assert "frequent commits" in str(fleet.poll("eu").notes)
    assert fleet.versions("eu") == (1, 3, 3)
    fleet.finish("eu")
    assert fleet.versions("eu") == (4, None, None)


@strategies
@pytest.mark.parametrize("on_new_revision", ["Replace", "Wait"])
@pytest.mark.timeout(900)
def test_every_cluster_keeps_finishing_only_revisions_that_have_passed(start, fields, on_new_revision):
    """A commit comes every hour, a gate takes at least that long, and every fifth revision is bad."""
    rng = random.Random(fields + on_new_revision)
    after = {"staging": [], "eu": ["staging"], "us": ["eu"]}
    fleet = start(after, f"{fields}, onNewRevision: {on_new_revision}")
    finished = {name: {1} for name in after}
    fails_in = {version: rng.choice(["staging", "eu"]) for version in range(4, 40, 5)}
    for version in range(2, 40):
        fleet.commit(version)
        fleet.world.later(hours=1)
        for name in rng.sample(list(after), len(after)):
            _, candidate, offered = fleet.versions(name)
            if candidate == offered and fails_in.get(candidate) == name:
                fleet.abort(name)
            fleet.step(name) if rng.random() < 0.9 else fleet.poll(name)
            stable, candidate, _ = fleet.versions(name)
            finished[name].add(stable)
            assert all(candidate in (None, *finished[earlier]) for earlier in after[name])
    assert all(len(versions) > 2 for versions in finished.values()), finished
    assert not finished["us"] & fails_in.keys()
    for name in after:
        fleet.commit(100)
        fleet.finish(name)
        assert fleet.versions(name) == (100, None, None)


# A failure in another pipeline


@strategies
@pytest.mark.parametrize("has_started", [False, True])
def test_an_abort_holds_the_change_beside_it_and_names_the_cause(start, fields, has_started):
    fleet = start(REGIONS, fields)
    pass_staging(fleet, 2)
    fleet.step("eu")
    assert fleet.step("us") if has_started else fleet.poll("us").gate_branch
    fleet.abort("eu", "errors")
    report = fleet.poll("us")
    assert (report.gate_branch, report.closed) == ("", "eu, where ms/chat -n serving was aborted (errors)")
    command = f"promote ms/chat -n serving --revision {report.state.offered} --pipeline us --to"
    assert command in status_of(report).waiting.how

    fleet.finish("eu")
    for version in range(3, 18):  # the failure outlasts newer commits, and the history's limit
        fleet.commit(version)
        fleet.poll("eu")
    fleet.finish("us")
    assert fleet.versions("us")[0] == 1

    pass_staging(fleet, 20)
    fleet.finish("us")
    assert fleet.versions("us") == (20, None, None)


def test_a_failed_check_holds_the_pipelines_beside_and_after_it(start):
    steps = "steps: [{replicas: 1, checks: [{name: evals, external: true}]}, 100%]"
    fleet = start({**CHAIN, "other": []}, steps)
    pass_staging = Command(CommandKind.PROMOTE, step="complete", skip_soak=True, reason="test")
    fleet.commit(2)
    for name in ("staging", "eu"):
        fleet.poll(name)
        fleet.poll(name, pass_staging)
        fleet.finish(name)
    fleet.step("us")
    state = fleet.poll("us").state
    verdict = CheckVerdict("evals", state.candidate, state.attempt, passed=False, reason="wrong answers")
    fleet.poll("us", Command(CommandKind.CHECK, verdict=verdict))
    assert fleet.hold("asia").startswith("us, where ms/chat -n serving ")
    assert "failed" in fleet.hold("asia")
    assert fleet.poll("other").gate_branch


def test_a_rollback_after_the_rollout_holds_the_change_too(start):
    fleet = start(REGIONS)
    pass_staging(fleet, 2)
    fleet.finish("eu")
    fleet.step("us")
    fleet.poll("eu", Command(CommandKind.ROLLBACK))
    assert fleet.hold("us") == "eu, where ms/chat -n serving was rolled back"
    fleet.finish("eu")
    assert fleet.hold("us") == "eu, where ms/chat -n serving was rolled back"
    fleet.abort("us")
    fleet.finish("us")
    assert fleet.versions("us") == (1, None, None)


def test_a_failure_does_not_hold_the_pipelines_before_it_or_a_rollback(start):
    fleet = start(CHAIN)
    pass_staging(fleet, 2)
    fleet.step("eu")
    fleet.poll("us", override("1"))
    fleet.abort("us")
    fleet.finish("eu")
    assert fleet.versions("eu")[0] == 2
    fleet.commit(1)
    fleet.finish("eu")
    assert (fleet.versions("staging")[0], fleet.versions("eu")[0]) == (2, 1)


def test_rollback_undoes_the_last_rollout_while_a_newer_revision_waits_for_staging(start):
    fleet = start(PAIR)
    pass_staging(fleet, 2)
    fleet.finish("eu")
    fleet.commit(3)
    fleet.poll_all()
    fleet.poll("eu", Command(CommandKind.ROLLBACK, immediate=True))
    fleet.finish("eu")
    assert fleet.versions("eu") == (1, None, 3)
    fleet.finish("staging")
    fleet.finish("eu")
    assert fleet.versions("eu") == (3, None, None)


def test_a_retry_lifts_the_hold(start):
    fleet = start(REGIONS)
    pass_staging(fleet, 2)
    fleet.step("eu")
    fleet.abort("eu")
    fleet.finish("eu")
    assert fleet.hold("us")
    fleet.poll("eu", Command.RETRY)
    assert fleet.poll("us").gate_branch


def test_the_failure_of_another_change_holds_nothing(start):
    fleet = start(REGIONS)
    fleet.commit(1, "eu", edit=with_args("--only-here"))
    fleet.step("eu")
    fleet.abort("eu")
    fleet.commit(2, "staging", "us")
    fleet.finish("staging")
    fleet.finish("us")
    assert fleet.versions("us")[0] == 2


def test_a_later_experiment_in_staging_does_not_hold_what_has_passed(start):
    fleet = start(PAIR)
    pass_staging(fleet, 2)
    fleet.step("eu")
    fleet.commit(3, "staging")
    fleet.step("staging")
    assert fleet.step("eu")
    fleet.abort("staging")
    fleet.finish("eu")
    assert fleet.versions("eu")[0] == 2


@pytest.mark.parametrize("was_seen", [False, True])
def test_a_change_that_was_reverted_only_in_staging_has_not_passed(start, was_seen):
    fleet = start(PAIR)
    fleet.commit(2)
    if was_seen:
        fleet.step("staging")
    fleet.commit(1, "staging")
    fleet.finish("staging")
    assert not fleet.step("eu")


@strategies
def test_one_command_overrides_the_hold_for_the_whole_rollout_in_one_pipeline(start, fields):
    fleet = start({**REGIONS, "asia": ["staging"]}, fields)
    pass_staging(fleet, 2)
    fleet.step("eu")
    fleet.abort("eu")
    first = fleet.poll("us").gate.base_step
    with pytest.raises(Refused, match=r"it waits for eu, .* add --override"):
        fleet.poll("us", Command(CommandKind.PROMOTE, step=first))
    fleet.poll("us", override(first))
    fleet.finish("us")
    assert fleet.versions("us")[0] == 2
    assert not fleet.step("asia")


def test_a_failure_after_an_override_holds_again(start):
    fleet = start(PAIR)
    fleet.commit(2)
    fleet.poll_all()
    fleet.poll("eu", override("1"))
    assert fleet.step("eu")
    fleet.step("staging")
    fleet.abort("staging")
    assert not fleet.step("eu")


def test_the_annotation_overrides_the_hold_by_a_merge(start):
    fleet = start(REGIONS)
    pass_staging(fleet, 2)
    fleet.step("eu")
    fleet.abort("eu")
    annotation = "annotations: {gitops-rollout.io/counterpart: none, "
    fleet.commit(2, "us", edit=lambda spec: spec.replace("annotations: {", annotation))
    fleet.finish("us")
    assert fleet.versions("us")[0] == 2


def test_a_workload_that_the_first_region_lacks_still_waits_for_staging(start):
    fleet = start(CHAIN)
    for version in (1, 2):
        spec = serving("embed", f"engine:{version}")
        fleet.world.commit({f"{name}/embed.yaml": spec for name in ("staging", "us")})
        fleet.poll_all()
    report = fleet.poll("us", workload="embed")
    assert (report.hold.subject, report.notes) == (("staging",), ())
    while fleet.step("staging", "embed"):
        pass
    assert fleet.step("us", "embed")


@pytest.mark.parametrize("counterpart", ["ms/small", "staging=ms/small", "staging=ms/small, eu=none"])
def test_one_annotation_serves_all_regions(tmp_path, counterpart):
    fleet = Fleet(World(tmp_path), CHAIN)
    annotation = f"  annotations: {{gitops-rollout.io/counterpart: '{counterpart}'}}\nspec:"
    for version in (1, 2):
        spec = serving(image=f"engine:{version}").replace("spec:", annotation, 1)
        files = {f"{name}/chat.yaml": spec for name in CHAIN}
        fleet.world.commit({**files, "staging/chat.yaml": serving("small", f"engine:{version}")})
        fleet.poll("staging", workload="small")
        reports = [fleet.poll(name) for name in ("eu", "us")]
    assert all("has not started" in report.closed for report in reports)
    while fleet.step("staging", "small"):
        pass
    fleet.finish("eu")
    assert fleet.step("us")


def test_pipelines_with_repositories_of_their_own_read_each_other(tmp_path):
    fleet = Fleet(World(tmp_path), REGIONS)
    apart = tmp_path / "eu.git"
    gitrepo.make_bare(apart)
    eu = fleet.pipelines["eu"]
    fleet.pipelines["eu"] = replace(eu, output=replace(eu.output, url=str(apart)))
    pass_staging(fleet.start(), 2)
    fleet.poll("eu")
    fleet.abort("eu")
    assert fleet.hold("us") == "eu, where ms/chat -n serving was aborted"
    apart.rename(tmp_path / "gone")
    assert "eu cannot be read, so a failure there" in str(fleet.poll("us").notes)


# A change that has not run


def test_a_role_without_replicas_in_staging_has_not_passed(tmp_path):
    def commit(*versions):
        fleet.world.commit(
            {f"{name}/chat.yaml": two_roles(*versions, int(name != "staging")) for name in CHAIN}
        )
        fleet.poll_all()
        fleet.finish("staging")

    fleet = Fleet(World(tmp_path), CHAIN)
    fleet.world.commit({f"{name}/policy.yaml": policy() for name in CHAIN})
    commit(1, 1)
    commit(1, 2)
    fleet.finish("eu")
    assert fleet.versions("eu")[0] == 2
    for decode in (2, 3):  # a later change does not carry it along
        commit(2, decode)
        assert "has no replicas of prefill" in fleet.hold("eu")
    fleet.poll("eu", override("1"))
    fleet.finish("eu")
    fleet.finish("us")
    assert fleet.versions("us")[0] == 3


def test_a_change_of_the_base_that_staging_overrides_has_not_passed(tmp_path):
    program("kustomize")
    fleet = Fleet(World(tmp_path), PAIR)
    fleet.world.commit(
        {
            "base/kustomization.yaml": "resources: [chat.yaml]\n",
            "base/chat.yaml": serving(),
            "regions/kustomization.yaml": "resources: [../base]\n",
            "staging/kustomization.yaml": "resources: [../base]\n" + PATCH % ("image", '"engine:0"'),
            "eu/kustomization.yaml": "resources: [../regions]\n",
        }
    )
    fleet.poll_all()
    # Files that staging does not read are not meant for it.
    fleet.world.commit({"regions/kustomization.yaml": "resources: [../base]\n" + PATCH % ("args", "[a]")})
    assert fleet.step("eu")
    fleet.finish("eu")
    fleet.world.commit({"base/chat.yaml": serving(image="engine:2")})
    fleet.poll_all()
    assert "overrides or lacks the changed image" in fleet.hold("eu")
