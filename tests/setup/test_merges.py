"""Count the merges of rollouts under the policies that `init` writes, and compare them with its forecast."""

from contextlib import closing

import pytest

from gitops_rollout.api.errors import RolloutError
from gitops_rollout.forge.pull_requests.gate_status import GATE_STATUS_NAME
from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.reconcile.report.workload_status import status_of
from tests import gitrepo
from tests.drawn import LONG
from tests.forge.support import gitea_testbed
from tests.forge.support.testbed import MEL
from tests.journeys.cases import Case, workload_yaml
from tests.journeys.exporter import Exporter
from tests.journeys.journey import NEW, OLD, version
from tests.servers import prometheus
from tests.setup.journey import ProposedJourney
from tests.setup.specs import http_route
from tests.setup.unobserved import Unobserved

pytestmark = pytest.mark.slow
ROUTED = ("--gateway", "edge")


def healthy(strategy, route=True):
    return Case(strategy, "healthy", route, soak=True, checks=True, automatic=False)


def offer(user, strategy, replicas, options, fields=""):
    spec = workload_yaml(healthy(strategy)).replace("replicas: 4", f"replicas: {replicas}")
    # With a choice of Gateways, `init` proposes no route.
    names = ("east", "west") if strategy in ("groups", "Whole") else ()
    routes = {
        f"{name}.yaml": http_route("web").replace("edge", name).replace("front", name) for name in names
    }
    user.has({"chat.yaml": spec, **routes})
    printed = user("init", *options).out
    if fields:
        policy = user.checkout / "chat-rollout.yaml"
        policy.write_text(policy.read_text() + fields)
    user.push()
    pipeline = Unobserved(user)
    pipeline.run_pass()
    pipeline.merge_until()
    user.has({"chat.yaml": spec.replace(OLD, NEW)})
    return pipeline, printed


@pytest.mark.parametrize(
    ("strategy", "replicas", "options", "merges"),
    [
        ("NewGraph", 4, ROUTED, 9),
        ("NewGraph", 4, (), 8),
        ("Parallel", 4, (), 5),
        ("Parallel", 4, ROUTED, 9),
        ("Parallel", 2, ROUTED, 8),
        ("Parallel", 1, ROUTED, 6),
        ("NewGraph", 1, ROUTED, 8),  # it still has two frontends
        ("Parallel", 1, (), 3),
        ("groups", 4, ("--kthena", "v1.1"), 4),
        ("roles", 4, ("--kthena", "v1.1"), 4),
        ("Whole", 4, (), 8),
    ][: None if LONG else 1],
)
def test_merges_without_a_cluster(user, strategy, replicas, options, merges):
    pipeline, printed = offer(user, strategy, replicas, options)
    printed = " ".join(printed.split())
    assert len(pipeline.merge_until()) == merges + ("and one more for the first" in printed)
    assert status_of(pipeline.report).reason == "Stable"
    assert f"Merges: {merges} for each new revision" in printed


@pytest.mark.parametrize("strategy", ["Parallel", "NewGraph"][: None if LONG else 1])
def test_abort_with_cleanup_by_deadline_needs_no_merge(user, strategy):
    pipeline, _ = offer(user, strategy, 4, ROUTED, "  cleanup: Deadline\n")
    pipeline.merge_until("all")
    pipeline.run_pass({pipeline.report.key: Command.ABORT})
    for _ in range(8):
        pipeline.run_pass()
    assert (status_of(pipeline.report).reason, user.gates()) == ("Aborted", {})


@pytest.mark.parametrize(
    ("case", "flags", "merges"),
    [
        (healthy("NewGraph"), ["--approve-once"], 1),
        (healthy("Parallel"), ["--approve-once"], 1),
        (healthy("groups", route=False), ["--approve-once"], 1),
        (healthy("NewGraph"), [], 1),
        (healthy("Parallel"), [], 1),
    ][: None if LONG else 1],
    ids=str,
)
def test_merges_with_a_cluster(case, flags, merges, server, tmp_path):
    with prometheus.serve(tmp_path, {}) as url:
        journey = ProposedJourney(case, server, tmp_path, Exporter(url), flags).run()
    assert (journey.status.reason, {version(pod) for pod in journey.pods}) == ("Stable", {NEW})
    log = gitrepo.git(journey.stage.team.output, "log", "--format=%B", "main")
    assert ("This merge also approves `half`" in log) == (merges == 1)
    assert len(journey.stage.merged) == journey.proposed["merges"] == merges


def publish_to(ground, stage):
    stage.team.output.rename(stage.team.folder / "unused.git")
    stage.team.output.symlink_to(ground.bare)
    pipeline, authority = stage.settings["pipelines"][0], {"caFile": str(ground.server.authority)}
    pipeline["output"] |= {"url": ground.url, **authority}
    pipeline["credentials"] = {"output": {"passwordFile": str(ground.token)}}
    pipeline["forge"] = {"type": "gitea", "independentApproval": True, **authority}


def run_until(journey, is_reached):
    for _ in range(30):
        journey._advance_cluster()
        report = next(iter(journey.stage.once().workloads), None) or journey.stage.stands()
        if is_reached(report):
            return report
    raise AssertionError(status_of(report))


@pytest.mark.parametrize("ending", ["Aborted", "Stable"][: None if LONG else 1])
def test_approve_once_on_a_protected_branch(ending, populated, server, tmp_path):
    (tmp_path / "forge").mkdir()
    ground, second = gitea_testbed.create_testbed(populated, tmp_path / "forge"), "root"
    ground.protect(enable_push=True, enable_push_whitelist=True, push_whitelist_usernames=[gitea_testbed.BOT])
    ground.require_approvals(1)
    ground.require(GATE_STATUS_NAME)
    with prometheus.serve(tmp_path, {}) as url, closing(ground.forge) as forge:
        flags = ["--approve-once", "--kthena=v1.0", "--spare-gpus=8"]  # so that Parallel is derived
        journey = ProposedJourney(healthy("Parallel"), server, tmp_path, Exporter(url), flags)
        publish_to(ground, journey.stage)
        run_until(journey, lambda report: report.state.routed.route and report.gate is None)
        journey.stage.change(OLD, NEW)
        run_until(journey, lambda report: report.gate_branch and not report.unproven)
        (request,) = forge.latest()
        with pytest.raises(AssertionError, match=r"approvals|status checks"):
            ground.merge(MEL, request.number)
        for reviewer in (MEL, second):  # the author has no account, so either could be the author
            ground.approve(reviewer, request.number)
        journey.stage.once()
        ground.merge(MEL, request.number)
        run_until(journey, lambda report: report.state.published.weight == 50)
        assert "is at step 2 of 3, with 50% of traffic" in forge.comments(request)[-1].body

        if ending == "Aborted":
            ground.comment(MEL, request.number, "/rollout abort")
        else:
            ground.protect(push_whitelist_usernames=[MEL])
            with pytest.raises(RolloutError, match="protected"):
                run_until(journey, lambda _: False)
            ground.protect(push_whitelist_usernames=[gitea_testbed.BOT])
        run_until(journey, lambda report: status_of(report).reason == ending)
        result = "**Completed:**" if ending == "Stable" else "**Aborted:**"
        assert sum(result in comment.body for comment in forge.comments(request)) == 1
        assert {version(pod) for pod in journey.pods} == {NEW if ending == "Stable" else OLD}
        assert [pull.number for pull in forge.latest()] == [request.number]
