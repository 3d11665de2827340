"""Classify every field of a Flux or Argo CD object whose work a pipeline takes over.

A field is carried over to the objects that sync the output, is irrelevant, or holds the hand-over. A field
that its kind's table lacks holds too, and refuses a release that the pipeline would render.

No remedy edits the sync object: it still runs, and would apply that edit to the running pods.
"""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from enum import Enum, auto

from gitops_rollout.api.documents.load import Limits, iter_strings, load
from gitops_rollout.api.documents.load_errors import Unreadable
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.settings.settings import SourceSettings
from gitops_rollout.source.lint.manifests.ignore_rules import REPLICAS_PATH, has_field, list_ignored


class Treatment(Enum):
    CARRIED = auto()
    IRRELEVANT = auto()
    HOLDS = auto()


@dataclass(frozen=True, slots=True)
class Scope:
    """The part of a sync object's work that the pipeline takes. The default stands for an unknown part."""

    manifests: Sequence[Object] = ()
    source: SourceSettings | None = None
    is_shared: bool = False
    """Whether the sync object also applies objects that stay with it."""
    _scaled: Sequence[Object] = ()
    """The workloads among the manifests whose policy leaves the replicas to the cluster."""


@dataclass(frozen=True, slots=True)
class Rule:
    treatment: Treatment
    remedy: str = ""
    matters: Callable[[Json, Scope], bool] = lambda value, _: bool(value)
    """Whether a value has an effect on the objects in scope."""


@dataclass(frozen=True, slots=True)
class SyncField:
    """A field that is carried over, or that holds."""

    path: str
    """Its path below `spec`. A sync option counts as a field, such as `syncPolicy.syncOptions.Replace`."""
    value: Json
    rule: Rule


def _may_select(target: Json, scope: Scope) -> bool:
    """Compare a target's kind and name. Patterns and label selectors may match anything."""

    def may_match(pattern: Json, value: Json) -> bool:
        return pattern == value or not re.fullmatch(r"[\w-]+", text(pattern))

    # kustomize also matches the name that an object had before it got a prefix, a suffix or a hash.
    name = text(at(target, "name"))
    return not scope.manifests or any(
        may_match(at(target, "kind"), manifest.get("kind"))
        and (may_match(name, "") or name in text(at(manifest, "metadata", "name")))
        for manifest in scope.manifests
    )


def has_target(entries: Json, scope: Scope) -> bool:
    """Return whether a patch may concern an object in scope. Each of its documents has its own target."""
    targets: list[Json] = []
    for entry in sequence(entries):
        bodies: list[Json] = []
        with suppress(Unreadable):
            bodies = [document.value for document in load(text(at(entry, "patch")).encode(), Limits())]
        implied = [{"kind": at(body, "kind"), "name": at(body, "metadata", "name")} for body in bodies]
        targets += [at(entry, "target")] if at(entry, "target") else implied or [entry]
    return any(_may_select(target, scope) for target in targets)


def _resets_ignored(rules: Json, scope: Scope) -> bool:
    """Return whether the output has a field that is ignored. Its sync leaves all others alone too."""
    for manifest in scope.manifests:
        for path in list_ignored(rules, manifest):
            if path == REPLICAS_PATH and manifest in scope._scaled:
                continue
            # A workload's manifest has its pod template, and its other fields in another form.
            is_control = "controls" in manifest and path[:1] != ("status",) and "template" not in path
            if is_control or has_field(manifest, path):
                return True
    return bool(rules) and not scope.manifests


def _mentions(part: str, scope: Scope) -> bool:
    strings = (string for manifest in scope.manifests for string in iter_strings(manifest))
    return not scope.manifests or any(part in string for string in strings)


def has_image(images: Json, scope: Scope) -> bool:
    for image in sequence(images):
        name = text(at(image, "name") or image)
        if _mentions(re.split("[=:@]", name)[0], scope):
            return True
    return False


def _list_namespaces(scope: Scope) -> set[str]:
    return {text(at(manifest, "metadata", "namespace")) for manifest in scope.manifests} - {""}


def _moves_objects(namespace: Json, scope: Scope) -> bool:
    return bool(namespace) and (not scope.manifests or bool(_list_namespaces(scope) - {text(namespace)}))


def _is_other_revision(revision: Json, scope: Scope) -> bool:
    branch = text(revision).removeprefix("refs/heads/")
    return scope.source is not None and branch not in ("", "HEAD", scope.source.branch)


def _is_off(value: Json, scope: Scope) -> bool:
    # A shared owner has its pruning turned off while objects leave it.
    return value is False and bool(scope.manifests) and not scope.is_shared


def _rows(rule: Rule, names: str, prefix: str = "") -> dict[str, Rule]:
    """Read names such as `path images(name newTag)`. Leaves in parentheses count only with their field."""
    rows = {}
    for name, leaves in re.findall(r"([\w.]+)(?:\(([^)]*)\))?", names):
        rows[prefix + name] = rule
        rows |= {f"{prefix}{name}.{leaf}": _IRRELEVANT for leaf in leaves.split()}
    return rows


_HOLDS = Treatment.HOLDS
_CARRIED = Rule(Treatment.CARRIED)
_IRRELEVANT = Rule(Treatment.IRRELEVANT)
_UNKNOWN = Rule(
    _HOLDS,
    "this release does not know the field. If it matters, set it on the output's sync objects",
    lambda value, _: value is not None,
)
_EDIT = Rule(
    _HOLDS,
    "the pipeline reads the files without it. Leave it here, copy it into a kustomization that only the "
    "pipeline reads, and accept this",
)
_PATCHES = Rule(_HOLDS, _EDIT.remedy, has_target)
_IMAGES = Rule(_HOLDS, _EDIT.remedy, has_image)
_NAMESPACE = Rule(
    _HOLDS,
    "the pipeline does not move objects there. Set `namespace` in their kustomization.yaml",
    _moves_objects,
)
_IGNORED = Rule(
    _HOLDS,
    "the output's sync would reset those fields to their values in Git. For a workload's replicas, write "
    "`replicasFrom: Cluster` into its policy. For other fields, accept that",
    _resets_ignored,
)
_RECREATES = Rule(
    _HOLDS,
    "it could restart every pod of a workload. Annotate only the objects that need it, and accept this",
    lambda value, scope: value in (True, "true") and bool(scope.manifests),
)
_NO_PRUNING = Rule(
    _HOLDS,
    "the output's sync deletes objects that leave the source. Protect those that must stay with the tool's "
    "annotation, and accept this",
    _is_off,
)
_REMOTE = Rule(
    Treatment.CARRIED,
    matters=lambda value, _: bool(value) and value not in ("https://kubernetes.default.svc", "in-cluster"),
)
DESTINATION_FIELDS = ("kubeConfig", "destination.server", "destination.name")
"""The carried fields that name another cluster than the tool's own."""
_VALUES = Rule(
    _HOLDS,
    "the pipeline renders a chart only with its ChartRelease. Name this object under `from` there, or copy "
    "this field and accept it",
)
_GENERATED = Rule(
    _HOLDS,
    "the pipeline does not produce those files. Commit them to a folder that only it reads, and accept this",
)
_FILTER = Rule(_HOLDS, "the pipeline reads all files in `source.paths`. Move the others out, and accept this")
_REVISION = Rule(
    _HOLDS,
    "the pipeline follows `source.branch` instead. Set that to the same branch, or accept this",
    _is_other_revision,
)
_UNSIGNED = Rule(
    _HOLDS,
    "the pipeline would accept unsigned commits. Set `source.signatures`",
    lambda value, scope: bool(value) and not (scope.source and scope.source.signatures),
)
_SYNC_OPTIONS = "syncPolicy.syncOptions."
MANUAL_FIELDS = (
    "prune",
    "syncPolicy.automated.enabled",
    "syncPolicy.automated.prune",
    f"{_SYNC_OPTIONS}Prune",
    f"{_SYNC_OPTIONS}Delete",
)
"""The fields that leave a sync or a deletion to a person. Only the user's consent lifts their holds."""

_REFERENCE = "apiVersion kind name namespace"
_TARGET = " ".join(
    f"target.{name}"
    for name in ("group", "version", "kind", "namespace", "name", "labelSelector", "annotationSelector")
)
_IMAGE = "name newName newTag digest"
_DEPENDS_ON = "dependsOn(name namespace readyExpr)"
_HEALTH = "healthCheckExprs(apiVersion kind current inProgress failed)"
_KUBECONFIG = "kubeConfig(secretRef.name secretRef.key configMapRef.name)"
_HELM_ACTION = "timeout disableHooks disableWait disableWaitForJobs serverSideApply"
_HELM_APPLY = (
    f"{_HELM_ACTION} crds disableOpenAPIValidation disableSchemaValidation disableTakeOwnership "
    "strategy.name strategy.retryInterval remediation.retries remediation.ignoreTestFailures "
    "remediation.remediateLastFailure"
)
_SOURCE_ACCESS = (
    "url provider interval timeout suspend insecure secretRef(name) certSecretRef(name) "
    "accessFrom(namespaceSelectors.matchLabels)"
)
_OCI_REPOSITORY = (
    f"{_SOURCE_ACCESS} proxySecretRef(name) serviceAccountName ref(tag digest semver semverFilter) ignore "
    "layerSelector(mediaType operation) verify(provider secretRef.name trustedRootSecretRef.name "
    "matchOIDCIdentity.issuer matchOIDCIdentity.subject)"
)
_GENERATORS = (
    "list(elements elementsYaml template) git(repoURL revision directories.path directories.exclude "
    "files.path files.exclude pathParamPrefix values requeueAfterSeconds template) selector(matchLabels "
    "matchExpressions.key matchExpressions.operator matchExpressions.values)"
)
_OTHER_GENERATORS = "clusters clusterDecisionResource merge plugin pullRequest scmProvider"

FIELDS: Mapping[str, Mapping[str, Rule]] = {
    "Kustomization": {
        **_rows(
            _CARRIED,
            f"serviceAccountName decryption(provider secretRef.name serviceAccountName) {_DEPENDS_ON}",
        ),
        **_rows(
            _CARRIED,
            "postBuild(substitute substituteStrategy substituteFrom.kind substituteFrom.name "
            "substituteFrom.optional)",
        ),
        **_rows(_IRRELEVANT, f"sourceRef({_REFERENCE}) path interval retryInterval timeout suspend"),
        **_rows(_IRRELEVANT, "deletionPolicy ignoreMissingComponents validation"),
        # Only dependants act on its health, and they hold the hand-over themselves.
        **_rows(_IRRELEVANT, f"wait healthChecks({_REFERENCE}) {_HEALTH}"),
        **_rows(_EDIT, "components commonMetadata(labels annotations) namePrefix nameSuffix buildMetadata"),
        **_rows(_PATCHES, f"patches(patch {_TARGET}) patchesStrategicMerge patchesJson6902"),
        **_rows(_IMAGES, f"images({_IMAGE})"),
        **_rows(_IGNORED, f"ignore(paths {_TARGET})"),
        **_rows(_REMOTE, _KUBECONFIG),
        "targetNamespace": _NAMESPACE,
        "force": _RECREATES,
        "prune": _NO_PRUNING,
    },
    "GitRepository": {
        **_rows(_CARRIED, "url secretRef(name) provider proxySecretRef(name) serviceAccountName"),
        **_rows(_IRRELEVANT, "interval timeout suspend sparseCheckout gitImplementation"),
        **_rows(_REVISION, "branch name tag semver commit", "ref."),
        **_rows(_GENERATED, "include(repository.name fromPath toPath) recurseSubmodules"),
        **_rows(_UNSIGNED, "verify(mode secretRef.name)"),
        "ignore": _FILTER,
    },
    # Only a rendered HelmRelease reads these two. Its chart is fetched with the pipeline's own credentials.
    "HelmRepository": _rows(_IRRELEVANT, f"{_SOURCE_ACCESS} type passCredentials"),
    "OCIRepository": _rows(_IRRELEVANT, _OCI_REPOSITORY),
    "HelmRelease": {
        # These decide the objects' names, by which the release was found, or steer Helm's own actions. Those
        # that concern CRDs, hooks, schemas and earlier values are read by `helm.origins.flux`.
        **_rows(_IRRELEVANT, f"chartRef({_REFERENCE}) releaseName targetNamespace storageNamespace"),
        **_rows(_IRRELEVANT, f"install({_HELM_APPLY} createNamespace replace skipCRDs)"),
        **_rows(
            _IRRELEVANT,
            f"upgrade({_HELM_APPLY} remediation.strategy chartNameChangeStrategy cleanupOnFail force "
            f"preserveValues) rollback({_HELM_ACTION} cleanupOnFail force recreate)",
        ),
        **_rows(_IRRELEVANT, "uninstall(timeout disableHooks disableWait keepHistory deletionPropagation)"),
        **_rows(_IRRELEVANT, "test(enable timeout ignoreFailures filters.name filters.exclude)"),
        **_rows(_IRRELEVANT, f"interval timeout suspend maxHistory persistentClient {_DEPENDS_ON} {_HEALTH}"),
        **_rows(_IRRELEVANT, "waitStrategy(name) postRenderStrategy driftDetection.mode"),
        **_rows(_VALUES, "values valuesFrom(kind name valuesKey targetPath optional literal)"),
        **_rows(_VALUES, "chart.spec.valuesFiles postRenderers commonMetadata(labels annotations)"),
        **_rows(_IRRELEVANT, f"patches(patch {_TARGET}) images({_IMAGE})", "postRenderers.kustomize."),
        **_rows(_IRRELEVANT, "kind metadata(labels annotations)", "chart."),
        **_rows(
            _IRRELEVANT,
            f"chart version sourceRef({_REFERENCE}) reconcileStrategy ignoreMissingValuesFiles",
            "chart.spec.",
        ),
        **_rows(_IRRELEVANT, _OCI_REPOSITORY, "chart.spec."),  # since Flux 2.10
        **_rows(_IGNORED, f"driftDetection.ignore(paths {_TARGET})"),
        **_rows(_REMOTE, _KUBECONFIG),
        "serviceAccountName": Rule(_HOLDS, "set it on the output's Kustomizations, and accept it"),
    },
    # The Applications that it generates are checked themselves, so its templates need no leaves.
    "ApplicationSet": {
        **_rows(_IRRELEVANT, "template templatePatch goTemplate goTemplateOptions applyNestedSelectors"),
        **_rows(_IRRELEVANT, f"{_GENERATORS} matrix.template", "generators."),
        **_rows(_IRRELEVANT, f"{_GENERATORS} matrix", "generators.matrix.generators."),
        **_rows(_GENERATED, _OTHER_GENERATORS, "generators."),
        **_rows(_GENERATED, _OTHER_GENERATORS, "generators.matrix.generators."),
        **_rows(_IRRELEVANT, "syncPolicy(applicationsSync preserveResourcesOnDeletion)"),
        **_rows(_IRRELEVANT, "preservedFields(labels annotations) strategy(type deletionOrder)"),
        **_rows(
            _IRRELEVANT, "maxUpdate matchExpressions(key operator values)", "strategy.rollingSync.steps."
        ),
        **_rows(_IRRELEVANT, "ignoreApplicationDifferences(name jsonPointers jqPathExpressions)"),
    },
    "Application": {
        "project": Rule(Treatment.CARRIED, matters=lambda value, _: value != "default"),
        **_rows(_IRRELEVANT, "info(name value) revisionHistoryLimit"),
        **_rows(_IRRELEVANT, "limit refresh backoff(duration factor maxDuration)", "syncPolicy.retry."),
        **_rows(_REMOTE, "destination.server destination.name"),
        "destination.namespace": Rule(
            _HOLDS,
            "the pipeline uses its `defaultNamespace`. Set that to the same namespace",
            lambda value, scope: bool(value) and not scope.manifests,
        ),
        **_rows(_IRRELEVANT, "repoURL path chart name ref directory.recurse", "source."),
        "source.targetRevision": _REVISION,
        "source.tagPrefix": _IRRELEVANT,  # it only narrows a `targetRevision` that names tags
        **_rows(
            _VALUES,
            "source.helm(releaseName namespace version kubeVersion apiVersions passCredentials skipCrds "
            "skipTests skipSchemaValidation values valuesObject valueFiles ignoreMissingValueFiles "
            "parameters.name parameters.value parameters.forceString fileParameters.name "
            "fileParameters.path)",
        ),
        "source.plugin": Rule(_HOLDS, _GENERATED.remedy, _UNKNOWN.matters),
        **_rows(_GENERATED, "source.directory.jsonnet sourceHydrator"),
        **_rows(_FILTER, "source.directory.include source.directory.exclude"),
        "source.directory.disableExtensionFilter": Rule(
            _HOLDS,
            "the pipeline reads only files that end in .yaml, .yml or .json. Copy the others under such "
            "names to a folder that only it reads, and accept this",
        ),
        **_rows(_PATCHES, f"source.kustomize.patches(patch path options {_TARGET})"),
        "source.kustomize.images": _IMAGES,
        "source.kustomize.namespace": _NAMESPACE,
        **_rows(
            _EDIT,
            "commonAnnotations commonLabels components namePrefix nameSuffix replicas(name count)",
            "source.kustomize.",
        ),
        **_rows(
            _IRRELEVANT,
            "version apiVersions kubeVersion commonAnnotationsEnvsubst forceCommonAnnotations "
            "forceCommonLabels ignoreMissingComponents labelIncludeTemplates labelWithoutSelector",
            "source.kustomize.",
        ),
        **_rows(
            _IGNORED,
            "ignoreDifferences(group kind namespace name jsonPointers jqPathExpressions "
            "managedFieldsManagers)",
        ),
        "syncPolicy.automated.enabled": Rule(
            _HOLDS,
            "objects other than workloads would be synced without an approval. Leave it off, and accept that",
            lambda value, scope: value is False and bool(scope.manifests),
        ),
        "syncPolicy.automated.prune": _NO_PRUNING,
        **_rows(_IRRELEVANT, "selfHeal allowEmpty rollbackAware", "syncPolicy.automated."),
        **_rows(_IRRELEVANT, "syncPolicy.manualDefaults(prune dryRun applyOnly force)"),
        "syncPolicy.managedNamespaceMetadata": Rule(
            _HOLDS,
            "the output's sync does not set it. Commit a Namespace with that metadata, and accept this",
        ),
        **_rows(_IRRELEVANT, "labels annotations", "syncPolicy.managedNamespaceMetadata."),
        **_rows(
            _CARRIED,
            "CreateNamespace Validate SkipDryRunOnMissingResource PrunePropagationPolicy",
            _SYNC_OPTIONS,
        ),
        **_rows(
            _IRRELEVANT,
            "ApplyOutOfSyncOnly ClientSideApplyMigration FailOnSharedResource PruneLast "
            "RespectIgnoreDifferences ServerSideApply ServerSideDiff",
            _SYNC_OPTIONS,
        ),
        **_rows(_RECREATES, "Replace Force", _SYNC_OPTIONS),
        **_rows(
            Rule(_HOLDS, _NO_PRUNING.remedy, lambda value, _: value != "true"), "Prune Delete", _SYNC_OPTIONS
        ),
    },
}
"""By kind and path below `spec`. Each of an Application's `sources` is read as its `source`."""
_IMAGE_LIST = "argocd-image-updater.argoproj.io/image-list"
_IMAGE_UPDATER = Rule(
    _HOLDS,
    "Image Updater's images would no longer arrive. Accept that, and after the hand-over let it write to the "
    "source's kustomization or values",
)


def classify_fields(manifest: Object, scope: Scope) -> list[SyncField]:
    """Return the fields of a sync object that are carried over or hold, and that matter in this scope."""
    kind = text(manifest["kind"])
    spec = mapping(manifest.get("spec"))
    parts = _normalize_application(spec) if kind == "Application" else [spec]
    fields = [field for part in parts for field in _look_up(FIELDS[kind], part, "")]
    fields.append(
        SyncField("image-list", at(manifest, "metadata", "annotations", _IMAGE_LIST), _IMAGE_UPDATER)
    )
    relevant = {
        field.path: field
        for field in fields
        if field.rule.treatment is not Treatment.IRRELEVANT and field.rule.matters(field.value, scope)
    }
    return list(relevant.values())


RENDERED_FIELDS = (
    "values",
    "valuesFrom",
    "chart.spec.valuesFiles",
    "postRenderers",
    "commonMetadata",
    "source.helm",
)
"""The fields of a HelmRelease or Application that a ChartRelease reproduces with `from`."""


def list_unknown_fields(manifest: Object) -> list[str]:
    return [field.path for field in classify_fields(manifest, Scope()) if field.rule is _UNKNOWN]


def _look_up(table: Mapping[str, Rule], members: Object, prefix: str) -> Iterator[SyncField]:
    for name, value in members.items():
        path = f"{prefix}{name}"
        has_leaves = any(known.startswith(f"{path}.") for known in table)
        if path in table or not has_leaves:
            yield SyncField(path, value, table.get(path, _UNKNOWN))
        for entry in (sequence(value) or [value]) if has_leaves else ():
            yield from _look_up(table, mapping(entry), f"{path}.")


def _normalize_application(spec: Object) -> Iterator[Object]:
    """Yield each source, and then the other fields with their defaults and with sync options as a mapping."""
    for source in map(mapping, sequence(spec.get("sources")) or [spec.get("source")]):
        # For a chart from a registry, the revision is its version.
        is_remote = "chart" in source or text(source.get("repoURL")).startswith("oci://")
        yield {"source": {**source, "targetRevision": ""} if is_remote else source}
    policy = dict(mapping(spec.get("syncPolicy")))
    automated = policy.get("automated")
    policy["automated"] = {"enabled": False} if automated is None else {"prune": False, **mapping(automated)}
    options = (text(option).partition("=") for option in sequence(policy.get("syncOptions")))
    policy["syncOptions"] = {name: value for name, _, value in options}
    yield {**spec, "source": None, "sources": None, "syncPolicy": policy}
