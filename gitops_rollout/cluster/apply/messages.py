"""Error and warning messages about objects that were not applied or pruned.

Most messages end with a command that resolves the problem. Text from the cluster is masked and shortened
before it is quoted.
"""

import shlex
from dataclasses import dataclass
from shlex import quote

from gitops_rollout.api.json_values import Json
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.masking import mask_text
from gitops_rollout.cluster.apply.inventory import MANAGER
from gitops_rollout.cluster.apply.ownership import Owner
from gitops_rollout.cluster.apply.results import Refusal
from gitops_rollout.output.object_names import ObjectName

FORCE_APPLY_COMMAND = f"kubectl apply --server-side --force-conflicts --field-manager={MANAGER} -f"
NOT_ADOPTED, LIVE_DIFFERS, FIELD_OWNED = "NOT_ADOPTED", "LIVE_DIFFERS", "FIELD_OWNED"
OWNED_ELSEWHERE, NOT_ALLOWED = "OWNED_ELSEWHERE", "NOT_ALLOWED"
_MAX_QUOTE_LENGTH = 400
_SCALERS = ("kube-controller-manager", "keda-operator", "horizontal-pod-autoscaler")
_SCALE_HINT = "To leave it to an autoscaler, write replicasFrom: Cluster into the policy."


@dataclass(frozen=True, slots=True)
class MessageSubject:
    """An object as messages refer to it: its file in the output branch, its name and its workload."""

    file: str
    name: ObjectName
    workload: str = ""
    """The workload as typed on the command line, such as `ms/chat -n serving`; empty for a pass-through
    object.
    """

    @property
    def force_apply_command(self) -> str:
        """The shell command that force-applies the object, taking over its fields."""
        return (
            f"gitops-rollout render {self.workload} | {FORCE_APPLY_COMMAND} -"
            if self.workload
            else f"{FORCE_APPLY_COMMAND} {self.file}"
        )

    def problem(self, code: str, message: str, path: str = "") -> Problem:
        """Build a problem located in the object's file."""
        return Problem(self.file, path=path, code=code, message=message)


def apply_refused(subject: MessageSubject, refusal: Refusal, manifest: Json = None) -> Problem:
    """Report a rejected apply: the first field conflict, or else the server's message."""
    if not refusal.conflicts:
        return subject.problem(
            "NOT_TAKEN",
            f"the API server refuses {subject.name}: {_quote_refusal(subject, refusal, manifest)}",
        )
    path, owner = refusal.conflicts[0]
    more = f", and {len(refusal.conflicts) - 1} more fields have owners" if len(refusal.conflicts) > 1 else ""
    hint = f" {_SCALE_HINT}" if path.endswith("replicas") and owner in _SCALERS else ""
    message = (
        f"{sanitize_cluster_text(owner)} owns this field of {subject.name} in the cluster{more}. "
        "The change waits, because "
        f"only a rollback overrides other managers.{hint} To take the field back: "
        f"{subject.force_apply_command}"
    )
    return subject.problem(FIELD_OWNED, message, sanitize_cluster_text(path))


def _quote_refusal(subject: MessageSubject, refusal: Refusal, manifest: Json) -> str:
    """Quote a refusal, unless it concerns a Secret: then it may hold the Secret's values."""
    if subject.name.kind == "Secret":
        return "its response is redacted"
    return sanitize_cluster_text(mask_text(refusal.message, manifest=manifest))


def count_kept(subject: MessageSubject, path: str, live: int, published: int) -> Problem:
    """Warn that a rollback kept a replica count that was set in the cluster."""
    message = (
        f"{subject.name} was scaled to {live} in the cluster, and the branch has {published}. "
        f"The rollback keeps {live}; the next rollout waits until both agree. "
        f"Put the count into the source. {_SCALE_HINT} To take the field back: {subject.force_apply_command}"
    )
    return subject.problem("SCALE_KEPT", message, sanitize_cluster_text(path))


def field_overwritten(subject: MessageSubject, path: str, manager: str) -> Problem:
    """Warn that a rollback took a field from another manager."""
    message = (
        f"{sanitize_cluster_text(manager)} had changed this field of {subject.name}; "
        "the rollback has overwritten it"
    )
    return subject.problem("FIELD_OVERWRITTEN", message, sanitize_cluster_text(path))


def owned_elsewhere(subject: MessageSubject, owner_id: str, owner: Owner | None) -> Problem:
    """Report an object of another pipeline. `owner` is None if that pipeline's inventory is not visible."""
    pipeline = (
        f"pipeline {owner.pipeline} ({owner.repository}, {owner.branch}:{owner.root})"
        if owner
        else "another pipeline"
    )
    message = (
        f"{subject.name} belongs to {sanitize_cluster_text(pipeline)} and stays as it is. "
        "Rename it or remove it from this "
        "source. To take it over: "
        f"gitops-rollout adopt --take --from {quote(sanitize_cluster_text(owner_id))}"
    )
    return subject.problem(OWNED_ELSEWHERE, message)


def not_adopted(subject: MessageSubject) -> Problem:
    """Report that another tool has already applied an identical object."""
    message = (
        f"{subject.name} is already in the cluster and identical, but another tool applied it. To adopt all "
        "such objects without a restart: gitops-rollout adopt --take"
    )
    return subject.problem(NOT_ADOPTED, message)


def live_differs(subject: MessageSubject, path: str) -> Problem:
    """Report that another tool has applied a different object under the same name."""
    message = (
        f"{subject.name} is already in the cluster and differs; another tool applied it. It stays as it is. "
        f"Make the source match it, or overwrite it: {subject.force_apply_command}"
    )
    return subject.problem(LIVE_DIFFERS, message, sanitize_cluster_text(path))


def not_allowed(subject: MessageSubject, why: str) -> Problem:
    """Report an object that the pipeline's restriction forbids."""
    return subject.problem(NOT_ALLOWED, f"{subject.name} is not applied: {why}")


def cluster_ahead(subject: MessageSubject, live: int, published: int) -> Problem:
    """Report that the live object's change number (its `seq` annotation) is higher than the branch's."""
    message = (
        f"the cluster holds change {live} of {subject.name}, but the branch has change {published}. An older "
        "change is never applied. The next pass tries again"
    )
    return subject.problem("CLUSTER_AHEAD", message)


def stop_unrecorded(subject: MessageSubject) -> Problem:
    message = f"{subject.name} has an emergency stop that the branch lacks. The next pass records it"
    return subject.problem("CLUSTER_AHEAD", message)


def changed_concurrently(subject: MessageSubject) -> Problem:
    """Report that an object changed between being read and being written."""
    message = f"{subject.name} changed during this pass and stays untouched. The next pass tries again"
    return subject.problem("CLUSTER_AHEAD", message)


def left_behind(subject: MessageSubject, why: str) -> Problem:
    """Report that an object stays in the cluster although its file is gone."""
    namespace = ["-n", subject.name.namespace] if subject.name.namespace else []
    kind = f"{subject.name.kind}.{subject.name.group}" if subject.name.group else subject.name.kind
    command = shlex.join(["kubectl", "delete", kind.lower(), subject.name.name, *namespace])
    return subject.problem(
        "LEFT_BEHIND",
        f"{subject.name} has left the branch but stays in the cluster: {why}. To remove it: {command}",
    )


def deletion_refused(subject: MessageSubject, refusal: Refusal) -> Problem:
    """Report a deletion that RBAC or an admission rule refused."""
    return left_behind(
        subject, f"the API server refuses to delete it ({_quote_refusal(subject, refusal, None)})"
    )


def sanitize_cluster_text(untrusted: str) -> str:
    """Make untrusted text from the cluster safe to print: masked, shortened, without control characters."""
    line = "".join(letter if letter.isprintable() else " " for letter in mask_text(untrusted))
    return line if len(line) <= _MAX_QUOTE_LENGTH else f"{line[:_MAX_QUOTE_LENGTH]}…"
