"""Validation of a ModelServing's pod templates.

Most rules apply the checks shared by all kinds to each role's entry and worker template. One more warns about
values that Kthena overwrites.
"""

from collections.abc import Collection, Iterator

from gitops_rollout.api.json_values import Object, at, sequence, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.workloads.modelserving.manifest import ServingManifest
from gitops_rollout.workloads.modelserving.revision.canonical_form import owned_variables, plugins_of
from gitops_rollout.workloads.validation import pod_creation, pod_templates
from gitops_rollout.workloads.validation.pod_creation import PodToCreate
from gitops_rollout.workloads.validation.pod_templates import CONTAINER_FIELDS
from gitops_rollout.workloads.values import problem


def check_containers(manifest: ServingManifest) -> Iterator[Problem]:
    """Check that each template in use has a container, and that container names are valid and unique."""
    return pod_templates.check_containers(manifest.templates())


def check_volume_names(manifest: ServingManifest) -> Iterator[Problem]:
    """Check that the volume names in each template are unique."""
    return pod_templates.check_volumes(manifest.templates())


def check_images(manifest: ServingManifest) -> Iterator[Problem]:
    """Check that image names contain no spaces and no invisible or non-ASCII characters."""
    return pod_templates.check_image_names(_all_containers(manifest))


def check_pods_can_be_created(manifest: ServingManifest) -> Iterator[Problem]:
    """Check that the API server would create every role's pods.

    Mounts are not checked if there are plugins, because plugins may add volumes.
    """
    # The volumes that plugins add to each pod. None means "unknown" and turns the mount check off. The empty
    # set means "there are none", so every mount must name a volume of the template.
    plugin_volumes = None if plugins_of(manifest.value) else frozenset[str]()
    for template in manifest.templates():
        if template.in_use:
            pod_containers = tuple(template.containers("initContainers", "containers"))
            yield from pod_creation.check_images_present(pod_containers)
            yield from pod_creation.check_pod_creation(
                PodToCreate(f"{template.path}.spec", template.spec, pod_containers, plugin_volumes)
            )


def check_ports(manifest: ServingManifest) -> Iterator[Problem]:
    """Check container ports and the ports that probes use."""
    return pod_templates.check_ports(_all_containers(manifest))


def check_labels(manifest: ServingManifest) -> Iterator[Problem]:
    """Check that pod labels are valid and do not use the reserved gitops-rollout prefix."""
    for template in manifest.templates():
        yield from pod_templates.check_pod_labels(
            f"{template.path}.metadata.labels", at(template.value, "metadata", "labels")
        )


def warn_duplicate_env(manifest: ServingManifest) -> Iterator[Problem]:
    """Warn about a variable that is set twice: the last one wins, and tools that merge lists drop one."""
    return pod_templates.warn_duplicate_env(_all_containers(manifest))


def warn_service_account_conflict(manifest: ServingManifest) -> Iterator[Problem]:
    """Warn if a template's `serviceAccount` and `serviceAccountName` differ."""
    return pod_templates.warn_service_account_conflict(manifest.templates())


def warn_overwritten_scheduler(manifest: ServingManifest) -> Iterator[Problem]:
    for template in manifest.templates():
        if template.spec.get("schedulerName") is not None:
            message = "Kthena overwrites it with spec.schedulerName; it has no effect here"
            yield problem(f"{template.path}.spec.schedulerName", "NO_EFFECT", message)


def warn_overwritten_env(manifest: ServingManifest, also_owned: Collection[str] = ()) -> Iterator[Problem]:
    """Warn about variables that Kthena sets itself. `also_owned` are those that only its version sets."""
    for role_path, role in manifest.roles():
        owned = (*owned_variables(manifest.value, role), *also_owned)
        templates = (each for each in manifest.templates() if each.path.startswith(f"{role_path}."))
        for path, container in (
            found for each in templates for found in each.containers("initContainers", "containers")
        ):
            for index, entry in enumerate(sequence(container.get("env"))):
                if (name := text(at(entry, "name"))) in owned:
                    message = f"Kthena sets {name} itself; this entry has no effect"
                    yield problem(f"{path}.env[{index}]", "NO_EFFECT", message)


def _all_containers(manifest: ServingManifest) -> Iterator[tuple[str, Object]]:
    for template in manifest.templates():
        yield from template.containers(*CONTAINER_FIELDS)
