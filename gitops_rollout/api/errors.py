"""The exceptions that can stop a pass (one poll-and-reconcile run), grouped by whether a retry can help.

    RolloutError
    ├── Terminal     a retry cannot help; a person must act:
    │                BadSettings, BranchProtected, CredentialsRefused, RepositoryUnfit, NotSigned,
    │                Refused, ForgeRefused
    └── Transient    a retry is likely to help:
                     PushRejected, RemoteUnavailable, CloneBusy, CloneDamaged, ClusterUnavailable,
                     MetricsUnavailable, ForgeUnavailable, ForgeChanged, ReceiverUnavailable

An invalid spec affects only its own workload, so it is reported as a `Problem` instead of raised.
"""


class RolloutError(Exception):
    """Base class of all expected errors. `reason` is the code under which the error is reported."""

    reason = "RolloutError"


class Terminal(RolloutError):
    """A retry fails the same way until a person acts."""


class Transient(RolloutError):
    """Trying again later is likely to help."""


class BadSettings(Terminal):
    """The command line or the settings file asks for something that cannot be done (exit code 2)."""

    reason = "BadSettings"


class BranchProtected(Terminal):
    """The server rejects our pushes to this branch.

    No pull request for a rollout step is opened until it accepts them, because the service could neither
    follow up on a merge nor roll back.
    """

    reason = "BranchProtected"


class CredentialsRefused(Terminal):
    """The server requires credentials that we lack, or rejects those that we sent."""

    reason = "CredentialsRefused"


class RepositoryUnfit(Terminal):
    """The repository exists but cannot be used in its current state. The message explains the fix."""

    reason = "RepositoryUnfit"


class NotSigned(Terminal):
    """A commit cannot be signed as the settings require, so it is not pushed."""

    reason = "NotSigned"


class Refused(Terminal):
    """A user's command is not possible now. The message explains why, and what is possible instead."""

    reason = "Refused"


class ForgeRefused(Terminal):
    """The forge rejects an API request until a person fixes a token, a permission or a setting."""

    reason = "ForgeRefused"


class ForgeForbidden(ForgeRefused):
    """The forge refuses our token, or the account lacks a permission, so similar requests fail too."""


class PushRejected(Transient):
    """Another writer has moved a ref since it was read. Read it again and plan again."""

    reason = "PushRejected"


class RemoteUnavailable(Transient):
    """The repository cannot be reached, or does not answer in time."""

    reason = "RemoteUnavailable"


class CloneDamaged(Transient):
    """The local clone is unusable. It is only a cache, and is recreated."""

    reason = "CloneDamaged"


class CloneBusy(Transient):
    """Another process has locked the local clone, and releases it when its pass ends."""

    reason = "CloneBusy"


class ReceiverUnavailable(Transient):
    """A receiver did not accept a notification. Delivery is retried later."""

    reason = "ReceiverUnavailable"


class ClusterUnavailable(Transient):
    """The cluster cannot be reached or did not answer, so its state is unknown."""

    reason = "ClusterUnavailable"


class NotReadable(ClusterUnavailable):
    """The cluster answers, but one kind cannot be read: permission is missing, or the kind is not served."""


class MetricsUnavailable(Transient):
    """The metrics server cannot be queried now, so the results of checks are unknown."""

    reason = "MetricsUnavailable"


class NoAnswer(MetricsUnavailable):
    """The metrics server responds, but could not evaluate this query, or only partially."""


class ForgeUnavailable(Transient):
    """The forge does not answer, or is rate-limiting us.

    `retry_after` is the number of seconds that it asks us to wait; None if it names none.
    """

    reason = "ForgeUnavailable"

    def __init__(self, message: str, retry_after: float | None = None) -> None:
        super().__init__(message)
        self.retry_after = retry_after


class ForgeChanged(Transient):
    """Something on the forge has changed since it was read. Read it again."""

    reason = "ForgeChanged"


class NotPermitted(NotReadable):
    """The account lacks a permission, so waiting does not help."""


class NotServed(NotReadable):
    """The cluster does not serve this kind, so it certainly has no such objects."""


class UnknownWorkload(LookupError):
    """A command names a workload that the pipeline does not have. The caller reports it to the user.

    `alike` lists the workloads with the same name, in the form that users type.
    """

    def __init__(self, alike: list[str]) -> None:
        super().__init__("there is no such workload in this pipeline")
        self.alike = alike
