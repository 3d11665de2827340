"""Configuration that changes under running pods: it is published at once, and no gate asks (DESIGN 3)."""

from collections.abc import Iterator
from dataclasses import replace

from gitops_rollout.api.problems import Problem
from gitops_rollout.api.wording import first_few
from gitops_rollout.kinds.references import references
from gitops_rollout.reconcile.passthrough import PassThrough
from gitops_rollout.render.root import OtherObject
from gitops_rollout.source.source import Source


def ungated(passthrough: PassThrough, source: Source) -> Iterator[Problem]:
    """Warn of every ConfigMap or Secret that changes although pods of a workload use it."""
    for folder, wanted in passthrough.wanted.items():
        listing = passthrough.listings.get(folder)
        for one in wanted:
            before = listing.files.get(one.filename) if listing is not None else None
            if one.group or one.kind not in ("ConfigMap", "Secret") or before in (None, one.raw):
                continue
            users = _users(one, source)
            if users:
                found = changed_under(one.kind, one.name, users)
                yield replace(found, file=f"{one.folder}/{one.filename}")


def _users(one: OtherObject, source: Source) -> list[str]:
    """Name the workloads whose pods use an object. Specs are read only where one has changed."""
    keys = sorted(key for key in source.specs if key.namespace == one.namespace)
    return [str(key) for key in keys if (one.kind, one.name) in set(references(source.specs[key].text))]


def changed_under(kind: str, name: str, users: list[str]) -> Problem:
    """Say that an object changes at once under the pods of these workloads."""
    shown = first_few(users)
    message = (
        f"{kind} {name} changes at once, without a gate, and pods of {shown} use it. To roll it out in "
        "steps, rename it and use the new name in the spec"
    )
    return Problem(code="UNGATED_CONFIG", message=message)
