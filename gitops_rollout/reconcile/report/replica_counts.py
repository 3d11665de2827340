"""The desired and routable replicas of each revision and component, as the status reports them."""

from dataclasses import dataclass

from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.reconcile.report.pass_report import WorkloadReport


@dataclass(frozen=True, slots=True)
class ComponentReplicas:
    """One component of a revision. `routable` is None if its pods could not be probed."""

    name: str
    desired: int
    routable: int | None

    def to_json(self) -> Object:
        """Serialize it, leaving out an unknown count."""
        routable: Object = {} if self.routable is None else {"routableReplicas": self.routable}
        return {"name": self.name, "desiredReplicas": self.desired, **routable}

    def __str__(self) -> str:
        return f"{self.name} {'?' if self.routable is None else self.routable}/{self.desired}"


@dataclass(frozen=True, slots=True)
class RevisionReplicas:
    """One revision that has published replicas."""

    id: str
    role: str
    """`stable`, `candidate`, or empty for a former revision whose object is still published."""
    backend: str
    """The kind and name of the object through which the route reaches it; empty without one."""
    components: tuple[ComponentReplicas, ...]

    def to_json(self) -> Object:
        """Serialize it, leaving out what is unknown or empty."""
        components: list[Json] = [component.to_json() for component in self.components]
        named = {"id": self.id, "role": self.role, "backend": self.backend}
        return {**{key: value for key, value in named.items() if value}, "components": components}


def count_revision_replicas(report: WorkloadReport) -> list[RevisionReplicas]:
    """Return the observed revisions, stable first. The list is empty if the cluster was not read."""
    # The cluster was compared with the output as it was before this pass.
    state, seen = report.previous_state or report.state, report.seen
    if state is None:
        return []
    roles = {state.candidate: "candidate", state.stable: "stable"}
    backends = {pool.revision: pool.item for pool in state.routed.pools} if state.routed else {}
    return [
        RevisionReplicas(
            revision,
            roles.get(revision, ""),
            backends.get(revision, ""),
            tuple(
                ComponentReplicas(name, desired, seen.serving_replicas.get(revision, {}).get(name))
                for name, desired in sorted(seen.desired_replicas[revision].items())
            ),
        )
        for revision in sorted(seen.desired_replicas, key=lambda name: (name != state.stable, name))
    ]
