"""The order in which objects are applied, and the rollback checks that the order depends on.

Normally each commit is applied by itself, and the commits set the order. These rules matter when several
commits arrive at once, for example after the cluster was unreachable. An object is applied before the objects
that refer to it. Pods are added before traffic is sent to them, and traffic is removed before pods are.

`rollout` is a workload's parsed rollout file. In its state, `candidate` is the new revision that is
published, `offered` is the one that the rollout advances to, `stables` are the former stable revisions,
`held` is set by a rollback command, and `rejected` by a decline, an abort or a failure.
"""

from collections.abc import Iterable

from gitops_rollout.api.json_values import Json, at, sequence, text

_RANKS = (
    ("Namespace", "ResourceQuota", "LimitRange"),
    ("CustomResourceDefinition", "PriorityClass", "StorageClass", "RuntimeClass"),
    ("ServiceAccount", "Secret", "ConfigMap", "PersistentVolume", "PersistentVolumeClaim"),
    ("ClusterRole", "Role", "ClusterRoleBinding", "RoleBinding"),
    ("ControllerRevision",),
    (),  # all other kinds, including the workloads
    ("Service", "InferencePool", "ModelServer", "ReferenceGrant"),
    ("HTTPRoute", "GRPCRoute", "Ingress", "ModelRoute"),
    ("HorizontalPodAutoscaler", "ScaledObject", "HTTPScaledObject", "PodDisruptionBudget"),
    ("ValidatingWebhookConfiguration", "MutatingWebhookConfiguration"),
)
"""The kinds in apply order. Each row is one rank."""
_RANK_BY_KIND = {kind: rank for rank, kinds in enumerate(_RANKS) for kind in kinds}
_DEFAULT_RANK = _RANKS.index(())


def apply_rank(kind: str) -> int:
    """Return a kind's position in the apply order. Lower ranks are applied first and pruned last."""
    return _RANK_BY_KIND.get(kind, _DEFAULT_RANK)


def is_withdrawing_candidate(rollout: Json) -> bool:
    """Return whether a rollout file shows a published candidate being withdrawn. Nothing may delay that."""
    candidate, offered = at(rollout, "state", "candidate"), at(rollout, "state", "offered")
    return candidate is not None and candidate != offered


def restores_earlier_revision(rollout: Json, fallback: str) -> bool:
    """Return whether a workload is returning, or has returned, to an earlier revision.

    That is what "rollback" means here and in `fallback_of`; withdrawing a candidate is only one case of it.

    `fallback` is the result of `fallback_of` that was stored at the last apply. Example: v2 is rolling out
    over v1, so the fallback is v1, and the user reverts the source. Once v2 is gone, the rollout file shows
    no trace of that. Only the fact that stable equals the fallback tells it from a rollout that completed.
    """
    state = at(rollout, "state")
    wanted = at(state, "offered") or at(state, "candidate")
    if (
        is_withdrawing_candidate(rollout)
        or at(state, "held") is not None
        or wanted in sequence(at(state, "stables"))
    ):
        return True
    # No rollback is running. One has finished if the candidate is gone, and it was either rejected or the
    # rollout ended on the fallback revision.
    given_up = at(state, "rejected") is not None or (bool(fallback) and fallback == at(state, "stable"))
    return at(state, "candidate") is None and given_up


def fallback_of(rollout: Json) -> str:
    """Return the revision that is stable once a rollback has finished; empty if no candidate is published.

    That is normally the current stable. If the rollout advances to a former stable, it is a rollback itself,
    and the result is its candidate.
    """
    state = at(rollout, "state")
    candidate = text(at(state, "candidate"))
    returns = not is_withdrawing_candidate(rollout) and candidate in sequence(at(state, "stables"))
    return candidate if returns or not candidate else text(at(state, "stable"))


def sort_subfolders(subfolders: Iterable[str], *, rolling_back: bool) -> list[str]:
    """Sort a workload's sub-folders: `capacity` before `traffic`, or the reverse while a candidate is
    withdrawn.
    """
    return sorted(subfolders, reverse=rolling_back)
