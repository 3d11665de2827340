"""Parse and serialize `rollout.yaml`, the file that stores a workload's rollout state.

Two checksums protect it. The seal covers `state`, which only the service may write: a file whose seal does
not match is rejected. The fence is a sequence number plus a digest of the workload's whole folder. It changes
with every commit, so an outdated gate causes a merge conflict and manual edits can be detected.
"""

import dataclasses
import hashlib
import re
from collections.abc import Mapping
from functools import cache
from typing import cast

from pydantic import TypeAdapter, ValidationError

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.load_errors import Unreadable
from gitops_rollout.api.documents.single_document import load_single
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.semantics.canonical import canonical_bytes
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.approvals import Approval
from gitops_rollout.planner.state.format_version import FORMAT
from gitops_rollout.planner.state.model import OLDEST_FORMAT, RENDERER, Crash, Fence, RolloutFile, State
from gitops_rollout.workloads.values import without

NAME = "rollout.yaml"
API_VERSION = "gitops-rollout.io/v1alpha1"
_FENCE = re.compile(rb"^fence: .*\n", re.MULTILINE)
_OPTIONAL_FIELDS = {
    "routed",
    "graphs",
    "bindings",
    "released",
    "turns",
    "orphans",
    "controller",
    "verdicts",
    "health",
    "resumed",
    "autoscaling",
    "planned",
    "unparked",
    "immediate",
    "promoted",
    "stableAnswers",
    "quietSteps",
    "loadTests",
    "undecided",
    "approvedOnce",
    "superseded",
    "rewound",
    "changedVectors",
    "changedAnswers",
    "formerSizes",
    "postponed",
    "deadlines",
    "origin",
    "kept",
    "forced",
    "selectedAlone",
    "affectsClients",
    "waking",
    "earlyTraffic",
    "brokenStable",
    "queued",
    "lostStable",
    "hungStable",
    "vetoes",
    "vetoedOffer",
    "unplacedStable",
}
"""Fields that the first files lack. They are omitted when empty, so that those files keep their seals."""
_OPTIONAL_GRAPH_FIELDS = (
    "workers",
    "holds",
    "contracts",
    "released",
    "omittedLabels",
    "standsFor",
    "stopsStable",
    "serves",
    "podSelector",
    "liveCount",
)
_OPTIONAL_PROBE_FIELDS = (
    "testRequests",
    "load_test",
    "samples",
    "answered",
    "readings",
    "sound",
    "grades",
    "vectors",
    "vectorsChanged",
    "forms",
    "answer_changes",
    "openPorts",
    "promptTokens",
    "modelReports",
    "context_length",
    "compare_answers",
    "logprobs",
    "texts",
    "failsOnLogprobs",
    "sketches",
    "refusedFields",
)
_OPTIONAL_NESTED_FIELDS = {
    "rejected": ("said", "unhealthy"),
    "health": ("watched", "waitingSince", "nodes", "disruptedAt", "blockedSince", "firstSoak", "failedCheck"),
    "since": (
        "progress",
        "traffic",
        "paused",
        "pausedSeconds",
        "pauses",
        "unsynced",
        "began",
        "clearSeconds",
        "idle",
    ),
    "published": ("emptied", "failing", "awaitsPods", "diverted", "groups", "goal"),
    "routed": ("removed", "services"),
    "withdraw": ("unlisted",),
    "held": ("temporary",),
    "postponed": ("shortage",),
    "promoted": ("pipelines",),
}


class BadRolloutFile(Exception):
    """The rollout file is missing, damaged, or belongs to another workload."""


class NewerRolloutFile(BadRolloutFile):
    """A newer release wrote the rollout file, so this release must not interpret it."""


def compute_seal(state: State) -> str:
    """Compute the checksum that reveals manual edits of `state`."""
    return _hash_state(as_json(state))


def _hash_state(state_json: Object) -> str:
    return hashlib.sha256(b"gitops-rollout/seal\n" + canonical_bytes(state_json)).hexdigest()


def as_json(value: State | Approval) -> Object:
    """Convert to JSON as stored: top-level fields in declaration order, nested keys sorted."""
    members = ((name, _to_json(getattr(value, name))) for name in _field_names(value))
    result = {name: member for name, member in members if name not in _OPTIONAL_FIELDS or member}
    if graphs := sequence(result.get("graphs")):
        result["graphs"] = [_omit_empty(mapping(graph), _OPTIONAL_GRAPH_FIELDS) for graph in graphs]
    if routed := mapping(result.get("routed")):
        pools: Object = {
            name: [_stored_pool(mapping(pool)) for pool in sequence(routed[name])]
            for name in ("pools", "retiring", "removed")
        }
        services: Json = [
            _omit_empty(mapping(each), ("registration", "joining")) for each in sequence(routed["services"])
        ]
        result["routed"] = _omit_empty({**routed, **pools, "services": services}, ("replaced",))
    if planned := mapping(result.get("planned")):
        result["planned"] = {name: _stored_counts(mapping(records)) for name, records in planned.items()}
    for name, optional in _OPTIONAL_NESTED_FIELDS.items():
        if member := mapping(result.get(name)):
            result[name] = _omit_empty(member, optional)
    return result


def _stored_counts(records: Object) -> Object:
    return {name: _omit_empty(mapping(record), ("atLeast",)) for name, record in records.items()}


def _stored_pool(pool: Object) -> Object:
    picker = _omit_empty(mapping(pool["picker"]), ("template",)) or None
    return _omit_empty({**pool, "picker": picker}, ("server",))


def _omit_empty(value: Object, optional: tuple[str, ...]) -> Object:
    return without(value, tuple(name for name in optional if not value.get(name)))


def serialize_rollout_file(file: RolloutFile) -> bytes:
    """Serialize a rollout file. The seal is recomputed, and `file.seal` is ignored."""
    state = as_json(file.state)
    document: Object = {
        "apiVersion": API_VERSION,
        "kind": "Rollout",
        "metadata": {"name": file.key.name, "namespace": file.key.namespace},
        "fence": str(file.fence),
        "approved": as_json(file.approved) if file.approved else None,
        "state": state,
        "seal": _hash_state(state),
    }
    return emit(document, sort=False).encode()


def render_fenced_folder(file: RolloutFile, other_files: Mapping[str, bytes]) -> dict[str, bytes]:
    """Return all files of a workload's folder, with the fence's digest computed from their content.

    `other_files` holds everything but `rollout.yaml`, by relative path. `file.fence.seq` is kept.
    """
    files = {**other_files, NAME: serialize_rollout_file(file)}
    fence = Fence(file.fence.seq, folder_digest(files))
    files[NAME] = _FENCE.sub(f"fence: {fence}\n".encode(), files[NAME], count=1)
    return files


def folder_digest(files: Mapping[str, bytes]) -> str:
    """Compute the fence's digest: 10 hex digits over all files, excluding the fence line itself."""
    hasher = hashlib.sha256()
    for path in sorted(files):
        content = _FENCE.sub(b"", files[path], count=1) if path == NAME else files[path]
        hasher.update(f"{path}\0{hashlib.sha256(content).hexdigest()}\n".encode())
    return hasher.hexdigest()[:10]


def parse_rollout_file(key: WorkloadKey, files: Mapping[str, bytes]) -> RolloutFile:
    """Parse the rollout file in one version of a workload's folder, or raise `BadRolloutFile`."""
    if NAME not in files:
        raise BadRolloutFile("there is no rollout.yaml")
    document = _parse_document(files[NAME])
    if (at(document, "metadata", "name"), at(document, "metadata", "namespace")) != (key.name, key.namespace):
        raise BadRolloutFile("it belongs to another workload")
    for name, supported in (("format", FORMAT), ("renderer", RENDERER)):
        stored = at(document, "state", name)
        if isinstance(stored, int) and stored > supported:
            raise NewerRolloutFile(
                f"its {name} is {stored}, this version writes {supported}: run the newer version"
            )
    if at(document, "state", "format") not in range(OLDEST_FORMAT, FORMAT + 1):
        raise BadRolloutFile(
            f"its format is {at(document, 'state', 'format')!r}, "
            f"this version reads {OLDEST_FORMAT} to {FORMAT}"
        )
    try:
        state = _state_adapter().validate_python(document["state"])
        _ = state.accepted.parsed_policy  # fail here if the stored policy cannot be parsed
        fence = Fence.parse(text(document.get("fence")))
    except (ValidationError, ValueError) as error:
        reason = " ".join(str(error).split())[:200]
        raise BadRolloutFile(f"it cannot be read: {reason}") from error
    sealed = compute_seal(state)
    if text(document.get("seal")) != sealed or state.workload.kind != key.kind:
        raise BadRolloutFile("its content does not match its checksum (seal)")
    return RolloutFile(key, fence, _parse_approval(document.get("approved")), state, sealed, files)


def highest_seq(files: Mapping[str, bytes]) -> int:
    """Return the highest sequence number in a rollout file, even a damaged one, so it is not reused."""
    try:
        document = _parse_document(files.get(NAME, b""))
    except BadRolloutFile:
        return 0
    fence = re.match(r"[0-9]{1,12}", text(document.get("fence")))
    seq = at(document, "state", "seq")
    return max(int(fence[0]) if fence else 0, seq if isinstance(seq, int) else 0)


@cache
def _state_adapter() -> TypeAdapter[State]:
    """Build the validator on first use, because many commands never read a rollout file."""
    return TypeAdapter(State)


@cache
def _approval_adapter() -> TypeAdapter[Approval]:
    return TypeAdapter(Approval)


def _parse_approval(value: Json) -> Approval | None:
    # Users can edit this field. A malformed value counts as no approval.
    try:
        return _approval_adapter().validate_python(value)
    except ValidationError:
        return None


def _parse_document(raw: bytes) -> Object:
    try:
        value = load_single(raw)
    except Unreadable as error:
        raise BadRolloutFile(error.problem.message) from error
    if value is None:
        raise BadRolloutFile("it is not one document")
    return mapping(value)


def _to_json(value: object) -> Json:
    """Convert a value to JSON, sorting the keys of all mappings."""
    if isinstance(value, str):
        return str(value)  # also converts a StrEnum
    if value is None or isinstance(value, int):
        return value
    if isinstance(value, float):
        # YAML writes 1.0 and 1 alike, so the seal must treat them alike.
        return int(value) if value.is_integer() else value
    if isinstance(value, dict):
        return {name: _to_json(value[name]) for name in sorted(value)}
    if isinstance(value, (list, tuple)):
        return [_to_json(member) for member in value]
    fields = {name: _to_json(getattr(value, name)) for name in sorted(_field_names(value))}
    return _omit_empty(
        fields, ("failedProbe", "detail") if isinstance(value, Crash) else _OPTIONAL_PROBE_FIELDS
    )


def _field_names(value: object) -> list[str]:
    return [field.name for field in dataclasses.fields(cast("State", value))]
