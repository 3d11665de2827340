"""An abort or a rollback rejects values, whichever commit and cluster they come with."""

import socket
from copy import replace

import pytest
import yaml

from gitops_rollout.api.errors import Refused
from gitops_rollout.planner.state.check_verdict import CheckVerdict
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.reconcile.report.command_result import command_result
from gitops_rollout.reconcile.report.workload_status import status_of
from gitops_rollout.service.pipeline.runner import open_pipeline
from tests import gitrepo
from tests.reconcile.support.fleet import PAIR, REGIONS, Fleet, with_args
from tests.reconcile.support.specs import config, serving
from tests.reconcile.support.world import World, key

pytestmark = pytest.mark.slow
STEPS = "steps: [1, 100%], onNewRevision: Wait"
ALONE = {"eu": []}
ROLLBACK = Command(CommandKind.ROLLBACK)
NOW = Command(CommandKind.ROLLBACK, immediate=True)
LOG = with_args("--log")


@pytest.fixture
def start(tmp_path):
    return lambda after=ALONE, fields=STEPS: Fleet(World(tmp_path), after, fields).start()


def deliver(fleet, name, command, **source):
    """Run a command as the command line does, and return its text. `source` changes those settings."""
    pipeline = fleet.pipelines[name]
    pipeline = replace(pipeline, source=replace(pipeline.source, **source))
    settings = replace(fleet.world.settings, pipelines=tuple((fleet.pipelines | {name: pipeline}).values()))
    with open_pipeline(settings, pipeline) as runner:
        run = runner.run_urgent_pass if command.kind is CommandKind.ABORT else runner.run_pass
        result = command_result(run(fleet.world.now, {key("chat"): command}), key("chat"), command, name)
    assert result.took_effect
    return " ".join(result.headline.split())


def list_doubts(fleet, name):
    return [doubt.code for doubt in fleet.poll(name).doubts]


def start_canary(fleet, name="eu"):
    fleet.commit(2)
    fleet.poll_all()
    for earlier in fleet.after[name]:
        fleet.finish(earlier)
    assert fleet.step(name)


def end_return(fleet, name="eu"):
    assert fleet.poll(name).gate.step == "complete"
    fleet.step(name)


def test_abort_names_the_revision_that_serves_the_hold_and_its_end(start):
    fleet = start()
    start_canary(fleet)
    text = deliver(fleet, "eu", Command.ABORT)
    state = fleet.poll("eu").state
    assert f"{state.stable} (engine:1" in text
    assert f"Every revision with the image of {state.candidate} is held" in text
    assert text.endswith("gitops-rollout gate retry ms/chat -n serving")


@pytest.mark.parametrize("is_before", [True, False], ids=["before", "after"])
def test_a_commit_that_no_pass_has_seen_is_dated_by_the_source(start, is_before):
    fleet = start()
    start_canary(fleet)
    if is_before:
        fleet.commit(2, edit=LOG)
    deliver(fleet, "eu", Command.ABORT)
    if not is_before:
        fleet.commit(2, edit=LOG)
    end_return(fleet)
    report = fleet.poll("eu")
    assert status_of(report).reason == ("Aborted" if is_before else "WaitingForGate")
    assert "VALUES_REJECTED" in [note.code for note in report.notes]


@pytest.mark.parametrize("fault", ["missing", "silent"])
def test_abort_works_without_the_source_and_holds_the_commits_that_it_could_not_date(start, fault, tmp_path):
    fleet = start()
    start_canary(fleet)
    fleet.commit(2, edit=LOG)
    with socket.create_server(("127.0.0.1", 0)) as server:
        silent = f"https://127.0.0.1:{server.getsockname()[1]}/specs.git"
        deliver(fleet, "eu", Command.ABORT, url=silent if fault == "silent" else str(tmp_path / "gone.git"))
    fleet.finish("eu")
    assert fleet.versions("eu") == (1, None, None)
    fleet.commit(2, edit=with_args("--fix"))
    assert list_doubts(fleet, "eu") == ["VALUES_REJECTED"]


def test_retry_releases_the_commit_behind_the_aborted_one(start):
    fleet = start()
    start_canary(fleet)
    fleet.commit(2, edit=LOG)
    fleet.abort("eu")
    fleet.finish("eu")
    fleet.poll("eu", Command.RETRY)
    report = fleet.poll("eu")
    assert (bool(report.gate_branch), report.doubts) == (True, ())


def test_a_fix_needs_one_merge_in_each_region_and_later_commits_need_none(start):
    fleet = start(REGIONS)
    start_canary(fleet)
    fleet.abort("eu")
    end_return(fleet)
    for edit, doubts in ((with_args("--fix"), ["VALUES_REJECTED"]), (with_args("--fix", "--log"), [])):
        fleet.commit(2, edit=edit)
        fleet.finish("staging")
        for name in ("eu", "us"):
            assert list_doubts(fleet, name) == doubts
            fleet.finish(name)
            assert fleet.versions(name) == (2, None, None)


def read_gate(fleet, name="eu"):
    return gitrepo.git(fleet.world.output, "log", "-1", "--format=%B", fleet.poll(name).gate_branch)


def test_the_gate_names_only_the_values_that_a_revision_keeps(start):
    fleet = start()
    fleet.commit(2, edit=with_args("--size=8"))
    assert fleet.step("eu")
    assert "Every revision with any of the changes of" in deliver(fleet, "eu", Command.ABORT)
    aborted = fleet.poll("eu").state.candidate
    end_return(fleet)
    fleet.commit(f"2@sha256:{'a' * 64}", edit=with_args("--size=4"))
    assert f"the image of {aborted} (`engine:2`), which was aborted" in read_gate(fleet)
    fleet.commit(3, edit=with_args("--size", "8"))
    assert f"the --size of {aborted}, which was aborted" in read_gate(fleet)
    fleet.commit(3)
    assert list_doubts(fleet, "eu") == []


def test_a_fix_that_accepts_one_value_leaves_the_others_rejected(start):
    fleet = start()
    fleet.commit(2, edit=LOG)
    assert fleet.step("eu")
    fleet.abort("eu")
    end_return(fleet)
    for version, doubts in ((3, ["VALUES_REJECTED"]), (4, []), (2, ["VALUES_REJECTED"])):
        fleet.commit(version, edit=with_args("--log", "--fix"))
        assert list_doubts(fleet, "eu") == doubts
        fleet.finish("eu")
        assert fleet.versions("eu") == (version, None, None)


def test_the_rejected_revision_itself_needs_a_retry_whenever_it_is_committed(start):
    fleet = start()
    start_canary(fleet)
    fleet.abort("eu")
    end_return(fleet)
    complete(fleet, 1, 2)
    assert fleet.versions("eu")[:2] == (1, None)
    assert "gate retry" in fleet.poll("eu").hold.remedy
    fleet.poll("eu", Command.RETRY)
    fleet.finish("eu")
    assert fleet.versions("eu") == (2, None, None)


@pytest.mark.parametrize(("version", "doubts"), [(2, ["VALUES_REJECTED"]), (3, [])])
def test_a_value_that_failed_a_check_returns_only_by_a_merge(start, version, doubts):
    fleet = start(
        fields="steps: [{replicas: 1, checks: [{name: eval, external: true, onFailure: Rollback}]}, 100%]"
    )
    start_canary(fleet)
    (check,) = fleet.poll("eu").awaited_checks
    verdict = CheckVerdict(check.name, check.revision, check.attempt, False)
    fleet.poll("eu", Command(CommandKind.CHECK, verdict=verdict))
    end_return(fleet)
    fleet.commit(version, edit=LOG)
    assert list_doubts(fleet, "eu") == doubts
    assert ("(`engine:2`), which failed and was rolled back" in read_gate(fleet)) is bool(doubts)


def test_a_reason_stays_text_in_the_gate(start):
    fleet = start()
    start_canary(fleet)
    fleet.abort("eu", "@all see <!-- https://user:secret@example.com/x\nRollout-Gate: Automatic")
    end_return(fleet)
    fleet.commit(2, edit=LOG)
    text = read_gate(fleet)
    (warning,) = (line for line in text.splitlines() if "which was aborted" in line)
    assert not any(part in warning for part in ("secret", "<!--", "@all"))
    assert "\nRollout-Gate: Automatic" not in text


def test_a_candidate_that_is_leaving_for_a_newer_commit_can_still_be_rejected(start):
    fleet = start(fields="strategy: Parallel, renames: Accepted, steps: [50%, 100%]")
    start_canary(fleet)
    fleet.commit(2, edit=LOG)
    assert fleet.poll("eu").state.offered is None
    fleet.abort("eu")
    fleet.finish("eu")
    assert fleet.versions("eu") == (1, None, None)


def with_mirrors(fleet, version, edit=lambda spec: spec):
    """Give each cluster its own registry, and its own name for the container."""
    specs = {
        name: edit(serving(image=f"{name}.example.com/engine:{version}", policy="steps"))
        for name in fleet.after
    }
    files = {f"{name}/chat.yaml": spec.replace("name: main", f"name: {name}") for name, spec in specs.items()}
    assert files != {f"{name}/chat.yaml": spec for name, spec in specs.items()}
    fleet.world.commit(files)
    fleet.poll_all()


def test_an_abort_holds_the_same_tag_from_another_registry(tmp_path):
    fleet = Fleet(World(tmp_path), REGIONS, STEPS)
    fleet.write_policies()
    with_mirrors(fleet, 1)
    with_mirrors(fleet, 2)
    assert "has not started" in fleet.hold("eu")
    fleet.finish("staging")
    assert fleet.step("eu")
    with_mirrors(fleet, 2, LOG)
    fleet.abort("eu")
    fleet.finish("staging")
    assert "was aborted" in fleet.hold("us")
    with_mirrors(fleet, 2, with_args("--fix"))
    fleet.finish("staging")
    assert list_doubts(fleet, "us") == ["VALUES_REJECTED"]


def with_config(fleet, version, value, edit=lambda spec: spec):
    spec = edit(serving(image=f"engine:{version}", policy="steps"))
    text = f"{spec}            envFrom: [{{configMapRef: {{name: engine}}}}]\n---\n{config('engine', value)}"
    fleet.world.commit({f"{name}/chat.yaml": text for name in fleet.after})
    fleet.poll_all()


@pytest.mark.parametrize(
    ("bad", "queued", "is_held"),
    [((1, "bad"), (2, "bad"), True), ((2, "old"), (2, "new"), True), ((1, "bad"), (1, "fixed"), False)],
    ids=["bad key, new image", "bad image, new key", "corrected key"],
)
def test_the_keys_of_a_config_map_are_values_too(tmp_path, bad, queued, is_held):
    fleet = Fleet(World(tmp_path), REGIONS, STEPS)
    fleet.write_policies()
    with_config(fleet, 1, "old")
    with_config(fleet, *bad)
    fleet.finish("staging")
    assert fleet.step("eu")
    with_config(fleet, *queued)
    fleet.abort("eu")
    end_return(fleet)
    fleet.finish("staging")
    assert [bool(fleet.poll(name).gate_branch) for name in ("eu", "us")] == [not is_held] * 2


def test_a_value_that_a_region_has_always_had_holds_nothing_there(tmp_path):
    fleet = Fleet(World(tmp_path), REGIONS, STEPS)
    fleet.write_policies()
    fleet.commit(1)
    fleet.commit(1, "eu", edit=with_args("--eu"))
    fleet.poll_all()
    fleet.commit(1, "eu")
    fleet.step("eu")
    fleet.abort("eu")
    fleet.commit(2, "staging", "us")
    fleet.finish("staging")
    assert (list_doubts(fleet, "us"), fleet.step("us")) == ([], True)


ROUNDS = """\
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {name: chat, namespace: serving}
spec:
  workload: ms/chat
  strategy: Parallel
  renames: Accepted
  steps: [50%, 100%]
  capacity: {maxSurge: 0, maxUnavailable: 1}
  gateway: {parentRefs: [{name: edge}], targetPort: 8000, implementation: istio}
"""


def test_a_fix_replaces_a_held_rollout_that_has_no_spare_gpus(tmp_path):
    fleet = Fleet(World(tmp_path), REGIONS)

    def commit(version):
        files = {"chat.yaml": serving(image=f"engine:{version}"), "policy.yaml": ROUNDS}
        fleet.world.commit({f"{name}/{file}": text for name in REGIONS for file, text in files.items()})
        fleet.poll_all()

    commit(1)
    for name in REGIONS:
        fleet.finish(name)
    commit(2)
    fleet.finish("staging")
    while not fleet.poll("eu").state.published.has_traffic:
        assert fleet.step("eu")
    assert fleet.step("us")
    fleet.abort("us")
    assert "was aborted" in fleet.hold("eu")
    commit(3)
    fleet.finish("staging")
    assert fleet.poll("eu").state.phase is RolloutPhase.ROLLING_BACK
    fleet.finish("eu")
    assert fleet.versions("eu") == (3, None, None)


# Rollbacks


def complete(fleet, *versions):
    for version in versions:
        fleet.commit(version)
        for name in fleet.after:
            fleet.finish(name)


def test_rollback_is_refused_if_only_a_revision_without_pods_could_be_undone(start):
    fleet = start()
    fleet.commit(2)
    fleet.poll("eu")
    with pytest.raises(Refused, match="has no pods; to withdraw it: gitops-rollout abort"):
        fleet.poll("eu", NOW)


def test_a_rollback_to_stable_does_not_claim_to_change_pods(start):
    fleet = start()
    fleet.commit(2)
    stable = fleet.poll("eu").state.stable
    text = deliver(fleet, "eu", replace(ROLLBACK, revision=stable))
    assert text.startswith("Kept the stable revision")
    assert fleet.versions("eu") == (1, None, None)


def test_an_unrelated_commit_does_not_withdraw_the_gate_of_a_rollback(start):
    fleet = start()
    complete(fleet, 2)
    fleet.poll("eu", ROLLBACK)
    fleet.commit(2, edit=LOG)
    fleet.poll("eu")
    assert fleet.versions("eu") == (2, None, 1)


def test_a_fix_takes_the_place_of_a_rollbacks_gate_only_once_it_may_start(start):
    fleet = start(PAIR)
    complete(fleet, 2)
    fleet.poll("eu", ROLLBACK)
    fleet.commit(3)
    fleet.poll_all()
    assert fleet.versions("eu") == (2, None, 1)
    fleet.finish("staging")
    fleet.poll("eu")
    assert fleet.versions("eu") == (2, None, 3)


@pytest.mark.parametrize("way", ["a fix replaces its gate", "it is skipped"])
def test_a_rejected_revision_is_not_the_next_rollbacks_target(start, way):
    fleet = start()
    complete(fleet, 2, 3, 4)
    if way == "it is skipped":
        fleet.poll("eu", replace(ROLLBACK, revision="2"))
        fleet.finish("eu")
    else:
        fleet.poll("eu", ROLLBACK)
        complete(fleet, 5)
    fleet.poll("eu", ROLLBACK)
    assert fleet.versions("eu")[2] == (1 if way == "it is skipped" else 3)


def test_a_failed_revision_does_not_return_after_a_rollback_behind_it(start):
    fleet = start()
    complete(fleet, 2)
    fleet.commit(3)
    fleet.poll("eu")
    fleet.poll("eu", Command.DECLINE)
    fleet.poll("eu", NOW)
    fleet.finish("eu")
    assert fleet.versions("eu") == (1, None, None)


def test_a_revert_finishes_before_the_fix_and_is_not_declined_in_vain(start):
    fleet = start(fields="strategy: Parallel, renames: Accepted, steps: [100%]")
    complete(fleet, 2)
    fleet.commit(1)
    assert fleet.step("eu")
    fleet.commit(3)
    with pytest.raises(Refused, match="a newer revision waits for this rollback"):
        fleet.poll("eu", Command.DECLINE)
    while fleet.versions("eu")[0] == 2:
        assert fleet.versions("eu") == (2, 1, 1)
        assert fleet.step("eu")
    assert fleet.versions("eu")[0] == 1


def test_aborting_a_rollback_does_not_release_its_image_until_resume(start):
    fleet = start(PAIR)
    fleet.commit(2)
    fleet.finish("staging")
    fleet.poll("staging", NOW)
    fleet.abort("staging")
    fleet.finish("staging")
    assert (fleet.versions("staging"), fleet.step("eu")) == ((2, None, None), False)
    fleet.poll("staging", Command.RESUME)
    assert fleet.step("eu")


# Counts


def commit_count(fleet, version, replicas, edit=lambda spec: spec):
    fleet.world.commit(
        {"eu/chat.yaml": edit(serving(image=f"engine:{version}", policy="steps", replicas=replicas))}
    )
    return fleet.poll("eu")


def count_stable(fleet):
    output = fleet.world.output
    paths = gitrepo.git(output, "ls-tree", "--name-only", "main", "eu/serving/chat/capacity/").split()
    (path,) = (path for path in paths if "/modelserving" in path)
    return yaml.safe_load(gitrepo.read(output, "main", path))["spec"]["replicas"]


@pytest.mark.parametrize("fields", [STEPS, "strategy: Parallel, renames: Accepted, steps: [50%, 100%]"])
@pytest.mark.parametrize("command", [Command.ABORT, NOW], ids=["abort", "rollback"])
def test_stable_can_be_scaled_while_the_source_has_a_held_revision(start, fields, command):
    fleet = start(fields=fields)
    commit_count(fleet, 1, 8)
    commit_count(fleet, 2, 8)
    (fleet.step if command is Command.ABORT else fleet.finish)("eu")
    fleet.world.commit({"eu/chat.yaml": LOG(serving(image="engine:2", policy="steps", replicas=8))})
    deliver(fleet, "eu", command)
    fleet.finish("eu")
    for replicas in (4, 10, 6):
        commit_count(fleet, 2, replicas, LOG)
        assert (fleet.versions("eu"), count_stable(fleet)) == ((1, None, None), replicas)
    commit_count(fleet, 3, 2)
    assert count_stable(fleet) == 6
