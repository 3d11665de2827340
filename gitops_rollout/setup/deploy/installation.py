"""Assemble the files of an installation from the settings and the cluster that the service will run in."""

import posixpath
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, field
from urllib.parse import urlsplit

from gitops_rollout import __version__
from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.json_values import Object, at, mapping, namespace_of, sequence, text
from gitops_rollout.api.settings.installed import Installed, digest_layout
from gitops_rollout.api.settings.integrations import ForgeKind
from gitops_rollout.api.settings.locations import is_loopback
from gitops_rollout.api.settings.parsing import read_settings
from gitops_rollout.api.settings.secret_files import KUBECONFIG
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.forge.code_owners import describe_unasked_owners
from gitops_rollout.forge.protection_script import protection_script
from gitops_rollout.setup.deploy import service, shipped
from gitops_rollout.setup.deploy.destination import choose_destination
from gitops_rollout.setup.deploy.monitors import advise_on_labels, find_monitors
from gitops_rollout.setup.deploy.plan import PLAN_FILE, InstallPlan, SitePlan, SyncLogin
from gitops_rollout.setup.deploy.pod_settings import PodSettings, build_pod_settings, list_urls
from gitops_rollout.setup.deploy.remote_access import (
    KUBECONFIG_SCRIPT,
    build_account,
    build_frontend_rights,
    build_probe_rights,
    render_kubeconfig_script,
)
from gitops_rollout.setup.deploy.secrets_script import (
    kubectl_for,
    recall_file,
    render_secrets_script,
    with_kubeconfig,
)
from gitops_rollout.setup.deploy.self_sync import SELF_SYNC_FILE, PlaceInSource, SelfSync
from gitops_rollout.setup.deploy.source_objects import (
    find_opted_in,
    keep_workloads_needing_labels,
    list_graph_namespaces,
    read_sources,
    with_source_objects,
)
from gitops_rollout.setup.deploy.sync import (
    SyncSetup,
    SyncTool,
    build_request_rights,
    build_sync_setup,
    find_source_access,
)
from gitops_rollout.setup.live_metrics import is_service_address
from gitops_rollout.setup.proposal.home import HomeChoice, find_kubeconfig, list_places, place_of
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
    source_logins: list[SyncLogin] = field(default_factory=list)
    """Empty unless its sync tool applies the installation."""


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
    place: PlaceInSource | None = None,
    has_token: bool = False,
) -> Installation:
    """Return the installation for `home`, whose objects are `cluster`. Raises BadSettings.

    `settings_file` is the path of the settings from the folder. Without it, the folder has its own copy.
    `place` is None unless both are in the source. `has_token` means one for the sync tool.
    """
    notes, pipelines = Notes(), read_settings(settings).pipelines
    home = home_cluster(settings) if home is None else home
    sites = _list_sites(settings, home, cluster, read_place)
    own, *others = sites
    installed = Installed(text(home.get("context")), digest_layout(settings), _find_prometheus(own))
    pod = build_pod_settings(settings, installed, is_copy=not settings_file)
    notes.to_do += pod.to_do
    notes.to_do += _check_addresses(pod.document, "the settings" if settings_file else service.SETTINGS_FILE)
    notes.to_do += [
        f"The service already runs in context {site.place['context']}. Delete its Deployment there first."
        for site in others
        if site.facts.runs_service
    ]
    if image is None:
        notes.to_do.append(f"Set your image in service/{shipped.KUSTOMIZATION}, or use --image.")
    files = _plan_sync(pipelines, sites, tool, notes, source=source, has_token=has_token)
    if place and settings_file:
        files |= _plan_self_sync(own, place, notes, has_token=has_token)
    image = image or f"{service.PLACEHOLDER_IMAGE}:{__version__}"
    for site in sites:
        probed = {port for pipeline in site.pipelines for port in (probed_ports or {}).get(pipeline.name, ())}
        files |= _render_site(site, pod, image, probed, source=source, notes=notes)
    # The folder is committed, so it names no file of this machine either.
    shared = place.settings if place and place.has_shared_paths and settings_file else ""
    recalled = {path: recall_file(shared, key) for key, path in pod.files.items() if shared}
    scripts = _protection_scripts(pipelines, source, notes, recalled)
    files |= scripts
    kubeconfig = find_kubeconfig(settings) if shared else ""
    own_plan, *remote_plans = plans = [
        SitePlan(
            {name: value for name, value in site.place.items() if (name, value) != (KUBECONFIG, kubeconfig)},
            site.folder,
            tuple(site.setups),
            tuple(sorted(site.namespaces)),
            tuple(dict.fromkeys((*(setup.login for setup in site.setups.values()), *site.source_logins))),
        )
        for site in sites
    ]
    for name, script in _render_cluster_scripts(plans, pod, settings_file):
        files[name] = with_kubeconfig(script, shared) if kubeconfig else script
    files[PLAN_FILE] = InstallPlan(
        installed.layout, own_plan, tuple(remote_plans), tuple(scripts), place.settings if place else ""
    ).render()
    remotes = tuple(Remote(kubectl_for(site.place), site.folder, tuple(site.setups)) for site in others)
    files = dict(sorted(files.items()))
    return Installation(files, kubectl_for(home), tuple(scripts), notes, remotes)


def _render_cluster_scripts(
    plans: Sequence[SitePlan], pod: PodSettings, settings_file: str
) -> Iterator[tuple[str, str]]:
    home, *remotes = ({**plan.place} for plan in plans)
    has_logins = any(plan.logins for plan in plans)
    yield (
        SECRETS_SCRIPT,
        render_secrets_script(pod.files, kubectl_for(home), settings_file, has_logins=has_logins),
    )
    if remotes:
        yield KUBECONFIG_SCRIPT, render_kubeconfig_script(remotes, kubectl_for(home))


def _plan_self_sync(own: _Site, place: PlaceInSource, notes: Notes, *, has_token: bool) -> dict[str, str]:
    """Return the files with which a sync tool in the service's own cluster applies the installation."""
    if (setup := next(iter(own.setups.values()), None)) is None:
        return {}
    pipeline = next(pipeline for pipeline in own.synced if pipeline.name == setup.login.pipeline)
    if pipeline.source.signatures:
        notes.assumed.append(
            f"{setup.tool.display_name} would not check `source.signatures`, so only `install` changes the "
            "service and its settings."
        )
        return {}
    access, login = find_source_access(setup, pipeline, own.facts, has_token=has_token)
    own.source_logins.append(login)
    return SelfSync(setup, access, pipeline.source.branch, place, own.facts).render()


def _list_sites(
    settings: Object, home: Object, cluster: ClusterFacts, read_place: Callable[[Object], ClusterFacts]
) -> list[_Site]:
    """Return the service's cluster, and then the others."""
    written = sequence(settings["pipelines"])
    sites = [_Site(home, "", cluster, [], [])]
    for place in (place for place in list_places(written) if place != home):
        folder = f"clusters/{dns_label(text(place.get('context')))}"
        if place.get("context") == home.get("context") or any(site.folder == folder for site in sites):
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
    resources += [SELF_SYNC_FILE] if site.source_logins else []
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


def _plan_sync(  # noqa: PLR0913
    pipelines: Sequence[Pipeline],
    sites: Sequence[_Site],
    tool: SyncTool | None,
    notes: Notes,
    *,
    source: SourceFiles | None,
    has_token: bool,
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
            tool,
            pipeline,
            facts,
            is_alone=is_alone,
            source=read,
            destination=destination,
            has_token=has_token,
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
    pipelines: Sequence[Pipeline], source: SourceFiles | None, notes: Notes, recalled: Mapping[str, str]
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
            find_ca = recalled.get(pipeline.forge.ca_file or "", "")
            script = protection_script(pipeline.forge, pipeline.output.branch, None, find_ca=find_ca)
            names.setdefault(script, f"protect-branch-{pipeline.name}.sh" if names else "protect-branch.sh")
    return {name: script for script, name in names.items()}


def _find_prometheus(own: _Site) -> dict[str, str]:
    """Map the address of each port forward to that of the cluster's only Prometheus.

    That one has no series of other clusters, and does not store its own external labels.
    """
    urls = own.facts.prometheus_urls
    named = (pipeline.metrics for pipeline in own.pipelines if pipeline.metrics and len(urls) == 1)
    return {metrics.url: urls[0] for metrics in named if _is_local(metrics.url) and not metrics.match_labels}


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
    return is_loopback(urlsplit(url).hostname or "") or url.startswith(("/", ".", "~", "file:"))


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
