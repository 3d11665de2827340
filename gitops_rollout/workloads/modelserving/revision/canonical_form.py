"""Define what a revision of a ModelServing is: its source text and its canonical form.

The source text is the manifest without replicas and other controls. It keeps the user's order, spelling and
omissions, and is what gets recorded. Parameters named `source` hold such a text.

The canonical form decides whether two texts are the same revision. It follows the comparison in Kthena v1.1,
and has one "projection" per role, sorted by name: the normalised role with its effective scheduler and the
plugins that apply to its pods. Pod API defaults are not filled in, because plugins see the pod before the API
server does.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text, with_at
from gitops_rollout.api.semantics.canonical import canonicalize
from gitops_rollout.api.semantics.crd_schema import strip_defaults
from gitops_rollout.api.semantics.memoize import memoize_by_value
from gitops_rollout.workloads.chart_labels import without_version_labels
from gitops_rollout.workloads.modelserving.revision.coordination import coordination_form, coordination_in
from gitops_rollout.workloads.modelserving.schema import (
    BOOTSTRAP,
    DEFAULT_PLUGIN_TYPE,
    DEFAULT_SCHEDULER,
    DEFAULT_TARGET,
    EMPTY_SCHEDULER,
    ENTRY_ADDRESS,
    HEADLESS_SERVICE,
    OWNED_ENV,
    PLUGIN,
    ROLE,
    ROLE_CONTROLS,
    SPEC_CONTROLS,
    TEMPLATE_CONTROLS,
    TEMPLATE_FIELDS,
    UNKNOWN,
    crd_schema,
    type_table,
)
from gitops_rollout.workloads.values import read_count, without

_REVISIONED_SPEC_FIELDS = ("schedulerName", "plugins", "rolloutStrategy", "template")


def source_text(manifest: Object) -> Object:
    """Return the revisioned fields of an object exactly as written. The result shares structure with it.

    Unknown top-level keys are left out, because the API server drops them.
    """
    top = {key: part for key, part in manifest.items() if key in ("apiVersion", "kind")}
    spec = without(mapping(manifest.get("spec")), SPEC_CONTROLS)
    if (coordination := coordination_in(manifest.get("spec"))) is not None:
        spec["rolloutStrategy"] = {"roleCoordination": coordination}
    template = without(mapping(spec.get("template")), TEMPLATE_CONTROLS)
    if "roles" in template:
        template["roles"] = [without(mapping(role), ROLE_CONTROLS) for role in sequence(template["roles"])]
    return {**top, "spec": {**spec, "template": template}}


def without_crd_defaults(source: Object) -> Object:
    """Remove what is no change: values that equal the CRD's defaults, and a chart's version labels."""
    return {**source, "spec": strip_defaults(without_version_labels(source).get("spec"), crd_schema())}


def roles_of(source: Object) -> list[Object]:
    """Return the roles of a source text or a whole object, in document order."""
    return [mapping(role) for role in sequence(at(source, "spec", "template", "roles"))]


def role_name(role: Object) -> str:
    return text(role.get("name"))


def role_names(source: Object) -> frozenset[str]:
    return frozenset(role_name(role) for role in roles_of(source))


def roles_by_name(source: Object) -> dict[str, Object]:
    return {role_name(role): role for role in roles_of(source)}


def with_roles(source: Object, roles: Iterable[Json]) -> Object:
    return with_at(source, ("spec", "template", "roles"), list(roles))


def worker_count(role: Object) -> int:
    """Return the number of worker pods per entry pod."""
    return read_count(role.get("workerReplicas"), 0)


def scheduler_of(source: Object) -> str:
    """Return the effective scheduler: the CRD's default if absent, Kubernetes' default if it is ""."""
    written = at(source, "spec", "schedulerName")
    if written is None:
        return DEFAULT_SCHEDULER
    return text(written) or EMPTY_SCHEDULER


def plugins_of(source: Object) -> list[Object]:
    return [mapping(plugin) for plugin in sequence(at(source, "spec", "plugins"))]


def revision_form(source: Object) -> Json:
    """Return the canonical form of a whole revision: its projections, and its role coordination if any."""
    coordination = coordination_form(coordination_in(source.get("spec")))
    return [*projections(source).values(), *([] if coordination is None else [coordination])]


@memoize_by_value
def projections(source: Object) -> Mapping[str, Json]:
    """Return the canonical form of each role, keyed and sorted by name.

    Two projections have equal canonical bytes exactly if the role's pods need not be replaced. Unknown fields
    are included in every projection that they might affect.
    """
    source = without_crd_defaults(source)
    scheduler, plugins, unknown = scheduler_of(source), plugins_of(source), unknown_spec_fields(source)
    forms: dict[str, Json] = {}
    for role in sorted(roles_of(source), key=role_name):
        form: Object = {
            "schedulerName": scheduler,
            "plugins": list(applicable_plugins(plugins, role)),
            "role": canonicalize(_effective_role(source, role), ROLE, type_table()).form,
        }
        forms[role_name(role)] = {**form, "unknown": unknown} if unknown else form
    return forms


def _effective_role(source: Object, role: Object) -> Object:
    """Return a role without its controls, and without the content of a worker template that no pod uses."""
    scheduler, owned = scheduler_of(source), owned_variables(source, role)
    effective = without(role, (*ROLE_CONTROLS, "workerTemplate"))
    for field in TEMPLATE_FIELDS if worker_count(role) > 0 else TEMPLATE_FIELDS[:1]:
        template = effective_template(role.get(field), owned)
        effective[field] = with_at(template, ("spec", "schedulerName"), scheduler)
    if gets_entry_address(source, role):
        effective.setdefault("workerTemplate", {})
    return effective


def gets_entry_address(source: Object, role: Object) -> bool:
    """Return whether the plugin `headless-service` rewrites a role's pods. An unused template suffices."""
    return role.get("workerTemplate") is not None and any(
        at(plugin, "name") == HEADLESS_SERVICE for plugin in applicable_plugins(plugins_of(source), role)
    )


def owned_variables(source: Object, role: Object) -> tuple[str, ...]:
    """Return the variables that Kthena v1.1 overwrites in a role's containers."""
    return (*OWNED_ENV, ENTRY_ADDRESS) if gets_entry_address(source, role) else OWNED_ENV


def effective_template(template: Json, owned: Collection[str]) -> Object:
    """Return a pod template without the values that Kthena overwrites: the scheduler, and its variables."""
    cleaned = _without_variables(mapping(template), owned)
    return {**cleaned, "spec": without(mapping(cleaned["spec"]), ("schedulerName",))}


@memoize_by_value
def without_entry_address(source: Object) -> Object:
    """Return a text as Kthena reads it before v1.1, when it overwrites ENTRY_ADDRESS in every pod."""

    def clean(role: Object) -> Object:
        present = (field for field in TEMPLATE_FIELDS if role.get(field))
        return role | {field: _without_variables(mapping(role[field]), (ENTRY_ADDRESS,)) for field in present}

    return with_roles(source, map(clean, roles_of(source)))


def _without_variables(template: Object, names: Collection[str]) -> Object:
    def clean(container: Json) -> Json:
        if not isinstance(container, dict) or not isinstance(env := container.get("env"), list):
            return container
        return {**container, "env": [entry for entry in env if text(at(entry, "name")) not in names]}

    spec = dict(mapping(template.get("spec")))
    for field in ("containers", "initContainers"):
        if isinstance(spec.get(field), list):
            spec[field] = [*map(clean, sequence(spec[field]))]
    return {**template, "spec": spec}


def applicable_plugins(plugins: list[Object], role: Object) -> Iterator[Json]:
    """Yield, in order, the canonical form of each plugin that applies to the pods of `role`.

    The scope's list of roles is dropped, so adding a role to it restarts only that role.
    """
    workers = worker_count(role)
    for plugin in plugins:
        scope = mapping(plugin.get("scope"))
        names, target = sequence(scope.get("roles")), text(scope.get("target")) or DEFAULT_TARGET
        if (names and role_name(role) not in names) or (target == "Worker" and not workers):
            continue
        rest = without(scope, ("roles", "target"))
        # The target is kept only if it excludes some pods. Without workers, "Entry" means the same as "All".
        if target != DEFAULT_TARGET and not (target == "Entry" and not workers):
            rest["target"] = target
        yield plugin_form(plugin, rest)


def plugin_form(plugin: Object, scope: Object) -> Json:
    """Return a plugin's canonical form. A config of `{}` differs from an absent one; null does not."""
    plugin_type = text(plugin.get("type")) or DEFAULT_PLUGIN_TYPE
    return canonicalize(
        {**plugin, "type": plugin_type, "scope": dict(scope) or None}, PLUGIN, type_table()
    ).form


def unknown_spec_fields(source: Object) -> Object:
    """Return the canonical form of the unknown fields outside the roles."""
    spec = mapping(source.get("spec"))
    parts: Object = {
        # Earlier releases recorded the bootstrap strategy with the revision.
        "spec": dict(without(spec, (*_REVISIONED_SPEC_FIELDS, BOOTSTRAP))),
        "template": dict(without(mapping(spec.get("template")), ("roles",))),
    }
    forms = {key: canonicalize(part, UNKNOWN, type_table()).form for key, part in parts.items() if part}
    return {key: form for key, form in forms.items() if form}
