"""Render the endpoint picker of one InferencePool from its template."""

from gitops_rollout.api.documents.published_manifest import read_object
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.workloads.revisions.record import LABEL_DOMAIN
from gitops_rollout.workloads.routes.pickers.pool_argument import (
    read_lease_name,
    with_lease_name,
    with_pool_name,
)
from gitops_rollout.workloads.routes.pools import Pool, owner_labels

POOL_LABEL = f"{LABEL_DOMAIN}/pool"
"""Selects a picker's pods. They have no revision label, or checks would take them for model servers."""


def picker_files(pool: Pool) -> dict[str, Object]:
    """Return the templates of a pool's picker by file name; none if the service does not publish it."""
    stem = pool.filename.removeprefix("pool-").removesuffix(".yaml")
    templates = pool.picker_template.objects if pool.picker_template else ()
    return {f"picker-{stem}-{text(template['kind']).lower()}.yaml": template for template in templates}


def render_picker_object(key: WorkloadKey, pool: Pool, template: Object, published: bytes = b"") -> Object:
    """Render the picker's Deployment, Service or DestinationRule. `published` is its current file, if any."""
    selector: Object = {POOL_LABEL: pool.name}
    spec = dict(mapping(template["spec"]))
    match template["kind"]:
        case "Deployment":
            spec["selector"] = {"matchLabels": selector}
            # A copy that an earlier release left on the template's Lease is not restarted for a new one.
            lease = read_lease_name(template)
            keeps_lease = bool(lease) and read_lease_name(read_object(published)) == lease
            spec["template"] = _render_pod(mapping(spec["template"]), pool, keeps_lease=keeps_lease)
        case "Service":
            spec["selector"] = selector
        case _:
            _, dot, domain = text(spec["host"]).partition(".")
            spec["host"] = f"{pool.picker_name}{dot}{domain}"
    labels = {**mapping(at(template, "metadata", "labels")), **owner_labels(key), **selector}
    metadata: Object = {"name": pool.picker_name, "namespace": key.namespace, "labels": labels}
    return {**template, "metadata": metadata, "spec": spec}


def _render_pod(pod: Object, pool: Pool, *, keeps_lease: bool) -> Object:
    """Give the picker its pool, and a Lease of its own, because only the holder of a Lease becomes Ready."""
    metadata, spec = mapping(pod.get("metadata")), mapping(pod.get("spec"))
    containers: list[Json] = [
        with_pool_name(container, pool.name) for container in sequence(spec.get("containers"))
    ]
    if not keeps_lease:
        containers = [with_lease_name(container, pool.name) for container in containers]
    return {
        "metadata": {**metadata, "labels": {**mapping(metadata.get("labels")), POOL_LABEL: pool.name}},
        "spec": {**spec, "containers": containers},
    }
