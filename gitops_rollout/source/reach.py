"""What of a policy a pipeline cannot do, for its settings do not reach so far."""

from collections.abc import Iterator

from gitops_rollout.api.policy import Policy, Proof
from gitops_rollout.api.problems import Problem

NO_CLUSTER = "this pipeline observes no cluster: name one under `cluster:` in its settings, or write Manual"
NO_ROUTER_CREDENTIALS = (
    "this pipeline has no credentials for routers: name `routerCredentials` under `cluster:` in its settings"
)


def out_of_reach(policy: Policy, *, observes: bool, proves: bool, reaches_routers: bool) -> Iterator[Problem]:
    """Find it. `observes`: a cluster may be seen; `proves`: one is; `tells`: routers have credentials."""
    managed, invalid = proves and policy.router_policy.managed, "POLICY_INVALID"
    rows = (
        (policy.proof is Proof.CLUSTER and not observes, "proof", invalid, NO_CLUSTER),
        (managed and not reaches_routers, "routerPolicy", invalid, NO_ROUTER_CREDENTIALS),
    )
    yield from (Problem(path=path, code=code, message=why) for holds, path, code, why in rows if holds)
