"""Assemble the files of an installation from the settings and the cluster that the service will run in."""

import shlex
from collections.abc import Mapping, Sequence, Set
from dataclasses import dataclass
from ipaddress import ip_address
from urllib.parse import urlsplit

from gitops_rollout import __version__
from gitops_rollout.api.json_values import Object, at, mapping, sequence, text, with_at
from gitops_rollout.api.settings.schema import read_settings
from gitops_rollout.api.settings.settings import ForgeKind, Pipeline
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.documents.emit import emit
from gitops_rollout.forge.code_owners import describe_unasked_owners
from gitops_rollout.forge.protection_script import protection_script
from gitops_rollout.onboarding.deploy import service, shipped
from gitops_rollout.onboarding.deploy.applied_kinds import list_resources, list_role_rules
from gitops_rollout.onboarding.deploy.monitors import advise_on_labels, find_monitors
from gitops_rollout.onboarding.deploy.pod_settings import build_pod_settings, is_same_cluster, list_urls
from gitops_rollout.onboarding.deploy.secrets_script import render_secrets_script
from gitops_rollout.onboarding.deploy.source_objects import (
    _find_opted_in,
    keep_workloads_needing_labels,
    read_sources,
    with_source_objects,
)
from gitops_rollout.onboarding.deploy.sync import SyncSetup, SyncTool, build_request_rights, build_sync_setup
from gitops_rollout.onboarding.proposal.cluster_facts import ClusterFacts
from gitops_rollout.onboarding.proposal.settings import Notes
from gitops_rollout.onboarding.survey import SourceFiles
from gitops_rollout.source.parsed_source import Source

SECRETS_SCRIPT = "create-secrets.sh"
REQUEST_SYNC_FILE = "request-sync.yaml"
LISTED_KINDS = {
    "SecurityContextConstraints": ("security.openshift.io/v1",),
    **dict.fromkeys(
        ("Prometheus", "PodMonitor", "ServiceMonitor", "PrometheusRule"), ("monitoring.coreos.com/v1",)
    ),
}
"""The kinds that an installation is fitted to, beyond those that `init` always lists."""
_PLAN_LIMITS = {
    ForgeKind.GITHUB: "GitHub Free cannot protect a branch of a private repository. Check your plan first.",
    ForgeKind.GITLAB: "GitLab Free cannot require approvals. On that plan, set forge.independentApproval.",
}


@dataclass(frozen=True, slots=True)
class Installation:
    """The files of the folder, by path in it."""

    files: dict[str, str]
    kubectl: str
    """The kubectl command with the options that select the service's cluster."""
    protection_scripts: tuple[str, ...]
    notes: Notes


def home_cluster(settings: Object) -> Object:
    """Return the `cluster` setting of the cluster for the service: the first one, or else an empty one."""
    clusters = (mapping(at(pipeline, "cluster")) for pipeline in sequence(settings["pipelines"]))
    return next(filter(None, clusters), {})


def build_installation(  # noqa: PLR0913
    settings: Object,
    image: str | None,
    tool: SyncTool | None,
    cluster: ClusterFacts,
    probed_ports: Mapping[str, Set[tuple[str, int]]] | None = None,
    *,
    source: SourceFiles | None = None,
) -> Installation:
    """Return the installation that fits `cluster`. Raises BadSettings."""
    notes, home, pipelines = Notes(), home_cluster(settings), read_settings(settings).pipelines
    at_home = [
        pipeline
        for pipeline, fields in zip(pipelines, sequence(settings["pipelines"]), strict=True)
        if is_same_cluster(at(fields, "cluster"), home)
    ]
    pod = build_pod_settings(_with_reachable_prometheus(settings, cluster), home)
    read_settings(pod.document)
    notes.to_do += pod.to_do
    notes.to_do += [
        f"A pod cannot reach {url}. Correct it in {service.SETTINGS_FILE}."
        for url in list_urls(pod.document)
        if _is_local(url)
    ]
    if image is None:
        notes.to_do.append(f"Set your image in service/{shipped.KUSTOMIZATION}, or use --image.")
    probing = probed_ports or {}
    notes.to_do += [
        f"The probes of pipeline {pipeline.name} call pods in another cluster. Route and allow that traffic, "
        "or remove them from its policies."
        for pipeline in pipelines
        if probing.get(pipeline.name) and pipeline not in at_home
    ]
    probed = {port for pipeline in at_home for port in probing.get(pipeline.name, ())}
    applying = [pipeline for pipeline in at_home if pipeline.apply and pipeline.publishes_passthrough]
    sources = read_sources(source, applying) if source else []
    files = service.render_service(
        pod,
        at_home,
        image or f"{service.PLACEHOLDER_IMAGE}:{__version__}",
        cluster,
        probed,
        applied=_find_applied_resources(sources, notes),
        delegated=_find_delegated_rules(sources, notes),
    )
    resources = ["service"]
    if any(pipeline.cluster and pipeline.cluster.status for pipeline in at_home):
        notes.to_do.append("`cluster.status` needs the CRDs of manifests/crds.")
    if any(pipeline.metrics for pipeline in at_home):
        known = with_source_objects(cluster, source, at_home) if source else cluster
        opted_in = _find_opted_in(source, at_home) if source else {}
        monitoring = service.render_monitoring(known, notes, opted_in=opted_in)
        checked = keep_workloads_needing_labels(known, source, at_home) if source else known
        notes.to_do += [edit for monitor in find_monitors(checked) for edit in advise_on_labels(monitor)]
        files |= monitoring
        resources += ["monitoring"] if monitoring else []
    setups = _plan_sync(pipelines, at_home, tool, cluster, notes, source=source)
    files |= {
        name: "---\n".join(emit(value, sort=False) for value in setup.objects)
        for name, (setup, _) in setups.items()
    }
    here = {name: setup for name, (setup, is_applied) in setups.items() if is_applied}
    observed = {pipeline.output for pipeline in at_home if pipeline.observes}
    if rights := build_request_rights([setup for setup in here.values() if setup.output in observed]):
        files[REQUEST_SYNC_FILE] = "---\n".join(emit(value, sort=False) for value in rights)
        resources.append(REQUEST_SYNC_FILE)
    kubectl = shlex.join(
        ["kubectl", *(f"--{name}={text(home[name])}" for name in ("kubeconfig", "context") if name in home)]
    )
    scripts = _protection_scripts(pipelines, source, notes)
    files |= scripts
    files[SECRETS_SCRIPT] = render_secrets_script(pod.files, list(here.values()), kubectl)
    files[shipped.KUSTOMIZATION] = emit(shipped.kustomization(resources=[*resources, *here]), sort=False)
    return Installation(dict(sorted(files.items())), kubectl, tuple(scripts), notes)


def _find_applied_resources(sources: Sequence[Source], notes: Notes) -> list[str]:
    """Return the resources in the source that the service will apply, and its shipped roles lack."""
    resources = service.find_ungranted("apply", list_resources(sources))
    if resources:
        names = ", ".join(name.rstrip(".") for name in resources)
        notes.found.append(f"The source has {names}, so the service may write those in the whole cluster.")
    return resources


def _find_delegated_rules(sources: Sequence[Source], notes: Notes) -> list[Object]:
    """Return the permissions that the service needs in order to apply the source's roles."""
    rules, powerful = list_role_rules(sources)
    if rules:
        notes.found.append(
            "To apply the source's roles, the service gets their permissions in the whole cluster."
        )
    if powerful:
        notes.to_do.append(
            f"The service can apply {first_few(powerful)} only if it has the same permissions. Bind them to "
            "its account, or move those roles and their bindings out of the source."
        )
    return rules


def _plan_sync(  # noqa: PLR0913
    pipelines: Sequence[Pipeline],
    at_home: Sequence[Pipeline],
    tool: SyncTool | None,
    cluster: ClusterFacts,
    notes: Notes,
    *,
    source: SourceFiles | None,
) -> dict[str, tuple[SyncSetup, bool]]:
    """Return each pipeline's sync objects by file name, and whether they belong in the service's cluster."""
    synced = [pipeline for pipeline in pipelines if not pipeline.apply]
    if tool is None:
        if synced:
            notes.to_do.append(
                "Nothing applies the output yet. Choose --sync flux, --sync argocd or --apply."
            )
        return {}
    setups, is_alone = {}, len(pipelines) == 1
    for pipeline in synced:
        # Without a named cluster, pipelines may be environments that define the same workloads.
        is_here = pipeline in at_home and (is_alone or pipeline.cluster is not None)
        read = next(iter(read_sources(source, [pipeline])), None) if source else None
        setup = build_sync_setup(
            tool, pipeline, cluster if is_here else ClusterFacts(), is_alone=is_alone, source=read
        )
        name = "sync.yaml" if is_alone else f"sync-{pipeline.name}.yaml"
        setups[name] = setup, is_here
        if setup.model:
            notes.found.append(f"{tool.display_name} reads the repository as {setup.model} does.")
        if not is_here:
            notes.to_do.append(
                f"Apply {name} in the cluster of pipeline {pipeline.name}, and let {tool.display_name} "
                "read the output there: docs/guides/argocd-and-flux.md."
            )
    return setups


def _protection_scripts(
    pipelines: Sequence[Pipeline], source: SourceFiles | None, notes: Notes
) -> dict[str, str]:
    """Return one script for each output branch on a forge."""
    names: dict[str, str] = {}
    for pipeline in pipelines:
        if pipeline.forge is None:
            notes.assumed.append(
                "Gates are branches, which you merge with git. For pull requests, use --forge."
            )
        else:
            notes.to_do += filter(None, [_PLAN_LIMITS.get(pipeline.forge.kind)])
            unasked = describe_unasked_owners(source.base, source.commit, pipeline.forge) if source else ""
            if unasked and unasked not in notes.to_do:
                notes.to_do.append(unasked)
            script = protection_script(pipeline.forge, pipeline.output.branch, None)
            names.setdefault(script, f"protect-branch-{pipeline.name}.sh" if names else "protect-branch.sh")
    return {name: script for script, name in names.items()}


def _with_reachable_prometheus(settings: Object, cluster: ClusterFacts) -> Object:
    """Replace the address of a port-forward with that of the cluster's only Prometheus."""
    for index, pipeline in enumerate(sequence(settings["pipelines"])):
        if _is_local(text(at(pipeline, "metrics", "url"))) and len(cluster.prometheus_urls) == 1:
            settings = with_at(settings, ("pipelines", index, "metrics", "url"), cluster.prometheus_urls[0])
    return settings


def _is_local(url: str) -> bool:
    """Return whether a URL or path means something only on the user's machine."""
    host = urlsplit(url).hostname or ""
    try:
        return ip_address(host).is_loopback
    except ValueError:
        return host == "localhost" or url.startswith(("/", ".", "~", "file:"))
