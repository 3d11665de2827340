"""How Kthena replaces outdated pods: by changing their images in place, or next to extra ones (surge).

Under `updateMethod: InPlace`, Kthena v1.1 patches the pods of a group, or of a role's instance under
RoleRollingUpdate, if only the images of their regular containers change. Otherwise it re-creates them.
`maxSurge` applies only where that method is off or ruled out for every update.
"""

from collections.abc import Collection, Iterator
from dataclasses import replace

from gitops_rollout.api.impact import ComponentImpact, Verdict
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text, with_at
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.wording import plural
from gitops_rollout.api.workload import WHOLE, DeviceClaims, Spec
from gitops_rollout.workloads.changes.in_place_images import ImageUpdate
from gitops_rollout.workloads.modelserving.controllers import KthenaBehavior
from gitops_rollout.workloads.modelserving.int_or_percent import resolve_up
from gitops_rollout.workloads.modelserving.revision.canonical_form import (
    plugins_of,
    role_name,
    roles_by_name,
    with_roles,
    worker_count,
)
from gitops_rollout.workloads.modelserving.revision.controls import (
    group_count,
    is_autoscaled,
    ordinal_scopes,
    role_replicas,
    rolls_by_role,
)
from gitops_rollout.workloads.modelserving.revision.restarts import changed_roles, footprint, restarted_roles
from gitops_rollout.workloads.modelserving.schema import TEMPLATE_FIELDS
from gitops_rollout.workloads.values import count_pod_gpus, problem

_IN_PLACE_PLUGINS = ("lws-standard-labels",)
"""The plugins that declare support for updates in place."""


def asks_for_in_place(controls: Object) -> bool:
    return at(controls, "rolloutStrategy", "updateMethod") == "InPlace"


def why_method_is_off(source: Object, controls: Object, controller: KthenaBehavior, role: str) -> str:
    """Explain why Kthena ignores `updateMethod: InPlace` for a role in every update, or return ""."""
    if not controller.updates_in_place:
        return f"Kthena {controller.version} does not update in place"
    for name in (text(plugin.get("name")) for plugin in plugins_of(source)):
        if name not in _IN_PLACE_PLUGINS:
            return f"the plugin {name} does not support it"
    scope = ordinal_scopes(controls, controller).get(role if rolls_by_role(controls) else WHOLE)
    return "maxUnavailable is 0" if scope is not None and not scope.max_unavailable else ""


def why_always_recreated(spec: Spec, controller: KthenaBehavior, role: Object) -> str:
    """Explain why a role's pods are re-created even for a new image, or return ""."""
    pods = [at(role, field, "spec") for field in _used_templates(role)]
    restarts_always = all(
        at(pod, "restartPolicy") in (None, "", "Always")
        and all(
            at(container, "restartPolicy") in (None, "Always") and not at(container, "restartPolicyRules")
            for container in sequence(at(pod, "containers"))
        )
        for pod in pods
    )
    return why_method_is_off(spec.text, spec.controls, controller, role_name(role)) or (
        "" if restarts_always else f"the restart policy of {role_name(role)} is not Always"
    )


def _used_templates(role: Object) -> tuple[str, ...]:
    return TEMPLATE_FIELDS if worker_count(role) else TEMPLATE_FIELDS[:1]


def plan_image_update(old_text: Object, new: Spec, controller: KthenaBehavior) -> ImageUpdate:
    """Work out which roles keep their pods in the update from `old_text` to `new`."""
    changed = changed_roles(old_text, new.text) if asks_for_in_place(new.controls) else frozenset()
    before, after = roles_by_name(old_text), roles_by_name(new.text)
    patched = {name: _with_images_of(before[name], role) for name, role in after.items() if name in before}
    beyond_images = changed_roles(with_roles(old_text, patched.values()), new.text) if changed else ()
    changed &= after.keys()  # a removed role has no pods to keep
    moving = changed if rolls_by_role(new.controls) or not changed else changed | after.keys()
    obstacles = {
        name: f"more than the images of regular containers changes in {name}"
        if name in beyond_images
        else why_always_recreated(new, controller, after[name])
        for name in sorted(moving)
    }
    kept = [name for name, why in obstacles.items() if not why]
    if len(kept) < len(obstacles) and not rolls_by_role(new.controls):
        kept = []  # A group is updated as a whole.
    restarting = {role.name: role for role in restarted_roles(replace(new, text=old_text), new, changed)}
    return ImageUpdate(
        with_roles(new.text, [patched[name] if name in kept else role for name, role in after.items()]),
        {name: _patched_pods(before[name], patched[name], restarting.get(name), new.claims) for name in kept},
        tuple(dict.fromkeys(filter(None, obstacles.values()))),
    )


def _with_images_of(role: Object, other: Object) -> Object:
    """Return `role` with the images that the same containers have in `other`."""
    templates: Object = {}
    for field in _used_templates(role):
        template = mapping(role.get(field))
        images = {text(at(entry, "name")): at(entry, "image") for entry in _containers(other.get(field))}
        containers: list[Json] = [
            {**entry, "image": images.get(text(entry.get("name")), entry.get("image"))}
            for entry in _containers(template)
        ]
        templates[field] = with_at(template, ("spec", "containers"), containers)
    return {**role, **templates}


def _containers(template: Json) -> list[Object]:
    return [mapping(container) for container in sequence(at(template, "spec", "containers"))]


def _patched_pods(
    old: Object, new: Object, recreated: ComponentImpact | None, claims: DeviceClaims
) -> ComponentImpact:
    """Count the pods that get a new image. `recreated` is what a re-creation of the role would restart."""
    workers = worker_count(new)
    instances = recreated.pods // (1 + workers) if recreated is not None else 0
    templates = [
        (label, instances * per_instance, count_pod_gpus(new.get(field), claims))
        for field, label, per_instance in zip(TEMPLATE_FIELDS, ("entry", "worker"), (1, workers), strict=True)
        if per_instance and old.get(field) != new.get(field)
    ]
    if not templates or recreated is None:
        return ComponentImpact(role_name(new), Verdict.NO_CHANGE)
    return replace(
        recreated,
        pods=sum(pods for _, pods, _ in templates),
        gpus=sum(pods * gpus for _, pods, gpus in templates),
        part=f"{' and '.join(label for label, _, _ in templates)}, in place: only containers restart",
    )


def surge_warnings(
    new: Spec, restarting: Collection[ComponentImpact], controller: KthenaBehavior
) -> Iterator[Problem]:
    """State the extra pods and GPUs that run while `restarting` is updated under `maxSurge`."""
    controls = new.controls
    surging = {
        role.name
        for role in restarting
        if role.pods
        and (not asks_for_in_place(controls) or why_method_is_off(new.text, controls, controller, role.name))
    }
    totals = [role for role in footprint(new, Verdict.RESTART) if role.name in surging]
    if rolls_by_role(controls):
        for role in totals:
            count = role_replicas(controls, role.name)
            if extra := resolve_up(at(controls, "roles", role.name, "maxSurge"), count):
                subject = f"{plural(extra, 'extra instance')} of {role.name} in each group"
                yield _surge_warning(f"{role.name}/maxSurge", subject, [role], extra, count)
        return
    surge = at(controls, "rolloutStrategy", "rollingUpdateConfiguration", "maxSurge")
    if totals and (extra := resolve_up(surge, group_count(controls))):
        subject = plural(extra, "extra group")
        if is_autoscaled(controls) and isinstance(surge, str):
            subject = f"{surge} more groups than the autoscaler asks for, so at least {subject}"
        path = "rolloutStrategy/rollingUpdateConfiguration/maxSurge"
        yield _surge_warning(path, subject, totals, extra, group_count(controls))


def _surge_warning(
    path: str, subject: str, totals: Collection[ComponentImpact], extra: int, count: int
) -> Problem:
    """`totals` are the pods and GPUs of `count` replicas, to which the surge adds `extra`."""
    pods, gpus = sum(role.pods for role in totals), sum(role.gpus for role in totals)
    message = (
        f"maxSurge starts {subject} on the new revision while the old ones still run: up to "
        f"{plural(pods * extra // count, 'pod')} and {plural(gpus * extra // count, 'GPU')} are ADDED "
        "during each step. If they cannot be scheduled, the update continues only as far as maxUnavailable "
        "allows"
    )
    return problem(path, "SURGE", message)
