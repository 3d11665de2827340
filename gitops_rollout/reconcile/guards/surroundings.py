"""Everything outside the planner's input that a decision may consult.

The service implements these protocols with the real systems, and the simulator with its own world. A rule
asks only when it needs the answer, because most workloads are idle and a read may be a request.
"""

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Protocol

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.observe.attached_policies import PolicyReader
from gitops_rollout.cluster.observe.read_results import Listed, Live
from gitops_rollout.cluster.observe.senders import SenderReader
from gitops_rollout.output.listing import Output
from gitops_rollout.planner.plan import Plan
from gitops_rollout.planner.state.inputs import Desired, PlanInput
from gitops_rollout.reconcile.environments import EarlierEnvironments
from gitops_rollout.reconcile.guards.dry_run import JudgeStep
from gitops_rollout.reconcile.objects.passthrough import PassThrough
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.source.passthrough.pod_selectors import PodSelector
from gitops_rollout.source.passthrough.reference_index import ReferenceIndex
from gitops_rollout.source.passthrough.ways_in import SenderIndex
from gitops_rollout.workloads.protocol import Kind


class ClusterReader(Protocol):
    """The reads of a cluster that the rules make. `ClusterObserver` documents them."""

    @property
    def is_unreachable(self) -> bool: ...

    @property
    def check_version_mismatch(self) -> Callable[[Kind, Object], str]: ...

    @property
    def policies(self) -> PolicyReader: ...

    @property
    def senders(self) -> SenderReader: ...

    def read_crd(self, name: str) -> Live: ...

    def live(self, published: Object) -> Live: ...

    def pods(self, namespace: str, labels: Mapping[str, str]) -> Sequence[Object]: ...

    def list_if_allowed(self, api_version: str, kind: str, namespace: str) -> Listed: ...

    def list_pods_on(self, node: str) -> Listed: ...

    def get_if_allowed(self, api_version: str, kind: str, namespace: str, name: str) -> Live: ...

    def read_with_controller_revisions(
        self, kind: Kind, namespace: str, name: str
    ) -> tuple[Live, Listed]: ...


class GitView(Protocol):
    """The source and the output as one pass read them. `Snapshot` documents the members."""

    @property
    def source(self) -> Source: ...

    @property
    def output(self) -> Output: ...

    @property
    def passthrough(self) -> PassThrough: ...

    @property
    def sender_keys(self) -> Mapping[str, Sequence[ObjectKey]]: ...

    @property
    def pod_selectors(self) -> Sequence[PodSelector]: ...

    @property
    def references(self) -> ReferenceIndex: ...

    @property
    def senders(self) -> SenderIndex: ...

    def gates_of(self, key: WorkloadKey) -> Mapping[str, str]: ...


@dataclass(frozen=True, slots=True, kw_only=True)
class Surroundings:
    """The surroundings of one workload in one pass."""

    pipeline: Pipeline
    git: GitView
    observe: Callable[[PlanInput], tuple[PlanInput, Plan | None]]
    """Adds the facts from the cluster and from metrics. Also returns their plan, if it had to compute it."""
    cluster: ClusterReader | None = None
    """None if the pipeline has no cluster."""
    judge_step: JudgeStep | None = None
    """None if the pipeline makes no dry runs."""
    derive: Callable[[ClusterFacts | None], Desired] | None = None
    """Returns the workload's desired state with a newly derived policy."""
    earlier_environments: EarlierEnvironments = field(default_factory=EarlierEnvironments)
    unread_crds: Collection[str] = ()
    """The kinds that are validated against the bundled schema because the cluster's CRD is unknown."""
