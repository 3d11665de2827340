"""Collect the references of the objects that a pipeline publishes, as their authors wrote them."""

import re
from collections.abc import Collection

from gitops_rollout.api.json_values import Object
from gitops_rollout.output.render.root import CLUSTER
from gitops_rollout.reconcile.objects.passthrough import PassThrough, is_policy_copy
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.source.passthrough.attachments.extension import restore_policy
from gitops_rollout.source.passthrough.reference_index import (
    DATA_KINDS,
    ReferenceIndex,
    key_of,
    parse_object,
    read_source_objects,
)

_MAY_ATTACH = re.compile(rb"targetRef|targetSelector|poolRef|poolSelector|DestinationRule")


def index_written_objects(source: Source, passthrough: PassThrough) -> ReferenceIndex:
    """Index the source. A policy that is refused or unreadable there counts as it was last published."""
    leaving = () if source.partly_unreadable else passthrough.removed
    return ReferenceIndex({**read_written_policies(passthrough, leaving), **read_source_objects(source)})


def read_written_policies(passthrough: PassThrough, leaving: Collection[str] = ()) -> dict[ObjectKey, Object]:
    """Return the objects that may attach to others, from the source or else from the output."""
    policies = {}
    for folder, listing in passthrough.listings.items():
        desired = {each.filename: each for each in passthrough.desired.get(folder, ())}
        for each in desired.values():
            if each.kind not in DATA_KINDS and _MAY_ATTACH.search(each.raw):
                policies[ObjectKey(each.namespace, each.group, each.kind, each.name)] = parse_object(each.raw)
        namespace = "" if folder == CLUSTER else folder.partition("/")[0]
        for name in sorted(listing.generated_names - desired.keys()):
            raw = listing.files.get(name, b"")
            if _MAY_ATTACH.search(raw) and not is_policy_copy(raw) and f"{folder}/{name}" not in leaving:
                policy = restore_policy(parse_object(raw))
                policies[key_of(policy, namespace)] = policy
    return policies
