"""Assemble the files of an installation from the settings and the cluster that the service will run in."""

import posixpath
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, field
from ipaddress import ip_address
from urllib.parse import urlsplit

from gitops_rollout import __version__
from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.json_values import Object, at, mapping, namespace_of, sequence, text, with_at
from gitops_rollout.api.settings.integrations import ForgeKind
from gitops_rollout.api.settings.parsing import read_settings
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.forge.code_owners import describe_unasked_owners
from gitops_rollout.forge.protection_script import protection_script
from gitops_rollout.setup.deploy import service, shipped
from gitops_rollout.setup.deploy.destination import choose_destination
from gitops_rollout.setup.deploy.monitors import advise_on_labels, find_monitors
from gitops_rollout.setup.deploy.plan import PLAN_FILE, InstallPlan, SitePlan, digest_layout
from gitops_rollout.setup.deploy.pod_settings import PodSettings, build_pod_settings, list_urls
from gitops_rollout.setup.deploy.remote_access import (
    KUBECONFIG_SCRIPT,
    build_account,
    build_frontend_rights,
    build_probe_rights,
    render_kubeconfig_script,
)
from gitops_rollout.setup.deploy.secrets_script import kubectl_for, render_secrets_script
from gitops_rollout.setup.deploy.source_objects import (
    find_opted_in,
    keep_workloads_needing_labels,
    list_graph_namespaces,
    read_sources,
    with_source_objects,
)
from gitops_rollout.setup.deploy.sync import SyncSetup, SyncTool, build_request_rights, build_sync_setup
from gitops_rollout.setup.live_metrics import is_service_address
from gitops_rollout.setup.proposal.home import HomeChoice, list_places, place_of
from gitops_rollout.setup.proposal.settings import Notes
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.source.survey.folders import SourceFiles
from gitops_rollout.source.survey.units import dns_label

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
_HARMLESS_WRITES = frozenset({"leases", "events", "tokenreviews", "subjectaccessreviews"})
"""An endpoint picker needs these to elect a leader, and to protect its metrics."""


@dataclass(frozen=True, slots=True)
class Remote:
    """The part of an installation that is applied in another cluster than the service's."""

    kubectl: str
    folder: str
    sync_files: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Installation:
    """The files of the folder, by path in it."""

    files: dict[str, str]
    kubectl: str
    """The kubectl command with the options that select the service's cluster."""
    protection_scripts: tuple[str, ...]
    notes: Notes
    remotes: tuple[Remote, ...] = ()


@dataclass(slots=True)
class _Site:
    """One cluster of an installation."""

    place: Object
    folder: str
    """Empty for the service's own cluster."""
    facts: ClusterFacts
    pipelines: list[Pipeline]
    """Those whose workloads run in it."""
    synced: list[Pipeline]
    """Those whose sync tool runs in it."""
    setups: dict[str, SyncSetup] = field(default_factory=dict)
    """The sync objects that belong in it, by file name."""
    namespaces: set[str] = field(default_factory=set)
    """Those in which its account gets a role for the workloads."""


def home_cluster(settings: Object) -> Object:
    """Return the default cluster for the service; empty if the settings name none."""
    return HomeChoice().choose(sequence(settings["pipelines"]))


def build_installation(  # noqa: PLR0913
    settings: Object,
    image: str | None,
    tool: SyncTool | None,
    cluster: ClusterFacts,
    probed_ports: Mapping[str, Set[tuple[str, int]]] | None = None,
    *,
    source: SourceFiles | None = None,
    home: Object | None = None,
    read_place: Callable[[Object], ClusterFacts] = lambda _: ClusterFacts(),
    settings_file: str = "",
) -> Installation:
    """Return the installation for `home`, whose objects are `cluster`. Raises BadSettings.

    `settings_file` is the path of the settings from the folder. Without it, the folder has its own copy.
    """
    notes, pipelines = Notes(), read_settings(settings).pipelines
    home = home_cluster(settings) if home is None else home
    sites = _list_sites(settings, home, cluster, read_place)
    own, *others = sites
    reachable = _with_reachable_prometheus(settings, own)
    pod = build_pod_settings(reachable, home)
    pod.is_derived = bool(settings_file) and reachable == settings
    if settings_file and not pod.is_derived:
        notes.assumed.append(
            f"The service needs another address of Prometheus, so it has its own {service.SETTINGS_FILE}."
        )
    notes.to_do += pod.to_do
    notes.to_do += _check_addresses(pod.document, "the settings" if pod.is_derived else service.SETTINGS_FILE)
    notes.to_do += [
        f"The service already runs in context {site.place['context']}. Delete its Deployment there first."
        for site in others
        if site.facts.runs_service
    ]
    if image is None:
        notes.to_do.append(f"Set your image in service/{shipped.KUSTOMIZATION}, or use --image.")
    files = _plan_sync(pipelines, sites, tool, notes, source=source)
    image = image or f"{service.PLACEHOLDER_IMAGE}:{__version__}"
    for site in sites:
        probed = {port for pipeline in site.pipelines for port in (probed_ports or {}).get(pipeline.name, ())}
        files |= _render_site(site, pod, image, probed, source=source, notes=notes)
    scripts = _protection_scripts(pipelines, source, notes)
    files |= scripts
    kubectl = kubectl_for(home)
    elsewhere = [(kubectl_for(site.place), setup) for site in others for setup in site.setups.values()]
    files[SECRETS_SCRIPT] = render_secrets_script(
        pod.files, list(own.setups.values()), kubectl, elsewhere, settings_file if pod.is_derived else ""
    )
    if others:
        files[KUBECONFIG_SCRIPT] = render_kubeconfig_script([site.place for site in others], kubectl)
    own_plan, *remote_plans = (
        SitePlan({**site.place}, site.folder, tuple(site.setups), tuple(sorted(site.namespaces)))
        for site in sites
    )
    files[PLAN_FILE] = InstallPlan(
        digest_layout(settings), own_plan, tuple(remote_plans), tuple(scripts)
    ).render()
    remotes = tuple(Remote(kubectl_for(site.place), site.folder, tuple(site.setups)) for site in others)
    return Installation(dict(sorted(files.items())), kubectl, tuple(scripts), notes, remotes)


def _list_sites(
    settings: Object, home: Object, cluster: ClusterFacts, read_place: Callable[[Object], ClusterFacts]
) -> list[_Site]:
    """Return the service's cluster, and then the others."""
    written = sequence(settings["pipelines"])
    sites = [_Site(home, "", cluster, [], [])]
    for place in (place for place in list_places(written) if place != home):
        folder = f"clusters/{dns_label(text(place.get('context')))}"
        if any(site.folder == folder for site in sites):
            raise BadSettings(
                f"--deploy: two clusters have a context like {place.get('context')}; rename one"
            )
        sites.append(_Site(place, folder, read_place(place), [], []))
    for pipeline, fields in zip(read_settings(settings).pipelines, written, strict=True):
        for site in sites:
            if place_of(at(fields, "cluster")) == site.place:
                site.pipelines.append(pipeline)
            if (
                not pipeline.apply
                and place_of(at(fields, "syncCluster") or at(fields, "cluster")) == site.place
            ):
                site.synced.append(pipeline)
    return sites


def _render_site(  # noqa: PLR0913
    site: _Site,
    pod: PodSettings,
    image: str,
    probed: Set[tuple[str, int]],
    *,
    source: SourceFiles | None,
    notes: Notes,
) -> dict[str, str]:
    """Return the files of the kustomization for one cluster."""
    pipelines, folder = site.pipelines, site.folder
    applying = [pipeline for pipeline in pipelines if pipeline.apply and pipeline.publishes_passthrough]
    sources = read_sources(source, applying) if source else []
    applied = _find_applied_resources(sources, notes)
    delegated = _find_delegated_rules(sources, notes)
    reads_sync = any(pipeline.sync_cluster for pipeline in site.synced)
    site.namespaces = list_graph_namespaces(source, pipelines) if source else set()
    rights = {"frontends.yaml": build_frontend_rights(site.namespaces)}
    if folder:
        resources = ["account"]
        files = service.render_account(
            f"{folder}/account",
            build_account(),
            pipelines,
            site.facts,
            applied=applied,
            delegated=delegated,
            reads_sync=reads_sync,
        )
        probed_namespaces = {namespace for namespace, _ in probed}
        rights["probe.yaml"] = build_probe_rights(probed_namespaces)
        site.namespaces |= probed_namespaces
    else:
        resources = ["service"]
        files = service.render_service(
            pod,
            pipelines,
            image,
            site.facts,
            applied=applied,
            delegated=delegated,
            reads_sync=reads_sync,
        )
    if absent := site.namespaces - {namespace_of(value) for value in site.facts.objects}:
        notes.to_do.append(
            f"`install` will create the namespace {first_few(sorted(absent))}. If you apply "
            f"{folder or 'the folder'} by hand, do that first."
        )
    if any(pipeline.cluster and pipeline.cluster.status for pipeline in pipelines):
        notes.to_do.append("`cluster.status` needs the CRDs of manifests/crds.")
    if any(pipeline.metrics for pipeline in (*pipelines, *(() if folder else site.synced))):
        monitoring = _render_monitoring(site, source if pipelines else None, notes)
        files |= monitoring
        resources += ["monitoring"] if monitoring else []
    observed = {pipeline.output for pipeline in site.synced if pipeline.observes}
    rights[REQUEST_SYNC_FILE] = build_request_rights(
        [setup for setup in site.setups.values() if setup.output in observed]
    )
    own = {name: shipped.emit_all(objects) for name, objects in rights.items() if objects}
    resources += [*own, *(() if folder else site.setups)]
    own[shipped.KUSTOMIZATION] = emit(shipped.kustomization(resources=resources), sort=False)
    return files | {posixpath.join(folder, name): content for name, content in own.items()}


def _render_monitoring(site: _Site, source: SourceFiles | None, notes: Notes) -> dict[str, str]:
    known = with_source_objects(site.facts, source, site.pipelines) if source else site.facts
    opted_in = find_opted_in(source, site.pipelines) if source else {}
    files = service.render_monitoring(known, notes, opted_in=opted_in, parent=site.folder)
    checked = keep_workloads_needing_labels(known, source, site.pipelines) if source else known
    notes.to_do += [edit for monitor in find_monitors(checked) for edit in advise_on_labels(monitor)]
    return files


def _find_applied_resources(sources: Sequence[Source], notes: Notes) -> list[str]:
    """Return the resources in the source that the service will apply, and its shipped roles lack."""
    resources = service.find_ungranted("apply", _list_resources(sources))
    if resources:
        names = ", ".join(name.rstrip(".") for name in resources)
        notes.found.append(f"The source has {names}, so the service may write those in the whole cluster.")
    return resources


def _find_delegated_rules(sources: Sequence[Source], notes: Notes) -> list[Object]:
    """Return the permissions that the service needs in order to apply the source's roles."""
    rules, powerful = _list_role_rules(sources)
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


def _plan_sync(
    pipelines: Sequence[Pipeline],
    sites: Sequence[_Site],
    tool: SyncTool | None,
    notes: Notes,
    *,
    source: SourceFiles | None,
) -> dict[str, str]:
    """Return the file with each pipeline's sync objects, and add those to the site where the tool runs."""
    synced = [pipeline for pipeline in pipelines if not pipeline.apply]
    if tool is None:
        if synced:
            notes.to_do.append(
                "Nothing applies the output yet. Choose --sync flux, --sync argocd or --apply."
            )
        return {}
    files, is_alone = {}, len(pipelines) == 1
    for pipeline in synced:
        # Without a named cluster, pipelines may be environments that define the same workloads.
        site = next((site for site in sites if pipeline in site.synced and (is_alone or site.place)), None)
        facts = site.facts if site else ClusterFacts()
        read = next(iter(read_sources(source, [pipeline])), None) if source else None
        destination = choose_destination(tool.syncer_kind, pipeline, facts, source, read, notes)
        if destination is None:
            continue
        setup = build_sync_setup(
            tool, pipeline, facts, is_alone=is_alone, source=read, destination=destination
        )
        name = "sync.yaml" if is_alone else f"sync-{pipeline.name}.yaml"
        files[name] = shipped.emit_all(setup.objects)
        if setup.model:
            notes.found.append(f"{tool.display_name} reads the repository as {setup.model} does.")
        lacks_tool = facts.served and tool.syncer_kind not in (*facts.served, *facts.forbidden)
        if site and not (destination.fields and lacks_tool):
            site.setups[name] = setup
        else:
            place = (
                f"where {tool.display_name} runs" if destination.fields else f"of pipeline {pipeline.name}"
            )
            notes.to_do.append(
                f"Apply {name} in the cluster {place}, and let {tool.display_name} read the output there: "
                "docs/guides/argocd-and-flux.md."
            )
    return files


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


def _with_reachable_prometheus(settings: Object, own: _Site) -> Object:
    """Replace the address of a port-forward with that of the cluster's only Prometheus.

    That one has no series of other clusters, and does not store its own external labels.
    """
    urls = own.facts.prometheus_urls
    for index, pipeline in enumerate(read_settings(settings).pipelines):
        metrics = pipeline.metrics if pipeline in own.pipelines else None
        if metrics and _is_local(metrics.url) and not metrics.match_labels and len(urls) == 1:
            settings = with_at(settings, ("pipelines", index, "metrics", "url"), urls[0])
    return settings


def _check_addresses(pod_settings: Object, file: str) -> Iterator[str]:
    """Yield a task for each address that has another meaning in the service's pod."""
    for url in filter(_is_local, list_urls(pod_settings)):
        yield f"A pod cannot reach {url}. Correct it in {file}."
    for pipeline in read_settings(pod_settings).pipelines:
        metrics = pipeline.metrics if pipeline.cluster and pipeline.cluster.context else None
        if metrics and is_service_address(metrics.url) and not metrics.match_labels:
            yield (
                f"{metrics.url} resolves in the service's own cluster, but "
                f"pipeline {pipeline.name} runs in another. Give it its own address, or metrics.matchLabels."
            )


def _is_local(url: str) -> bool:
    """Return whether a URL or path means something only on the user's machine."""
    host = urlsplit(url).hostname or ""
    try:
        return ip_address(host).is_loopback
    except ValueError:
        return host == "localhost" or url.startswith(("/", ".", "~", "file:"))


def _list_resources(sources: Iterable[Source]) -> Set[str]:
    """Return the resources of the pass-through objects, as `plural.group`."""
    found = set()
    for source in sources:
        crds = (
            at(source.passthrough[key].value, "spec")
            for key in source.passthrough
            if key.kind == "CustomResourceDefinition"
        )
        plurals = {
            (text(at(crd, "group")), text(at(crd, "names", "kind"))): at(crd, "names", "plural")
            for crd in crds
        }
        for key in source.passthrough:
            found.add(f"{text(plurals.get((key.group, key.kind))) or _guess_plural(key.kind)}.{key.group}")
    return found


def _list_role_rules(sources: Iterable[Source]) -> tuple[list[Object], list[str]]:
    """Return the rules of the source's roles, and the titles of the roles that are left out as too powerful.

    The API server lets an account write or bind a role only if it has those permissions itself.
    """
    rules: list[Object] = []
    powerful = []
    for source in sources:
        for key in sorted(key for key in source.passthrough if key.kind in ("Role", "ClusterRole")):
            own = [mapping(rule) for rule in sequence(source.passthrough[key].value.get("rules"))]
            if any(map(_is_powerful, own)):
                powerful.append(f"{key.kind} {key.name}")
                continue
            for rule in own:
                if rule not in rules:
                    rules.append(rule)
    return rules, powerful


def _is_powerful(rule: Object) -> bool:
    """Allow reading, apart from Secrets and connections to pods or nodes, and the writes of a picker."""
    verbs, resources = ({*map(text, sequence(rule.get(field)))} for field in ("verbs", "resources"))
    if any(name in ("*", "secrets") or "/" in name for name in resources):
        return True
    return not verbs <= {"get", "list", "watch"} and not resources <= _HARMLESS_WRITES


def _guess_plural(kind: str) -> str:
    """Follow the rule of CRD generators. `doctor` asks the cluster, and so reports an exception."""
    name = kind.lower()
    if re.search("[^aeiou]y$", name):
        return f"{name[:-1]}ies"
    if re.search("(ss|us|x|ch|sh)$", name):
        return f"{name}es"
    return name if name.endswith("s") else f"{name}s"
