"""Check a ModelServing's plugins against those that its Kthena version has.

Up to v1.0, Kthena gave every role with workers an entry Service and the variable ENTRY_ADDRESS. From v1.1
only the plugin `headless-service` does, and plugins cannot be added to an existing object.

Error codes:

    DUPLICATE_NAME    a plugin that is listed twice
    ENUM              `headless-service` for only the entry or the worker pods

Warning codes:

    UNKNOWN_PLUGIN    a plugin that this Kthena version does not register
    NO_ENTRY_ADDRESS  a role with workers that this version gives no ENTRY_ADDRESS
"""

from collections.abc import Iterator

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.json_values import Object, at, sequence, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.canonical import canonical_bytes
from gitops_rollout.workloads.modelserving.controllers import KthenaBehavior
from gitops_rollout.workloads.modelserving.manifest import ServingManifest
from gitops_rollout.workloads.modelserving.revision.canonical_form import (
    gets_entry_address,
    plugins_of,
    role_name,
    roles_of,
    worker_count,
)
from gitops_rollout.workloads.modelserving.schema import ENTRY_ADDRESS, HEADLESS_SERVICE
from gitops_rollout.workloads.validation.upstream import webhook_rule
from gitops_rollout.workloads.values import problem


@webhook_rule({Kthena.V1_1})
def check_plugin_chain(manifest: ServingManifest) -> Iterator[Problem]:
    """Reject the plugin lists that the webhook accepts, but for which the controller creates no pod."""
    names = [text(plugin.get("name")) for plugin in plugins_of(manifest.value)]
    for index, (name, plugin) in enumerate(zip(names, plugins_of(manifest.value), strict=True)):
        path, target = f"spec.plugins[{index}]", text(at(plugin, "scope", "target"))
        if name and name in names[:index]:
            message = f"Kthena v1.1 creates no pod if {name} is listed twice; merge the two entries"
            yield problem(f"{path}.name", "DUPLICATE_NAME", message)
        if name == HEADLESS_SERVICE and target in ("Entry", "Worker"):
            message = f"Kthena v1.1 creates no pod if {name} has the target {target}; remove the target"
            yield problem(f"{path}.scope.target", "ENUM", message)


def warn_of_plugins(manifest: ServingManifest, controller: KthenaBehavior) -> Iterator[Problem]:
    """Warn if `headless-service` is declared where it does not exist, or missing where it is needed."""
    if controller.entry_address_built_in:
        for index, plugin in enumerate(sequence(manifest.spec.get("plugins"))):
            if at(plugin, "name") == HEADLESS_SERVICE:
                message = (
                    f"Kthena {controller.version} has no plugin {HEADLESS_SERVICE}, and creates no pods for "
                    "an object that names it. Remove it, or set your Kthena version (--kthena v1.1)"
                )
                yield problem(f"spec.plugins[{index}].name", "UNKNOWN_PLUGIN", message)
    elif roles := roles_without_entry_address(manifest.value):
        message = (
            f"Kthena {controller.version} gives new pods of {', '.join(roles)} no {ENTRY_ADDRESS} and no "
            f"entry Service. If the workers need them, {ENTRY_ADDRESS_REMEDY}"
        )
        yield problem("spec.plugins", "NO_ENTRY_ADDRESS", message)


ENTRY_ADDRESS_REMEDY = (
    f"add `plugins: [{{name: {HEADLESS_SERVICE}, type: BuiltIn}}]`. Plugins cannot be added to an existing "
    "object, so roll that out with `strategy: Parallel`"
)


def roles_without_entry_address(source: Object) -> list[str]:
    """Return the roles that have workers or read ENTRY_ADDRESS, but are outside the plugin's scope."""
    return [
        role_name(role)
        for role in roles_of(source)
        if _may_need_entry_address(role) and not gets_entry_address(source, role)
    ]


def _may_need_entry_address(role: Object) -> bool:
    reads_it = role.get("workerTemplate") is not None and ENTRY_ADDRESS.encode() in canonical_bytes(role)
    return worker_count(role) > 0 or reads_it
