"""Check that a pipeline's settings provide the cluster access that a policy requires."""

from collections.abc import Iterator

from gitops_rollout.api.policy.policy import Policy, Proof
from gitops_rollout.api.problems import Problem

NO_CLUSTER = (
    "this pipeline observes no cluster: name one under `cluster:` in its settings, or write proof: Manual"
)
NO_ROUTER_CREDENTIALS = (
    "this pipeline has no credentials for the experimental router management API: name `routerCredentials` "
    "under `cluster:` in its settings"
)


def unmet_policy_requirements(
    policy: Policy, *, allows_cluster_proof: bool, observes_cluster: bool, has_router_credentials: bool
) -> Iterator[Problem]:
    """Yield a problem for each policy field that the pipeline cannot support.

    `allows_cluster_proof` means that the pipeline may have a cluster to observe, as `proof: Cluster` needs.
    It is also true when files are checked without settings. `observes_cluster` means that it certainly has
    one.
    """
    managed, invalid = observes_cluster and policy.router_policy.managed, "POLICY_INVALID"
    rules = (
        (policy.proof is Proof.CLUSTER and not allows_cluster_proof, "proof", invalid, NO_CLUSTER),
        (managed and not has_router_credentials, "routerPolicy", invalid, NO_ROUTER_CREDENTIALS),
    )
    yield from (Problem(path=path, code=code, message=why) for violated, path, code, why in rules if violated)
