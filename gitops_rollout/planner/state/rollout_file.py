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

from pydantic import TypeAdapter, ValidationError

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.load_errors import Unreadable
from gitops_rollout.api.documents.scalars import int_if_whole
from gitops_rollout.api.documents.single_document import load_single
from gitops_rollout.api.json_values import Json, Object, at, mapping, text
from gitops_rollout.api.policy.fields import StoredModel
from gitops_rollout.api.semantics.canonical import canonical_bytes
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.approvals import Approval
from gitops_rollout.planner.state.format_version import FORMAT
from gitops_rollout.planner.state.migrations import BadRolloutFile, migrate, read_format
from gitops_rollout.planner.state.model import Fence, RolloutFile, State
from gitops_rollout.workloads.values import without

NAME = "rollout.yaml"
API_VERSION = "gitops-rollout.io/v1alpha1"
_FENCE = re.compile(rb"^fence: .*\n", re.MULTILINE)


def serialize_rollout_file(file: RolloutFile) -> bytes:
    """Serialize a rollout file in the current format. The seal is recomputed, and `file.seal` is ignored."""
    state = {"format": FORMAT, **without(_fields_to_json(file.state), ("inherited",))}
    document: Object = {
        "apiVersion": API_VERSION,
        "kind": "Rollout",
        "metadata": {"name": file.key.name, "namespace": file.key.namespace},
        "fence": str(file.fence),
        "approved": _fields_to_json(file.approved) if file.approved else None,
        "state": state,
        "seal": _compute_seal(state),
    }
    return emit(document, sort=False).encode()


def add_approval(raw: bytes, approval: Approval) -> bytes:
    """Put a gate's approval into a rollout file. The state stays as it is stored, in any format."""
    return emit({**_parse_document(raw), "approved": _fields_to_json(approval)}, sort=False).encode()


def render_fenced_folder(raw: bytes, seq: int, other_files: Mapping[str, bytes]) -> dict[str, bytes]:
    """Return all files of a workload's folder, with the fence in the rollout file `raw` computed from them.

    `other_files` holds everything but `rollout.yaml`, by relative path.
    """
    files = {**other_files, NAME: raw}
    files[NAME] = _FENCE.sub(f"fence: {Fence(seq, folder_digest(files))}\n".encode(), raw, count=1)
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
    stored, seal = mapping(document.get("state")), text(document.get("seal"))
    number = read_format(stored)
    try:
        state = _state_adapter().validate_python(migrate(stored, number), extra="forbid")
        _ = state.accepted.parsed_policy  # fail here if the stored policy cannot be parsed
        fence = Fence.parse(text(document.get("fence")))
    except (ValidationError, ValueError) as error:
        reason = " ".join(str(error).split())[:200]
        raise BadRolloutFile(f"it cannot be read: {reason}") from error
    if seal != _compute_seal(stored) or state.workload.kind != key.kind:
        raise BadRolloutFile("its content does not match its checksum (seal)")
    return RolloutFile(key, fence, _parse_approval(document.get("approved")), state, seal, files)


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


def _compute_seal(stored: Object) -> str:
    """Compute the checksum that reveals manual edits of the stored state."""
    return hashlib.sha256(b"gitops-rollout/seal\n" + canonical_bytes(stored)).hexdigest()


def _fields_to_json(value: object) -> Object:
    """Convert a dataclass to JSON, in the order of its fields. Fields at an empty default are omitted."""
    result: Object = {}
    cls: type = type(value)
    for name, default in _list_defaults(cls):
        if (member := getattr(value, name)) or member != default:
            result[name] = _to_json(member)
    return result


@cache
def _list_defaults(cls: type) -> list[tuple[str, object]]:
    return [
        (field.name, field.default_factory() if callable(field.default_factory) else field.default)
        for field in dataclasses.fields(cls)
    ]


def _to_json(value: object) -> Json:
    """Convert a value to JSON, sorting the keys of all mappings."""
    if isinstance(value, str):
        return str(value)  # also converts a StrEnum
    if value is None or isinstance(value, int):
        return value
    if isinstance(value, float):
        # YAML writes 1.0 and 1 alike, so the seal must treat them alike.
        return int_if_whole(value)
    if isinstance(value, dict):
        return {name: _to_json(value[name]) for name in sorted(value)}
    if isinstance(value, (list, tuple)):
        return [_to_json(member) for member in value]
    fields = value.to_json() if isinstance(value, StoredModel) else _fields_to_json(value)
    return dict(sorted(fields.items()))
