"""Read what the output branch holds for the workloads and objects that a pass did not plan."""

from functools import lru_cache

from gitops_rollout.api.json_values import Object, at, text
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.output.render.root import OTHERS
from gitops_rollout.planner.state.migrations import BadRolloutFile
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.rollout_file import NAME, parse_rollout_file
from gitops_rollout.reconcile.objects.passthrough import PassThrough, object_path
from gitops_rollout.reconcile.snapshot import Snapshot
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.passthrough.reference_index import parse_object
from gitops_rollout.workloads.autoscalers.targets import restore_source_spec


def read_state(snapshot: Snapshot, key: WorkloadKey) -> State | None:
    """Return a workload's state; None without a rollout file. Raise BadRolloutFile if it is damaged."""
    files = dict(snapshot.output.files(key.namespace, key.name, (NAME,)))
    return _parse_state(key, files[NAME]) if NAME in files else None


def read_intact_state(snapshot: Snapshot, key: WorkloadKey) -> State | None:
    try:
        return read_state(snapshot, key)
    except BadRolloutFile:
        return None


@lru_cache(2_000)
def _parse_state(key: WorkloadKey, raw: bytes) -> State:
    return parse_rollout_file(key, {NAME: raw}).state


def read_published(passthrough: PassThrough, key: ObjectKey, *, generated_only: bool = False) -> bytes:
    """Return the published file of a pass-through object; empty if there is none."""
    folder, _, name = object_path(key).rpartition("/")
    listing = passthrough.listings.get(folder)
    if listing is None or (generated_only and name not in listing.generated_names):
        return b""
    return listing.files.get(name, b"")


def read_written_services(snapshot: Snapshot, namespace: str) -> dict[str, Object]:
    """Return the source's Services by name. If it is unreadable, the published ones stand in."""
    source = snapshot.source
    services = {}
    if source.repository_error or source.partly_unreadable:
        for file, raw in snapshot.output.listing(f"{namespace}/{OTHERS}").files.items():
            if file.startswith("service-"):
                service = restore_source_spec(parse_object(raw))
                services[text(at(service, "metadata", "name"))] = service
    return services | dict(source.passthrough.neighbours(namespace).of_kind("Service"))
