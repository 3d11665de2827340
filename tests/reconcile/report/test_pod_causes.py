"""The cause of a failed revision describes what happened to its pods."""

from dataclasses import replace

from gitops_rollout.forge.results.wording import describe_start_error
from gitops_rollout.planner.phases.observation.start_errors import describe_blocked
from gitops_rollout.planner.state.facts import ObservedPod, PodState, StartError
from tests.planner.support.observed import NEW, starting


def failing_pod(reason, *revisions):
    return ObservedPod(
        "chat-0", "Decode", revisions, PodState.FAILING, reason, start_error=StartError(reason, "")
    )


def test_evicted_pod_is_not_said_to_fail_at_its_start():
    pod = failing_pod("Evicted")
    assert "start" not in describe_blocked(pod) + describe_start_error(pod, "chat")


def test_unapplied_commit_does_not_hide_the_pods_cause():
    stage = starting()
    candidate = stage.revision_of(NEW)
    plan_input = stage.plan_input

    def observe(command=None):
        inputs = plan_input(command)
        pods = (failing_pod("ErrImagePull", candidate),)
        return replace(
            inputs,
            applies_to_cluster=True,
            observation=replace(inputs.observation, observed_pods=pods, unapplied={candidate}),
        )

    stage.plan_input = observe
    cause = stage.run(minutes=10, times=15).state.rejected.unhealthy
    assert cause.startswith("was not applied")
    assert cause.endswith("cannot start: ErrImagePull")
