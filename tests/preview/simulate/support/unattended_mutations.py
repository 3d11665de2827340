"""Remove each rule that stops an unattended rollout, with the invariant that must notice."""

from dataclasses import replace

from gitops_rollout.api.hold import HoldKind
from gitops_rollout.api.policy.policy import BUILT_IN_POLICY
from gitops_rollout.planner.phases import unattended
from gitops_rollout.planner.phases.source_spec import spec_changes, succession
from gitops_rollout.planner.state.abort import Abort
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.preview.simulate.actors import service
from gitops_rollout.preview.simulate.mistakes import Mistake
from tests.preview.simulate.support import mistake_sweep as sweep
from tests.preview.simulate.support.mutations import SENTENCES, Mutation


def _returns(value):
    return lambda _real: lambda *_args: value


def _unknown_policy_is_the_default(real):
    def decide(inputs, *rest):
        desired = replace(inputs.desired, policy=inputs.desired.policy or BUILT_IN_POLICY, problems=())
        return real(replace(inputs, desired=desired), *rest)

    return decide


UNATTENDED_MUTATIONS = {
    "a refused policy holds nothing": Mutation(
        unattended,
        "_find_unaccepted_input",
        _returns(None),
        SENTENCES["doubt-holds-rollout"],
        "init-once",
        script=lambda name: sweep.commit_mistake(sweep.with_traffic(name, 50)[0], Mistake.REFUSED_POLICY),
    ),
    "an unknown policy is the default one": Mutation(
        service,
        "decide",
        _unknown_policy_is_the_default,
        SENTENCES["mistakes-keep-the-policy"],
        "plain",
        script=lambda name: sweep.commit_mistake(sweep.moments(name)[0], Mistake.BROKEN_POLICY),
    ),
    "a newer revision returns to a stopped stable": Mutation(
        spec_changes,
        "_is_stable_unavailable",
        _returns(False),
        SENTENCES["new-commit-is-no-emergency"],
        "init",
        script=lambda name: sweep.commit_next_version(sweep.moments(name)[-1]),
    ),
    "a newer revision has an abort's deadline": Mutation(
        Abort,
        "waits_without_deadline",
        lambda _real: False,
        SENTENCES["new-commit-is-no-emergency"],
        "init",
        script=lambda name: sweep.commit_next_version(sweep.with_traffic(name, 100)[0]),
    ),
    "a revision that may not start ends a running rollout": Mutation(
        succession,
        "find_start_hold",
        _returns(None),
        SENTENCES["held-revision-displaces-nothing"],
        "init",
        script=lambda name: sweep.commit_held_version(sweep.with_traffic(name, 50)[0], HoldKind.QUEUE),
    ),
    "a deadline confirms the target of a rollback": Mutation(
        unattended,
        "_is_target_unconfirmed",
        _returns(False),
        SENTENCES["serving-pods-outlast-deadlines"],
        "init",
        script=lambda name: sweep.roll_back_now(name, 40),
    ),
    "a check without a verdict waives itself": Mutation(
        PlanBuilder,
        "add_inconclusive",
        lambda real: lambda *args, **options: real(*args, **options).mark_inconclusive(accepted=True),
        SENTENCES["only-people-waive-checks"],
        "checked",
        "no-verdicts",
    ),
    "an approval outlives lost commits": Mutation(
        service,
        "catch_up_with_cluster",
        lambda real: lambda *args: replace(real(*args), has_lost_commits=False),
        SENTENCES["lost-commits-void-approval"],
        "init-once",
        script=lambda name: sweep.restore_backup_after_abort(sweep.with_traffic(name, 50)[0]),
    ),
}
