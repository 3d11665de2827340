"""Format the names by which messages and settings refer to pass-through objects (all but the workloads)."""

from gitops_rollout.source.parsed_source import ObjectKey


def object_name(key: ObjectKey, *, with_group: bool = False) -> str:
    """Format an object as kubectl arguments: `Service/chat -n serving`."""
    kind = f"{key.kind}.{key.group or 'core'}" if with_group else key.kind
    return f"{kind}/{key.name}" + (f" -n {key.namespace}" if key.namespace else "")
