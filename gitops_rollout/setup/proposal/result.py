"""The request that `init` gets, and the proposal that it returns."""

import shlex
from collections.abc import Mapping, Sequence, Set
from dataclasses import asdict, dataclass, field

from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.policy.policy import GateMode
from gitops_rollout.api.policy.short_form import SHORT_CAPACITY
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.parsing import read_settings
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.setup.proposal.advice import ProposedCanary
from gitops_rollout.setup.proposal.home import HomeChoice
from gitops_rollout.source.derivation.routes import GatewayChoice
from gitops_rollout.source.passthrough.sync_review import SyncHold


@dataclass(frozen=True, slots=True)
class Request:
    """The user's choices. They take precedence over anything that is detected."""

    pipeline: Object
    """The fields that all pipelines of the settings share."""
    paths: tuple[str, ...] = ()
    clusters: Mapping[str, Object] = field(default_factory=dict)
    """The `cluster` setting by pipeline. The name "" stands for all other pipelines."""
    gateway: GatewayChoice = field(default_factory=GatewayChoice)
    automatic: bool = False
    proposes_policies: bool = True
    writes_files: bool = True
    """Whether the proposed files are written. If not, the settings must work without them."""
    applies: bool = False
    """Whether the pipelines that have a cluster apply their output to it."""
    has_checkout: bool = True
    """Whether new files go straight into a working tree of the source."""
    names_output: bool = False
    """Whether both repositories were named, as in a script that goes on to run a plain `once`."""
    frontends: tuple[str, ...] = ()
    """The components of graphs that new routes lead to."""
    approves_once: bool = False
    spare_gpus: int | None = None
    accepts_downtime: bool = False
    fetches_charts: bool = False
    """Whether chart repositories that the settings do not allow yet may be contacted."""
    settings: Object = field(default_factory=dict)
    """The existing settings, if any."""
    extends: bool = False
    """Whether their pipelines stay as they are, apart from new folders."""
    first: str = ""
    """The production pipeline that gets a change before the others."""
    prometheus: Mapping[str, str] = field(default_factory=dict)
    """The URL by pipeline, with "" as in `clusters`."""
    prometheus_labels: Mapping[str, Object] = field(default_factory=dict)
    """The setting `metrics.matchLabels` by pipeline, with "" as in `clusters`."""
    sync_clusters: Mapping[str, Object] = field(default_factory=dict)
    """The setting `syncCluster` by pipeline, with "" as in `clusters`."""
    home: HomeChoice = field(default_factory=HomeChoice)
    _refuses_downtime: bool = False

    @property
    def gate(self) -> GateMode | None:
        """The kind of gate that the user has asked for, if any."""
        if self.automatic:
            return GateMode.AUTOMATIC
        return GateMode.ONCE if self.approves_once else None

    @property
    def pipelines(self) -> Sequence[Pipeline]:
        """The existing pipelines."""
        return read_settings(self.settings).pipelines if self.settings else ()


@dataclass(frozen=True, slots=True)
class WorkloadProposal:
    """The outcome for one accepted workload."""

    pipeline: str
    key: WorkloadKey
    canary: ProposedCanary | None
    """None if the workload keeps the policy that it has."""
    file: str = ""
    objections: tuple[str, ...] = ()
    """The reasons why better rollouts are not possible."""
    live: str = ""
    """Its state in the cluster, if one was read."""

    def to_json(self) -> Object:
        """Describe it for `init -o json`."""
        canary = self.canary or ProposedCanary(key=self.key)
        return {
            "pipeline": self.pipeline,
            "namespace": self.key.namespace,
            "kind": self.key.kind,
            "name": self.key.name,
            "file": self.file or None,
            "derived": canary.derived,
            "canary": bool(canary.steps),
            "steps": [step.to_json() for step in canary.steps],
            "engine": canary.checks.engine.value if canary.checks else None,
            "surgeGpus": canary.surge.gpus,
            "capacity": SHORT_CAPACITY.shorten(canary.capacity.to_json()),
            "lacksRoom": canary.lacks_room,
            "merges": canary.merges,
            "notes": [
                *filter(None, (self.live, *self.objections, *canary.notes)),
                *(canary.route.notes if canary.route else ()),
            ],
        }


@dataclass(frozen=True, slots=True)
class Evidence:
    """The reason why a pipeline reads a folder, or has a new ChartRelease."""

    pipeline: str
    path: str
    reason: str


@dataclass(frozen=True, slots=True)
class LeftOut:
    """A workload that is in no pipeline, or a model server that gets no rollout."""

    path: str
    """Its file, folder or chart."""
    reason: str
    key: WorkloadKey | None = None
    """None if its name cannot be read."""
    commands: tuple[str, ...] = ()
    """The shell commands that fetch or vendor its chart."""

    def to_json(self) -> Object:
        """Describe it for `init -o json`."""
        kind, name = (self.key.kind, self.key.name) if self.key else (None, None)
        commands: Object = {"commands": [*self.commands]} if self.commands else {}
        return {"path": self.path, "kind": kind, "name": name, "reason": self.reason, **commands}


@dataclass(frozen=True, slots=True)
class Proposal:
    """The settings, the new files of the source, and the explanation of both."""

    settings: Object
    files: Mapping[str, str] = field(default_factory=dict)
    """The content of each new file, by its path in the source."""
    workloads: tuple[WorkloadProposal, ...] = ()
    found: tuple[str, ...] = ()
    assumed: tuple[str, ...] = ()
    to_do: tuple[str, ...] = ()
    problems: tuple[Problem, ...] = ()
    """The refusals of the user's own files."""
    evidence: tuple[Evidence, ...] = ()
    left_out: tuple[LeftOut, ...] = ()
    probed_ports: Mapping[str, Set[tuple[str, int]]] = field(default_factory=dict)
    """The namespaces and pod ports that probes call, by pipeline."""
    unlabelled: tuple[str, ...] = ()
    """The pipelines whose series in a shared Prometheus were not found."""
    _manual_syncs: Mapping[str, Sequence[SyncHold]] = field(default_factory=dict)
    """By pipeline, the holds for a manual sync or for pruning that is off."""
    _edits: Mapping[str, str] = field(default_factory=dict)
    """The new content of the user's own files, by their paths in the source."""
    _resolved: Mapping[str, Sequence[SyncHold]] = field(default_factory=dict)
    """By pipeline, the holds that those edits end. The cluster may not have synced them yet."""

    def _describe_manual_syncs(self) -> str:
        holds = (hold for found in self._manual_syncs.values() for hold in found)
        owners = dict.fromkeys(f"{hold.origin.kind}/{hold.origin.name}" for hold in holds)
        return (
            f"Today, syncs or deletions wait for a person in {first_few([*owners])}. After the hand-over, "
            "objects other than workloads are applied, and deleted when they leave Git, without a gate."
        )

    def _accept_option(self, *pipelines: str) -> str:
        """Return the option with which `adopt --take` passes these holds; empty if there are none."""
        found = (self._manual_syncs, self._resolved)
        ids = dict.fromkeys(hold.id for name in pipelines for holds in found for hold in holds.get(name, ()))
        return f" --accept {shlex.quote(','.join(ids))}" if ids else ""

    def to_json(self) -> Object:
        """Describe it for `init -o json`, without the settings."""
        refused: list[Json] = [str(problem) for problem in self.problems]
        return {
            "files": dict(self.files),
            **({"edits": dict(self._edits)} if self._edits else {}),
            "workloads": [workload.to_json() for workload in self.workloads],
            "found": [*self.found],
            "assumed": [*self.assumed],
            "toDo": [*self.to_do],
            "refused": refused,
            "evidence": [asdict(evidence) for evidence in self.evidence],
            "leftOut": [workload.to_json() for workload in self.left_out],
        }
