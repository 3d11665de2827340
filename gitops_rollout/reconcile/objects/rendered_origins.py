"""Keep Flux and Argo CD from installing a chart that the pipeline renders itself.

A HelmRelease or Application opts in when a ChartRelease names it. Three cases need care:

- It was published before it opted in. It stays published, but suspended, because pruning it would uninstall
  the release.
- Its ChartRelease is removed. It is not published again while the chart's workloads are, because it would
  install a second copy.
- The chart changes a CRD that Flux would not upgrade. That CRD stays as published.
"""

from dataclasses import replace

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.published_manifest import read_object
from gitops_rollout.api.json_values import Object, at, mapping, with_at
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.output.render.root import PassThroughObject
from gitops_rollout.reconcile.chart_record import ChartRecord
from gitops_rollout.reconcile.objects.passthrough import PassThrough, object_path
from gitops_rollout.source.helm.origins.post_rendering import APPLY_POLICY, CREATE_ONLY
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.workloads.values import without

_CRD = "CustomResourceDefinition"


def hold_rendered_origins(passthrough: PassThrough, source: Source, record: ChartRecord) -> PassThrough:
    desired = dict(passthrough.desired)
    removed = dict(passthrough.removed)
    kept = set(passthrough.refused_files)
    warnings = list(passthrough.warnings)
    for key in sorted({*source.rendered_origins, *record.workloads}):
        path = object_path(key)
        folder, _, filename = path.rpartition("/")
        origin = source.rendered_origins.get(key)
        if path in removed and origin is not None and not origin.objects:
            del removed[path]
            kept.add(path)
        elif path in removed:
            raw = emit(_stop(removed.pop(path).value)).encode()
            stopped = PassThroughObject(key.namespace, key.group, key.kind, key.name, raw)
            desired[folder] = (*desired.get(folder, ()), stopped)
        elif key in source.passthrough and folder in desired:
            desired[folder] = tuple(found for found in desired[folder] if found.filename != filename)
            kept.add(path)
            message = (
                f"{key.kind} {key.name} is not passed on, because it would install a second copy of "
                f"{first_few(sorted(record.workloads.get(key, ())))}. Restore its ChartRelease, or approve "
                "the workload's deletion"
            )
            warnings.append(Problem(file=source.passthrough.file(key), code="NO_EFFECT", message=message))
    rendered = {key for origin in source.rendered_origins.values() for key in origin.objects}
    for key in sorted(key for key in rendered if key.kind == _CRD and key in source.passthrough):
        folder, _, filename = (path := object_path(key)).rpartition("/")
        wanted = source.passthrough[key].value
        if (
            path not in passthrough.published_keys
            or at(wanted, "metadata", "annotations", APPLY_POLICY) != CREATE_ONLY
        ):
            continue
        published = read_object(passthrough.listings[folder].files[filename])
        if published.get("spec") != wanted.get("spec"):
            desired[folder] = tuple(found for found in desired[folder] if found.filename != filename)
            kept.add(path)
            message = (
                f"the chart's CRD {key.name} has changed, but Flux does not upgrade CRDs by default, and "
                "neither does the pipeline. To publish it, give the HelmRelease `upgrade.crds: CreateReplace`"
            )
            warnings.append(Problem(file=source.passthrough.file(key), code="NO_EFFECT", message=message))
    return replace(
        passthrough, desired=desired, removed=removed, refused_files=frozenset(kept), warnings=tuple(warnings)
    )


def _stop(value: Object) -> Object:
    if value.get("kind") == "HelmRelease":
        return with_at(value, ("spec", "suspend"), new=True)
    value = with_at(value, ("metadata",), without(mapping(value.get("metadata")), ("finalizers",)))
    return with_at(
        value, ("spec", "syncPolicy"), without(mapping(at(value, "spec", "syncPolicy")), ("automated",))
    )
