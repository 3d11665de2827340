"""Validation of the names of a ModelServing, its roles, and the pods that Kthena names after them."""

from collections.abc import Iterator

from gitops_rollout.api.json_values import Json
from gitops_rollout.api.problems import Problem
from gitops_rollout.workloads.modelserving.manifest import ROLES_PATH, ServingManifest
from gitops_rollout.workloads.modelserving.revision.canonical_form import role_name, worker_count
from gitops_rollout.workloads.modelserving.schema import DEFAULT_REPLICAS
from gitops_rollout.workloads.validation.names import LABEL_LENGTH, check_object_identity, dns_1035_error
from gitops_rollout.workloads.validation.upstream import schema_problem, webhook_problem, webhook_rule
from gitops_rollout.workloads.values import problem, read_count

MAX_ROLE_NAME_LENGTH = 12
MAX_ROLES = 4


def check_serving_identity(manifest: ServingManifest) -> Iterator[Problem]:
    """Check the object's name, namespace and labels."""
    return check_object_identity(manifest.value, "a ModelServing", manifest.name)


def check_roles(manifest: ServingManifest) -> Iterator[Problem]:
    """Check that there are 1 to 4 roles, each with a unique DNS-1035 name of at most 12 characters."""
    roles = manifest.template.get("roles")
    if roles is None or roles == []:
        yield problem(ROLES_PATH, "REQUIRED", "at least one role is needed")
    if isinstance(roles, list) and len(roles) > MAX_ROLES:
        yield schema_problem(ROLES_PATH, "RANGE", f"{len(roles)} roles: the CRD allows at most {MAX_ROLES}")
    first: dict[str, int] = {}
    for index, (path, role) in enumerate(manifest.roles()):
        yield from _check_role_name(f"{path}.name", role.get("name"))
        name = role_name(role)
        if name and name in first:
            message = (
                f'role "{name}" appears at roles[{first[name]}] and roles[{index}]; names must be unique'
            )
            yield problem(f"{path}.name", "DUPLICATE_NAME", message)
        first.setdefault(name, index)


def _check_role_name(path: str, name: Json) -> Iterator[Problem]:
    if name is None or name == "":
        yield problem(path, "REQUIRED", "a role needs a name")
    if not isinstance(name, str) or not name:
        return
    if why := dns_1035_error(name):
        yield webhook_problem(path, "NAME", why)
    if len(name) > MAX_ROLE_NAME_LENGTH:
        message = f'"{name}" has {len(name)} characters; a role name may have at most {MAX_ROLE_NAME_LENGTH}'
        yield schema_problem(path, "NAME_TOO_LONG", message)


@webhook_rule()
def check_generated_name_length(manifest: ServingManifest) -> Iterator[Problem]:
    """Check that the longest pod name, built from the object's name, role and counts, fits in a label."""
    for path, role in manifest.roles():
        replicas = read_count(role.get("replicas"), DEFAULT_REPLICAS)
        generated = (
            f"{manifest.name}-{manifest.replicas}-{role_name(role)}-{replicas}-{max(worker_count(role), 0)}"
        )
        if len(generated) > LABEL_LENGTH:
            message = (
                f'the generated name "{generated}" has {len(generated)} characters, at most {LABEL_LENGTH} '
                "fit into a label; shorten metadata.name or the role's name"
            )
            yield problem(f"{path}.name", "NAME_TOO_LONG", message)
