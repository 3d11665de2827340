"""Supply the built-in kinds to a chart's `.Capabilities`, and report the effect of any other missing API.

The cluster is not asked, and helm knows only the built-in groups and versions, without their kinds. A chart
is rendered again with the other APIs that it mentions. A test that the values turn off then changes nothing.
"""

import re
from collections.abc import Callable, Iterator, Sequence

from gitops_rollout.api.json_values import Json, at, text
from gitops_rollout.api.policy.chart_release_schema import ReleaseSpec
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.source.helm.archives import iter_files
from gitops_rollout.source.helm.objects import RenderedObject, find_differences
from gitops_rollout.source.helm.runner import ChartInput

_API = re.compile(
    rb"""(?<=[\s"'`])(?:[-a-z0-9]+(?:\.[-a-z0-9]+)+/v\d\w*(?:/[A-Z]\w*)?|(?:[a-z]+/)?v\d\w*/[A-Z]\w*)"""
    rb"(?:(?![-./\w])|(?=/%))"
)
_BUILTIN_KINDS = {
    "v1": "ConfigMap Endpoints Event LimitRange Namespace Node PersistentVolume PersistentVolumeClaim Pod "
    "PodTemplate ReplicationController ResourceQuota Secret Service ServiceAccount",
    "admissionregistration.k8s.io/v1": "MutatingWebhookConfiguration ValidatingWebhookConfiguration "
    "ValidatingAdmissionPolicy:30 ValidatingAdmissionPolicyBinding:30",
    "apiextensions.k8s.io/v1": "CustomResourceDefinition",
    "apiregistration.k8s.io/v1": "APIService",
    "apps/v1": "ControllerRevision DaemonSet Deployment ReplicaSet StatefulSet",
    "autoscaling/v1": "HorizontalPodAutoscaler",
    "autoscaling/v2": "HorizontalPodAutoscaler:23",
    "batch/v1": "CronJob:21 Job",
    "certificates.k8s.io/v1": "CertificateSigningRequest",
    "coordination.k8s.io/v1": "Lease",
    "discovery.k8s.io/v1": "EndpointSlice:21",
    "flowcontrol.apiserver.k8s.io/v1": "FlowSchema:29 PriorityLevelConfiguration:29",
    "networking.k8s.io/v1": "Ingress IngressClass NetworkPolicy IPAddress:33 ServiceCIDR:33",
    "node.k8s.io/v1": "RuntimeClass",
    "policy/v1": "PodDisruptionBudget:21",
    "rbac.authorization.k8s.io/v1": "ClusterRole ClusterRoleBinding Role RoleBinding",
    "resource.k8s.io/v1": "DeviceClass:34 ResourceClaim:34 ResourceClaimTemplate:34 ResourceSlice:34",
    "scheduling.k8s.io/v1": "PriorityClass",
    "storage.k8s.io/v1": "CSIDriver CSINode CSIStorageCapacity:24 StorageClass VolumeAttachment "
    "VolumeAttributesClass:34",
}
"""A number is the first minor version of Kubernetes that serves the kind, if that is later than 20."""
_TEST = re.compile(rb"(?i)APIVersions")
_PRERELEASE = re.compile(r"(?<=\d)(alpha|beta)\d+/")
_MAX_APIS = 200
_MAX_SINGLE_TRIALS = 12

RenderWith = Callable[[Sequence[str]], Sequence[RenderedObject] | None]
"""Renders the chart with more APIs. Returns None if helm then fails."""


def list_builtin_kinds(kube_version: str) -> list[str]:
    minor = re.search(r"\.(\d{1,4})", kube_version)
    entries = (
        (api, *entry.partition(":")) for api, kinds in _BUILTIN_KINDS.items() for entry in kinds.split()
    )
    return [
        f"{api}/{kind}" for api, kind, _, since in entries if not minor or int(since or 0) <= int(minor[1])
    ]


def select_builtin_kinds(given: ChartInput, spec: ReleaseSpec, render_with: RenderWith) -> list[str]:
    """Return the built-in kinds, unless they would remove an object or change any pods.

    Earlier releases rendered without them, and an upgrade must not do either. The user then gets a warning.
    """
    if not any(b".APIVersions" in raw for raw in _list_texts(given)):
        return []
    kinds = list_builtin_kinds(spec.kube_version)
    if (after := render_with(kinds)) is None:
        return []

    def list_pods(objects: Sequence[RenderedObject]) -> dict[tuple[str, str], Json]:
        return {
            (found.kind, text(at(found.value, "metadata", "name"))): at(found.value, "spec", "template")
            for found in objects
        }

    return kinds if list_pods(render_with([]) or ()).items() <= list_pods(after).items() else []


def warn_of_missing_apis(
    given: ChartInput,
    listed: Sequence[str],
    objects: Sequence[RenderedObject],
    render_with: RenderWith,
    kube_version: str = "",
) -> Iterator[Problem]:
    """Yield a warning for each API that would change the rendered `objects`."""
    mentioned = list_mentioned_apis(given)
    yield from _warn_of_older_versions(mentioned, objects, render_with)
    builtin = list_builtin_kinds(kube_version)
    # A cluster no longer serves the betas of its built-in kinds.
    removed = {api for api in mentioned if api not in builtin and _PRERELEASE.sub("/", api) in builtin}
    apis = [api for api in mentioned if api not in listed and api not in removed][:_MAX_APIS]
    if not apis:
        return
    known: set[str] = set()

    def list_new(rendered: Sequence[RenderedObject] | None) -> list[str]:
        return [] if rendered is None else sorted(set(_list_changes(objects, rendered)) - known)

    with_all = render_with(apis)
    for api in apis[:_MAX_SINGLE_TRIALS]:
        if with_all is not None and not list_new(with_all):
            return
        if changes := list_new(render_with([api])):
            known.update(changes)
            yield _warning(changes, api)
    if changes := list_new(with_all):
        yield _warning(changes, f"some of {', '.join(apis[:_MAX_SINGLE_TRIALS])}")


def _list_changes(objects: Sequence[RenderedObject], others: Sequence[RenderedObject]) -> Iterator[str]:
    before = {found.describe(): found for found in objects}
    after = {found.describe(): found for found in others}
    yield from (f"leaves out {name}" for name in after.keys() - before.keys())
    yield from (f"adds {name}" for name in before.keys() - after.keys())
    for name in before.keys() & after.keys():
        for steps in find_differences(before[name].value, after[name].value):
            if steps != ("apiVersion",):  # it has its own warning
                yield f"changes {before[name].describe(steps)}"


def _warn_of_older_versions(
    mentioned: Sequence[str], objects: Sequence[RenderedObject], render_with: RenderWith
) -> Iterator[Problem]:
    """Warn if the chart falls back to an alpha or beta version, which the cluster may not serve."""

    def list_apis(rendered: Sequence[RenderedObject] | None) -> set[str]:
        return {f"{at(found.value, 'apiVersion')}/{found.kind}" for found in rendered or ()}

    for api in sorted(api for api in list_apis(objects) if _PRERELEASE.search(api))[:_MAX_SINGLE_TRIALS]:
        stable = _PRERELEASE.sub("/", api)
        tests = [stable, stable.rpartition("/")[0]]
        if any(test in mentioned for test in tests) and stable in list_apis(render_with(tests)):
            message = f"the chart falls back to {api}. If the cluster serves it, add {' and '.join(tests)}"
            yield Problem(path="spec.apiVersions", code="HELM_API_MISSING", message=message)


def _list_texts(given: ChartInput) -> list[bytes]:
    files = iter_files(given.chart)
    return [
        *(raw for path, raw in files if "templates/" in path or path.endswith("values.yaml")),
        *given.values,
    ]


def list_mentioned_apis(given: ChartInput) -> list[str]:
    """List the APIs that a chart may test for, the likeliest first. A test can also take a variable."""
    texts = _list_texts(given)
    tests = [line for raw in texts if _TEST.search(raw) for line in raw.splitlines() if _TEST.search(line)]
    if not any(b".APIVersions" in line for line in tests):
        return []
    return list(dict.fromkeys(api.decode() for raw in (*tests, *texts) for api in _API.findall(raw)))


def _warning(changes: Sequence[str], apis: str) -> Problem:
    message = (
        f"the chart {first_few(changes, 10)} for lack of {apis}. Add that to spec.apiVersions if the cluster "
        "serves it, or turn this off in the values"
    )
    return Problem(path="spec.apiVersions", code="HELM_API_MISSING", message=message)
