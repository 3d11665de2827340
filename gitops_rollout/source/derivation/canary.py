"""One way to roll out a workload, and the policy fields that express it."""

from dataclasses import dataclass, field

from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.policy.policy import GateMode, Proof, ReplicasFrom
from gitops_rollout.api.policy.probe import PROBE
from gitops_rollout.api.policy.short_form import SHORT_CAPACITY
from gitops_rollout.api.policy.soak import AUTO
from gitops_rollout.api.policy.strategy import UNLIMITED, Capacity, Strategy, is_parallel
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.source.derivation.checks import Checks
from gitops_rollout.source.derivation.routes import Route
from gitops_rollout.source.derivation.steps import ProposedStep, Size
from gitops_rollout.source.derivation.subject import Subject

SOAK = "10m"
STRICT_PROBE: Object = {"preset": PROBE, "maxRatio": 2}
"""For a policy that limits latencies relative to stable's, and would stop such a candidate later anyway."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Canary:
    """Without steps, all replicas are updated after one gate."""

    key: WorkloadKey
    strategy: Strategy | None = None
    """None for the update that the workload's controller makes itself."""
    steps: tuple[ProposedStep, ...] = ()
    route: Route | None = None
    checks: Checks | None = None
    has_probe: bool = False
    capacity: Capacity = UNLIMITED
    size: Size = field(default_factory=Size)
    surge: Size = field(default_factory=Size)
    lacks_room: bool | None = None
    """None if the spare GPUs are unknown."""
    needs_downtime: bool = False
    """Whether it lacks room, and accepted downtime would make that room."""
    notes: tuple[str, ...] = ()

    @property
    def is_parallel(self) -> bool:
        return is_parallel(self.strategy)

    @property
    def keeps_name(self) -> bool:
        return self.strategy is Strategy.RECREATE

    @property
    def selected(self) -> str:
        """The component that its Service route selects; empty without such a route."""
        return self.route.selected if self.route is not None else ""

    def list_checks(self) -> list[Json]:
        """Return the checks as a policy has them."""
        presets = self.checks.to_json() if self.checks else []
        return [*presets, *([STRICT_PROBE if presets else PROBE] if self.has_probe else [])]

    def to_fields(self, subject: Subject) -> Object:
        """Return the fields that the subject's documents leave out, as a RevisionRollout would have them."""
        is_observed = subject.has_cluster_proof
        fields: dict[str, tuple[str, Json]] = {
            "strategy": ("strategy", self.strategy and self.strategy.value),
            "steps": ("steps", [step.to_json() for step in self.steps]),
            "soak": ("soak", self._choose_soak(subject)),
            "default_gate": ("gate", is_observed and "steps" not in subject.written and GateMode.ONCE.value),
            "default_checks": ("checks", self.list_checks()),
            "capacity": ("capacity", not self.keeps_name and SHORT_CAPACITY.shorten(self.capacity.to_json())),
            **list_standing_fields(subject),
        }
        derived = {name: value for field, (name, value) in fields.items() if field not in subject.written}
        route = self.route.fields if self.route is not None else {}
        return {name: value for name, value in (derived | route).items() if value}

    def _choose_soak(self, subject: Subject) -> str:
        """Under Manual proof, a person decides when to go on, and only metrics need time."""
        written = subject.written.get("default_checks")
        measured = [check for check in written or () if not check.external]
        has_presets = self.checks is not None if written is None else bool(measured)
        if not subject.has_cluster_proof:
            return SOAK if has_presets else ""
        return AUTO if has_presets and all(check.preset for check in measured) else SOAK


def list_standing_fields(subject: Subject) -> dict[str, tuple[str, Json]]:
    """Return the name and value of the fields that also matter between rollouts, by attribute."""
    assumes_cluster = subject.has_cluster_proof and not subject.source.defaults_to_cluster_proof
    return {
        "proof": ("proof", assumes_cluster and Proof.CLUSTER.value),
        "replicas_from": ("replicasFrom", subject.is_autoscaled and ReplicasFrom.CLUSTER.value),
    }
