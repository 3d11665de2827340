"""Refuse a withheld Secret that a workload needs.

The Secret stays withheld, because it may be a placeholder for one that another tool applies. For the same
reason, the workload is not held. But its pods may be unable to start, so a warning is not enough.
"""

from collections.abc import Iterable, Iterator
from dataclasses import replace

from gitops_rollout.api.json_values import Json
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.source.items import SourceItem
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.workloads.changes.references import find_required_secrets, produced_kind, produced_object


def refuse_needed_secrets(source: Source, withheld: Iterable[SourceItem]) -> Source:
    """Turn the warnings about these Secrets into refusals, if pods need them."""
    secrets = {(item.namespace, item.name): item for item in withheld}
    if not secrets or not source.publishes_passthrough:
        return source
    namespaces = {namespace for namespace, _ in secrets}
    for key in source.passthrough:  # a SealedSecret, for example, takes the place of a plain one
        if key.namespace in namespaces and produced_kind(key.kind) == "Secret":
            _, name = produced_object(source.passthrough[key].value)
            secrets.pop((key.namespace, name), None)
    users: dict[tuple[str, str], list[str]] = {}
    for namespace, label, value in _list_workloads(source, namespaces):
        for name in find_required_secrets(value):
            users.setdefault((namespace, name), []).append(label)
    refusals = {
        warning: replace(
            warning,
            message=f"the pods of {first_few(sorted(users[key]))} need Secret {item.name}, but "
            f"{warning.message}. If another tool applies it, remove it from the source",
        )
        for key, item in secrets.items()
        if key in users
        for warning in item.warnings
        if warning.code in ("SECRET_NOT_PUBLISHED", "SOPS_NOT_DECRYPTED")
    }
    return replace(
        source,
        problems=tuple(sorted({*source.problems, *refusals.values()})),
        warnings=tuple(warning for warning in source.warnings if warning not in refusals),
    )


def _list_workloads(source: Source, namespaces: set[str]) -> Iterator[tuple[str, str, Json]]:
    """Yield the namespace, label and content of each workload, and of each Deployment without a policy."""
    for key in source.specs:
        if key.namespace in namespaces:
            yield key.namespace, f"{key.kind}/{key.name}", source.specs[key].text
    for other in source.passthrough:
        if other.namespace in namespaces and (other.group, other.kind) == ("apps", "Deployment"):
            yield other.namespace, f"{other.kind}/{other.name}", source.passthrough[other].value
