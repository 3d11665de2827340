"""Describe the fields that a revision keeps, for gates, `status` and `diff`."""

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.json_values import sequence
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.planner.state.kept_fields import Keeping, KeptField
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.source.passthrough.edits.finder import key_of_kept
from gitops_rollout.source.passthrough.edits.keys import ENTRY_NAMES
from gitops_rollout.source.passthrough.selectors import SELECTS_NEW_PODS_ONLY

EDIT_DEFERRED = "EDIT_DEFERRED"


def build_warning(source: Source, namespace: str, kept: KeptField, *, holds: bool) -> Problem:
    key = key_of_kept(namespace, kept)
    place = (
        (source.passthrough.file(key), source.passthrough[key].document)
        if key in source.passthrough
        else ("", 0)
    )
    if not holds:
        return Problem(*place, code=EDIT_DEFERRED, message=_describe_kept(kept))
    message = f"{kept.title} {_describe_conflict(kept)}, so that edit and the rollout are held"
    return Problem(*place, code=SELECTS_NEW_PODS_ONLY, message=f"{message}. {_describe_safe_order(kept)}")


def build_hold(kept: KeptField) -> Hold:
    remedy = _describe_safe_order(kept)
    awaited = f"a change of {kept.title}, which {_describe_conflict(kept)}. {remedy}"
    return Hold(HoldKind.STABLE_NEEDED, awaited, (kept.title,), remedy=remedy)


def _describe_kept(kept: KeptField) -> str:
    if limits := kept.limits:
        cause = "has limits for replicas of another size" if limits.size else "got lower limits with new pods"
        effect = "by the same factor" if limits.size else "too"
        return (
            f"{kept.title} {cause}, so it keeps {limits.own.minimum} to {limits.own.maximum} replicas while "
            f"it scales {kept.revision}. A later edit of the limits changes these {effect}"
        )
    if kept.field == ENTRY_NAMES:
        return (
            f"{kept.title} {_describe_conflict(kept)}, so that edit waits until the rollout has ended. "
            f"To publish it sooner: {_describe_safe_order(kept)}"
        )
    if kept.keeping is Keeping.KEYS:
        remote = ". Keep its remote value too, or the whole Secret stops refreshing"
        return (
            f"{kept.title} keeps {_name_keys(kept)} while {kept.revision} runs or is in the rollback window. "
            f"To revoke it now, write it with another value{remote if kept.kind == 'ExternalSecret' else ''}"
        )
    if kept.keeping is Keeping.SHARED:
        return f"spec.{kept.field} of {kept.title} also covers {kept.revision}, while that has pods"
    message = (
        f"the edit of spec.{kept.field} in {kept.title} does not suit {kept.revision}. It takes effect with "
        "the new revision's traffic, and an abort undoes it"
    )
    gap = ". All endpoints change at once, so a load balancer that targets the pods will have a gap"
    return message + gap if kept.field == "ports" else message


def _describe_conflict(kept: KeptField) -> str:
    if kept.field == ENTRY_NAMES:
        names = first_few([*map(str, sequence(kept.value))])
        return (
            f"has a new encrypted name, and may lose Secret {names}, which the running pods need to restart"
        )
    if kept.keeping is Keeping.ENCRYPTED:
        return (
            f"loses {_name_keys(kept)}, without which the running pods cannot restart, and cannot be merged"
        )
    return f"has a new spec.{kept.field} that would cut off the running pods"


def _describe_safe_order(kept: KeptField) -> str:
    if kept.field == ENTRY_NAMES:
        return (
            "Restore the file, and add any new Secret with `sops edit` or in another SopsSecret. "
            "Remove the old one after the rollout"
        )
    if kept.keeping is Keeping.ENCRYPTED:
        return "Keep the old key beside the new one, and remove it after the rollout"
    if kept.kind != "Service":
        return "Restore it, and add a copy for the new pods. Remove the old one after the rollout"
    route = f"Write `route: Service/{kept.name}` and `strategy: Parallel`, which switches it with the traffic"
    if kept.field == "ports":
        return f"{route}. Or first roll out a name for the container's port, and use that as targetPort"
    return f"{route}. Or let it select labels that the pods of both revisions have"


def _name_keys(kept: KeptField) -> str:
    return f"the key {first_few([*map(str, sequence(kept.value))])}"
