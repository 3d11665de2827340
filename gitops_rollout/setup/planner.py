"""Build the proposal of `init`: survey the folders, form pipelines, then choose each workload's policy."""

import copy
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache, partial
from os.path import expanduser

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.json_values import Json, Object, at, mapping, name_of, sequence, text, with_at
from gitops_rollout.api.policy.parsing import POLICY_ANNOTATION
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.chart_repositories import ChartRepository
from gitops_rollout.api.settings.integrations import ClusterSettings
from gitops_rollout.api.settings.locations import same_repository
from gitops_rollout.api.settings.parsing import read_settings
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.text.wording import first_few, plural
from gitops_rollout.api.workload import WHOLE, Spec, WorkloadKey
from gitops_rollout.cluster.observe.adoption import find_scaler
from gitops_rollout.preview.diff.hand_over import review_repository
from gitops_rollout.setup.deploy.carried import find_predecessors
from gitops_rollout.setup.extend_settings import add_folders, allow_repositories
from gitops_rollout.setup.left_out import PASSES_THROUGH, find_other_servers, find_unread_workloads
from gitops_rollout.setup.live_metrics import ask_prometheus
from gitops_rollout.setup.policies import (
    SHARED_POLICY,
    Chosen,
    Placement,
    choose_policies,
    place_policies,
    read_as_workloads,
    with_folder,
)
from gitops_rollout.setup.proposal import advice, layout
from gitops_rollout.setup.proposal.choices import complete_choices, list_choices, split_shared
from gitops_rollout.setup.proposal.home import describe_home, place_of
from gitops_rollout.setup.proposal.order import order_production
from gitops_rollout.setup.proposal.policy_file import Choices
from gitops_rollout.setup.proposal.result import Evidence, LeftOut, Proposal, Request, WorkloadProposal
from gitops_rollout.setup.proposal.settings import (
    Notes,
    assign_clusters,
    check_pipeline_names,
    complete_pipeline,
    describe_live,
    describe_unmanaged,
)
from gitops_rollout.setup.releases import ReleaseProposer
from gitops_rollout.setup.remote_charts import FETCH_COMMAND, find_remote_servers
from gitops_rollout.setup.shared_prometheus import add_labels, find_labels
from gitops_rollout.setup.synced.dependants import remove_reference
from gitops_rollout.setup.synced.deployed import Deployed, list_further_sources
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.derivation.routes import GatewayChoice, RouteFinder
from gitops_rollout.source.derivation.subject import Subject, Wishes
from gitops_rollout.source.file_discovery import is_within
from gitops_rollout.source.lint.manifests.sync_fields import DESTINATION_FIELDS, MANUAL_FIELDS
from gitops_rollout.source.lint.manifests.sync_objects import syncs_output
from gitops_rollout.source.model_servers import list_servers
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.source.passthrough.reference_index import key_of
from gitops_rollout.source.passthrough.sync_review import SyncHold, SyncReview, find_destination, list_carried
from gitops_rollout.source.survey.builds import Builder
from gitops_rollout.source.survey.chart_lookup import list_missing_repositories
from gitops_rollout.source.survey.folders import SourceFiles, Survey
from gitops_rollout.source.survey.targets import SyncGraph
from gitops_rollout.source.survey.units import DEFAULT_PIPELINE, Unit, sample_rank
from gitops_rollout.source.sync_folders import SyncFolders, list_synced_folders
from gitops_rollout.workloads.revisions.describe import list_images

DEFAULT_PATHS = ("specs",)
ReadCluster = Callable[[ClusterSettings], ClusterFacts]


def propose(request: Request, files: SourceFiles | None, read_cluster: ReadCluster) -> Proposal:
    """Return the proposal. `files` is None if the source cannot be read. Raises BadSettings."""
    return _Planner(request, files, cache(read_cluster)).run()


def parse_pipeline(fields: Object) -> Pipeline:
    """Validate the settings of one pipeline, apart from the others. Raises BadSettings."""
    return read_settings({"pipelines": [{**fields, "after": []}]}, expanduser).pipelines[0]


def _has_policy(source: Source, key: WorkloadKey) -> bool:
    """Return whether the source already has or names a policy for a workload, even a broken one."""
    names_policy = POLICY_ANNOTATION in source.annotations.get(key, {})
    return bool(names_policy or source.list_documents(key) or source.find_suspects(key))


def _explain_declined(pipeline: Pipeline, chosen: Chosen) -> str:
    """Explain why a server gets no policy. The last objection is to the option that asks for the least."""
    if chosen.subject.is_autoscaled and not pipeline.observes:
        return (
            "it is scaled in the cluster, so its steps need the live replica count; run init with --context"
        )
    return chosen.objections[-1]


def _is_scaled_in_cluster(review: SyncReview, cluster: ClusterFacts, key: WorkloadKey) -> bool:
    """Return whether a sync object ignores a workload's count, or somebody has scaled it to another."""
    kind = review.source.kinds[key.kind]
    written = kind.counts(review.source.specs[key].controls)
    live = cluster.workloads.get(key, {})
    running = kind.observed.read(live) if find_scaler(live) else None
    differs = running is not None and kind.counts(running.controls) != written
    return WHOLE in written and (differs or review._is_count_ignored(key))


@dataclass
class _Planner:
    """The state of one proposal while it is built."""

    request: Request
    files: SourceFiles | None
    read_cluster: ReadCluster
    notes: Notes = field(default_factory=Notes)
    workloads: list[WorkloadProposal] = field(default_factory=list)
    problems: list[Problem] = field(default_factory=list)
    evidence: list[Evidence] = field(default_factory=list)
    left_out: list[LeftOut] = field(default_factory=list)
    managed: set[WorkloadKey] = field(default_factory=set)
    model_routes: set[tuple[str, str]] = field(default_factory=set)
    probed_ports: dict[str, set[tuple[str, int]]] = field(default_factory=dict)
    workloads_of_all: frozenset[WorkloadKey] = frozenset()
    """The workloads of all pipelines, whose new routes may meet on one Gateway."""
    keeps_default_layout: bool = False
    """Whether the settings stay one pipeline that reads `specs`, so that scripts need no further step."""
    repositories: list[ChartRepository] = field(default_factory=list)
    """The chart repositories that the new releases need."""
    home: Object = field(default_factory=dict)
    """The cluster that the service will run in."""
    followed: frozenset[str] = frozenset()
    """The pipelines that `after` names."""
    manual_syncs: dict[str, list[SyncHold]] = field(default_factory=dict)
    resolved: dict[str, list[SyncHold]] = field(default_factory=dict)
    edits: dict[str, str] = field(default_factory=dict)
    graph: SyncGraph | None = None
    unfetched: list[ChartRepository] = field(default_factory=list)
    """The chart repositories that the user's own releases need, and that may not be contacted."""

    def run(self) -> Proposal:
        fallback = layout.Environment(DEFAULT_PIPELINE, self.request.paths or DEFAULT_PATHS)
        found_environments = self._find_environments(self.files) if self.files else []
        request = self.request
        found_environments = order_production(
            found_environments, request.first, request.pipelines, request.clusters, self.notes
        )
        environments = found_environments or [fallback]
        self.workloads_of_all = frozenset(key for found in environments for key in found.workloads)
        if request.extends:
            drafts = add_folders(request, found_environments, self.notes)
            self.home = request.home.choose(drafts, self._read_place)
        else:
            drafts = self._draft_pipelines(environments)
        if request.home.wanted:  # a misspelt context must not pass for a further cluster
            self._read_place(self.home)
        self.notes.assumed += describe_home(self.home, drafts)
        parsed = [parse_pipeline(draft) for draft in drafts]
        self.followed = frozenset(text(name) for draft in drafts for name in sequence(draft.get("after")))
        workloads = {found.name: found.workloads for found in environments}
        labels = find_labels(parsed, workloads, self._read_facts, self.notes)
        facts: dict[ClusterSettings | None, ClusterFacts] = {}
        pipelines: list[Json] = []
        for draft, pipeline in zip(drafts, parsed, strict=True):
            facts[pipeline.cluster] = self._read_facts(pipeline)
            fields = allow_repositories(draft, self.repositories)
            fields = add_labels(
                fields, labels.get(pipeline.name, {}), self.notes, may_edit=not request.extends
            )
            pipelines.append(self._add_policies(fields, facts[pipeline.cluster], is_alone=len(drafts) == 1))
        for cluster_facts in facts.values():
            self.notes.found += describe_unmanaged(cluster_facts, self.managed, self.model_routes)
        routes = [
            workload.canary.route for workload in self.workloads if workload.canary and workload.canary.route
        ]
        has_http_route = any("gateway" in route.fields and not route.is_service for route in routes)
        if self.request.gateway != GatewayChoice() and not has_http_route:
            self.notes.found.append("No workload gets an HTTPRoute, so the gateway options have no effect.")
        for name in self.request.frontends:
            if not any(at(route.fields, "gateway", "component") == name for route in routes):
                self.notes.found.append(f"No route leads to {name}, so --frontend {name} has no effect.")
        self._explain_spare_gpus()
        if request.proposes_policies and not self.managed:
            self._leave_out_unread()
        settings: Object = {
            **(self.request.settings if self.request.extends else {"interval": "30s"}),
            "pipelines": pipelines,
        }
        read_settings(settings)
        found, assumed, to_do = (
            tuple(dict.fromkeys(lines)) for lines in (self.notes.found, self.notes.assumed, self.notes.to_do)
        )
        added = self.files.added if self.files else {}
        return Proposal(
            settings,
            added,
            tuple(self.workloads),
            found,
            assumed,
            to_do,
            problems=tuple(dict.fromkeys(self.problems)),
            evidence=tuple(self.evidence),
            left_out=tuple(dict.fromkeys(self.left_out)),
            probed_ports=self.probed_ports,
            unlabelled=tuple(name for name, found in labels.items() if not found),
            _manual_syncs=self.manual_syncs,
            _resolved=self.resolved,
            _edits=self.edits,
        )

    def _leave_out_unread(self) -> None:
        """No folder has yielded a workload, so none is a reason to write anything."""
        reason = (
            f"no workload can be read there: {self.problems[0]}" if self.problems else "it has no workload"
        )
        commands: tuple[str, ...] = ()
        if self.unfetched:
            reason = f"its chart needs {self.unfetched[0].url}, which only --fetch-charts contacts"
            commands = (FETCH_COMMAND,)
        self.left_out += [LeftOut(evidence.path, reason, commands=commands) for evidence in self.evidence]
        self.evidence.clear()

    def _explain_spare_gpus(self) -> None:
        canaries = [workload.canary for workload in self.workloads if workload.canary]
        if any(canary.surge.gpus and canary.lacks_room is None for canary in canaries):
            self.notes.assumed.append("The GPUs that a canary adds are free. If not, add --spare-gpus N.")
        unaffected = [
            workload.key.name
            for workload in self.workloads
            if not (workload.canary and workload.canary.is_parallel and workload.canary.size.gpus)
        ]
        if self.request.spare_gpus is not None and unaffected:
            self.notes.found.append(
                f"--spare-gpus has no effect on {first_few(unaffected)}: it sizes only new Parallel policies "
                "of workloads with GPUs."
            )

    def _read_facts(self, pipeline: Pipeline) -> ClusterFacts:
        own, syncing = (
            self.read_cluster(place) if place and place.context else ClusterFacts()
            for place in (pipeline.cluster, pipeline.sync_cluster)
        )
        return own.with_sync_objects(syncing) if pipeline.sync_cluster else own

    def _read_place(self, place: Object) -> ClusterFacts:
        return self._read_facts(
            parse_pipeline({**self.request.pipeline, "cluster": place, "syncCluster": None})
        )

    def _is_remote(self, fields: Object) -> bool:
        return "cluster" in fields and place_of(fields["cluster"]) != self.home

    def _draft_pipelines(self, environments: Sequence[layout.Environment]) -> list[Object]:
        request = self.request
        check_pipeline_names("--prometheus", request.prometheus, environments)
        check_pipeline_names("--prometheus-label", request.prometheus_labels, environments)
        check_pipeline_names("--sync-context", request.sync_clusters, environments)
        assigned = assign_clusters(environments, request.clusters, self._list_synced(environments))
        choices = [
            (self._chosen_fields(found, assigned.get(found.name), is_alone=len(environments) == 1), found)
            for found in environments
        ]
        self.home = request.home.choose(
            [{**chosen, "name": found.name, "after": [*found.after]} for chosen, found in choices],
            self._read_place,
        )
        return [self._draft_pipeline(chosen, found) for chosen, found in choices]

    def _list_synced(self, environments: Sequence[layout.Environment]) -> list[str]:
        """Return the environments with a folder that a sync object of the named cluster deploys."""
        if self.files is None or len(environments) == 1:
            return []
        live = self._read_named_cluster().objects
        pipeline = parse_pipeline(self.request.pipeline)
        folders = {path for syncer in live for path in list_synced_folders(syncer, live, pipeline.source.url)}
        builder = Builder(self.files, pipeline)
        return [
            found.name for found in environments if folders & {*found.paths, *builder.list_read(found.paths)}
        ]

    def _draft_pipeline(self, chosen: Object, environment: layout.Environment) -> Object:
        cluster = self._read_facts(parse_pipeline(chosen))
        draft = complete_pipeline(chosen, environment, cluster, self.notes, is_remote=self._is_remote(chosen))
        given = self.request.prometheus_labels
        labels = {**given.get("", {}), **given.get(environment.name, {})}
        if labels and "metrics" not in draft:
            raise BadSettings(f"--prometheus-label: pipeline {environment.name} needs --prometheus")
        for earlier in self.request.pipelines:  # a second run keeps them, even if it cannot ask Prometheus
            has_moved = earlier.cluster and earlier.cluster.context != at(draft, "cluster", "context")
            metrics = earlier.metrics if earlier.name == environment.name and not has_moved else None
            if metrics and not labels and metrics.url == text(at(draft, "metrics", "url")).rstrip("/"):
                labels = dict(metrics.match_labels)
        return with_at(draft, ("metrics", "matchLabels"), labels) if labels else draft

    def _chosen_fields(
        self, environment: layout.Environment, cluster: Object | None, *, is_alone: bool
    ) -> Object:
        chosen = dict(self.request.pipeline)
        if environment.namespace and "defaultNamespace" not in chosen:
            chosen["defaultNamespace"] = environment.namespace
            self.notes.found.append(
                f"Manifests without a namespace in {first_few(environment.paths)} are synced to "
                f"{environment.namespace}."
            )
        if url := self.request.prometheus.get(environment.name, self.request.prometheus.get("")):
            chosen["metrics"] = {"url": url}
        if not is_alone:
            chosen["output"] = {**mapping(chosen["output"]), "root": f"rollouts/{environment.name}"}
        syncing = self.request.sync_clusters
        if cluster is not None:
            chosen["cluster"] = cluster
            if (tool_cluster := syncing.get(environment.name, syncing.get("", cluster))) != cluster:
                chosen["syncCluster"] = tool_cluster
            return {**chosen, "apply": True} if self.request.applies else chosen
        if environment.name in syncing:
            raise BadSettings(f"--sync-context: pipeline {environment.name} needs --context")
        if self.request.clusters:
            name = environment.name
            self.notes.assumed.append(
                f"Pipeline {name} runs in another cluster. Name it with --context {name}=CONTEXT."
            )
        return chosen

    def _find_environments(self, files: SourceFiles) -> list[layout.Environment]:
        if missing := [path for path in self.request.paths if not files.has_files(path)]:
            raise BadSettings(f"--path: there are no files below {missing[0] or '.'} in the source")
        if not files.has_files(""):
            return []
        pipeline = parse_pipeline(self.request.pipeline)
        cluster = self._read_named_cluster()
        central = () if cluster.objects else self._read_central_applications()
        sync_folders = SyncFolders(
            files.base, files.commit, pipeline.source.url, (*cluster.objects, *central)
        )
        survey = Survey(files, pipeline, self.request.paths, sync_folders)
        if not self.request.paths and files.has_files(DEFAULT_PATHS[0]):
            usual = replace(survey, scope=DEFAULT_PATHS)
            survey = usual if any(unit.may_hold_workloads for unit in usual.units) else survey
        survey = self._allow_declared_charts(survey)
        deployed = Deployed(survey, sync_folders, self.request, self.notes, cluster)
        releases = ReleaseProposer(
            survey, self.request, self.notes, self.left_out, may_guess=deployed.may_guess_release
        )
        if self.request.proposes_policies:
            survey = releases.extend_survey()
        units, scope = deployed.choose_units(survey)
        is_scripted = self.request.names_output and not self.request.paths and scope == DEFAULT_PATHS
        self.keeps_default_layout = is_scripted and not layout.share_workloads(units)
        if self.keeps_default_layout:
            plan = layout.Layout([layout.single_environment(units, scope)])
        else:
            plan = layout.plan_layout(units, scope)
        self.files = survey.files.with_files(
            deployed.finish([path for found in plan.environments for path in found.paths])
        )
        self.repositories += deployed.takeover.releases.repositories
        self.graph = deployed.graph
        self._explain_taken(units, plan, releases.evidence)
        self._explain_left_out(survey, units, plan, deployed)
        if not any(environment.evidence for environment in plan.environments):
            folder = (survey.scope or DEFAULT_PATHS)[0] or "."
            absent = f"No model server. Put yours into {folder}/."
            if survey.charts:
                absent += " For a chart, that is a ChartRelease with its values (docs/guides/helm.md)."
            if any(
                value["kind"] == "HelmRelease" or at(value, "spec", "source", "chart")
                for value in sync_folders.objects
            ):
                absent += " If a remote chart renders one, add --context, or name its folder with --path."
            self.notes.found.append("No workload can be taken as it is." if self.left_out else absent)
            # An empty repository gets settings for its first model. One that deploys other things gets none.
            if deployed.graph.written and not self.left_out and not self.request.paths:
                self.left_out.append(LeftOut(".", absent))
        return plan.environments

    def _allow_declared_charts(self, survey: Survey) -> Survey:
        """With --fetch-charts, allow the repositories of the user's own ChartReleases."""
        declared = (located for located in survey.locate_releases().located if not sample_rank(located.file))
        charts = [chart for located in declared for chart in located.remote_charts]
        if not charts:
            return survey
        allowed = survey.pipeline.chart_repositories
        missing = list_missing_repositories(Builder(survey.files, survey.pipeline), allowed, charts)
        if not (missing and self.request.fetches_charts):
            self.unfetched = missing
            return survey
        self.repositories += missing
        return replace(
            survey, pipeline=copy.replace(survey.pipeline, chart_repositories=(*allowed, *missing))
        )

    def _read_named_cluster(self) -> ClusterFacts:
        """Read the cluster that the user named without a pipeline, or that of the only existing pipeline."""
        if self.request.extends and len(self.request.pipelines) == 1:
            return self._read_facts(self.request.pipelines[0])
        if "" not in self.request.clusters:
            return ClusterFacts()
        places = {"cluster": self.request.clusters[""], "syncCluster": self.request.sync_clusters.get("")}
        return self._read_facts(parse_pipeline({**self.request.pipeline, **places}))

    def _read_central_applications(self) -> list[Object]:
        """Git alone does not show those that a chart or the `clusters` generator makes."""
        places = {str(place): place for place in self.request.sync_clusters.values()}
        return [
            value for place in places.values() for value in self._read_place(place).of_kind("Application")
        ]

    def _explain_hand_over(self, review: SyncReview, cluster: ClusterFacts) -> None:
        for transfer in review.transfers:
            title = f"{transfer.owner['kind']}/{name_of(transfer.owner)}"
            for hold in review.find_holds(transfer):
                if hold.field in MANUAL_FIELDS:
                    self.manual_syncs.setdefault(review.pipeline.name, []).append(hold)
                elif file := self._stop_waiting(hold):
                    self.resolved.setdefault(review.pipeline.name, []).append(hold)
                    self.notes.found.append(
                        f"{hold.origin.name} would wait for {title} for ever, so {file} is edited."
                    )
                else:
                    self.notes.to_do.append(f"Before `adopt --take`: {hold}")
            if transfer.is_shared:
                self.notes.found.append(f"{title} keeps its other objects.")
        if not review.pipeline.apply:
            self._explain_carried(review, cluster)
        elif any(find_destination(owner).fields for owner in review.deployers):
            self.notes.to_do.append(
                f"A central sync tool deploys {review.pipeline.name} today. For `adopt --take`, name its "
                "cluster under `syncCluster` of that pipeline."
            )

    def _stop_waiting(self, hold: SyncHold) -> str:
        """Remove the reference that a hold is for, and return its file; empty if that is left to the user."""
        request = self.request
        may_edit = request.has_checkout and request.writes_files and request.proposes_policies
        if self.graph is None or not may_edit or hold.field not in ("dependsOn", "healthChecks"):
            return ""
        return remove_reference(self.graph.builder, hold, self.edits)

    def _explain_carried(self, review: SyncReview, cluster: ClusterFacts) -> None:
        for owner in review.deployers:
            if (destination := find_destination(owner)).fields:
                self.notes.found.append(
                    f"{owner['kind']}/{name_of(owner)} deploys to another cluster. The output's sync objects "
                    f"need its {destination}, which --deploy copies."
                )
                if review.pipeline.sync_cluster is None:
                    self.notes.to_do.append(
                        "Name the workloads' cluster with --context, and the sync tool's with --sync-context."
                    )
        kinds = ("Kustomization", "Application")
        copied = [
            owner
            for kind in kinds
            for owner in find_predecessors(kind, review.pipeline, cluster, review.source)
        ]
        for owner in (*copied, *(transfer.owner for transfer in review.transfers)):
            carried = [field.path for field in list_carried(owner)]
            fields = ", ".join(path for path in carried if path not in DESTINATION_FIELDS)
            if not fields or syncs_output(owner):
                continue
            subject = f"the {fields} of {owner['kind']}/{name_of(owner)}"
            if owner in copied:
                self.notes.found.append(f"The sync objects of --deploy get {subject}.")
            else:
                option = "" if cluster.served else ", or use --deploy with --context"
                self.notes.to_do.append(f"Give the output's sync objects {subject}{option}.")
            if account := at(owner, "spec", "serviceAccountName"):
                self.notes.to_do.append(
                    f"Check that the service account {account} may manage Kustomizations in its own "
                    "namespace, and ControllerRevisions and routes beside the workloads."
                )

    def _explain_taken(self, units: Sequence[Unit], plan: layout.Layout, releases: Mapping[str, str]) -> None:
        read: dict[str, None] = {}
        for environment in plan.environments:
            paths = dict.fromkeys(environment.paths)
            reasons = {
                **environment.evidence,
                **{file: why for file, why in releases.items() if is_within(file, paths)},
            }
            self.evidence += [
                Evidence(environment.name, path or ".", why) for path, why in sorted(reasons.items())
            ]
            read |= paths
        self.notes.assumed += plan.doubts
        unread = [unit.folder for unit in units if unit.folder and not is_within(f"{unit.folder}/", read)]
        if plan.environments and unread:
            self.notes.assumed.append(
                f"Not part of any pipeline: {first_few(unread)}. To choose the folders, use --path."
            )

    def _explain_left_out(
        self, survey: Survey, units: Sequence[Unit], plan: layout.Layout, deployed: Deployed
    ) -> None:
        self.left_out += deployed.list_left_out(survey, units)
        explained = {workload.path for workload in self.left_out} | deployed.takeover.judged
        for unit in units:
            if reason := plan.skipped.get(unit.folder):
                self.left_out += [LeftOut(unit.folder or ".", reason, key) for key in sorted(unit.workloads)]
                if not unit.workloads or unit.has_unreadable_spec:
                    self.left_out.append(LeftOut(unit.folder or ".", reason))
                explained.update(unit.files)
        source = survey.pipeline.source
        pipelines = [
            copy.replace(survey.pipeline, source=copy.replace(source, paths=environment.paths))
            for environment in plan.environments
        ]
        self.left_out += find_unread_workloads(survey, pipelines, explained)
        read = [path for environment in plan.environments for path in environment.paths]
        read = read or [*(self.request.paths or DEFAULT_PATHS)]
        others = [*find_other_servers(survey, read), *find_remote_servers(survey, deployed.explain)]
        self.left_out += [server for server in others if not deployed.has_judged(server)]

    def _name_servers(self, files: SourceFiles, pipeline: Pipeline) -> tuple[Source, list[WorkloadKey]]:
        """Read the source with its model servers as workloads. Also return those that lack a policy."""
        source = files.read(pipeline)
        self.problems += source.problems
        if foreign := sorted(
            {problem.file for problem in source.problems if problem.code == "NOT_AN_OBJECT"}
        ):
            self.notes.to_do.append(
                f"Passes refuse {first_few(foreign)}. Keep the manifests in a folder of their own, and name "
                "it in source.paths."
            )
        servers = [server for server in list_servers(source) if not server.obstacle]
        if not servers:
            return source, []
        named = read_as_workloads(files, pipeline, [server.key for server in servers])
        accepted = []
        for server in servers:
            key, file = server.key, server.file
            if not self.request.proposes_policies:
                self._pass_through(file, key, "no RevisionRollout names it; --policy writes one")
            elif key in named.specs:
                accepted.append(key)
            else:
                problems = [
                    f"{problem.path}: {problem.message}".removeprefix(": ")
                    for problem in named.refused.get(key, ())
                ]
                self._pass_through(file, key, first_few(problems) or "the folder for its policy is not read")
        if len(accepted) < len(servers):
            named = read_as_workloads(files, pipeline, accepted) if accepted else source
        return named, accepted

    def _pass_through(self, file: str, key: WorkloadKey, reason: str) -> None:
        self.left_out.append(LeftOut(file, f"{reason.rstrip('.')}. {PASSES_THROUGH}", key))

    def _add_policies(self, fields: Object, cluster: ClusterFacts, *, is_alone: bool) -> Object:
        """Propose the policies of one pipeline, and return its settings with any folder that they need."""
        pipeline, files = copy.replace(parse_pipeline(fields), one_of_several=not is_alone), self.files
        if files is None or not all(map(files.has_files, pipeline.source.paths)):
            return fields
        source, servers = self._name_servers(files, pipeline)
        review = review_repository(self._read_sync_folders(files, pipeline, cluster), pipeline, source)
        if (completed := self._add_remaining(fields, review)) != fields:
            return self._add_policies(completed, cluster, is_alone=is_alone)
        self.managed |= {*source.specs, *source.refused}
        self.model_routes |= source.passthrough.router_objects.routes.keys()
        where = (
            f"{first_few([path or '.' for path in pipeline.source.paths])} of branch {pipeline.source.branch}"
        )
        after = f", after {' and '.join(map(str, sequence(fields['after'])))}" if "after" in fields else ""
        label = "" if is_alone else f": pipeline {pipeline.name}{after}"
        position = len({workload.pipeline for workload in self.workloads})
        count = len(source.specs) + len(source.refused)
        self.notes.found.insert(position, f"{plural(count, 'workload')} in {where}{label}.")
        self.probed_ports[pipeline.name] = {
            (key.namespace, port)
            for key in (source.specs if pipeline.observes else ())
            for port in advice.list_probed_ports(source, key, pipeline.default_policy)
        }
        if not self.request.proposes_policies:
            self._explain_hand_over(review, cluster)
            return fields
        finder = RouteFinder(source, cluster, self.request.gateway, len(self.workloads_of_all) > 1)
        unproposed = [key for key in sorted(source.specs) if key in servers or not _has_policy(source, key)]
        self._check_gate_options(pipeline, keeps_policies=len(unproposed) < len(source.specs))
        placement = self._place(files, pipeline, {key: source.specs.file(key) for key in unproposed})
        chosen = self._choose(files, review, finder, placement, unproposed)
        declined = [key for key in servers if not chosen[key].is_usable]
        for key in declined:
            self._pass_through(source.specs.file(key), key, _explain_declined(pipeline, chosen.pop(key)))
        canaries = {
            key: advice.describe_canary(each.subject, each.derived, is_remote=self._is_remote(fields))
            for key, each in chosen.items()
        }
        fields, shared, written = self._write_choices(fields, source, chosen, canaries)
        for key in sorted(source.specs.keys() - declined):
            live = describe_live(source.kinds[key.kind], source.specs[key], cluster)
            file = placement.paths[key] if key in written and written[key].needs_document else ""
            proposal = WorkloadProposal(pipeline.name, key, None, file, live=live)
            self.workloads.append(self._describe_choice(proposal, finder, chosen.get(key), canaries.get(key)))
        count -= len(declined)
        self.notes.found[position] = f"{plural(count, 'workload')} in {where}{label}."
        if not count and any(workload.key for workload in self.left_out) and not source.problems:
            self.evidence = [evidence for evidence in self.evidence if evidence.pipeline != pipeline.name]
            self.notes.to_do += [] if is_alone else [f"Remove pipeline {pipeline.name}: it has no workload."]
        fields = self._with_gate_group(fields, [source.specs[key] for key in chosen])
        added = placement.render(written.values(), shared)
        self.files = files.with_files(added)
        # The policies decide which of the old owners' settings still matter.
        proposed = self.files.read(with_folder(pipeline, placement)) if added and review.transfers else source
        self._explain_hand_over(replace(review, source=proposed), cluster)
        return self._with_folder(fields, placement.new_folder) if added and placement.new_folder else fields

    def _read_sync_folders(
        self, files: SourceFiles, pipeline: Pipeline, cluster: ClusterFacts
    ) -> SyncFolders:
        declared = self.graph.list_syncers() if self.graph else ()
        live = {key_of(value): value for value in (*declared, *cluster.objects)}
        return SyncFolders(files.tree, files.commit, pipeline.source.url, list(live.values()))

    def _add_remaining(self, fields: Object, review: SyncReview) -> Object:
        """Return the settings with the old owners' further objects, which nothing else would sync."""
        pipeline = review.pipeline
        if (
            self.graph is None
            or not review.transfers
            or not self.request.writes_files
            or self.request.extends
        ):
            return fields
        for target in list_further_sources(self.graph, review):
            if any(not key_of(built.value).namespace for built in target.objects):
                fields = {"defaultNamespace": target.namespace, **fields}
            self.evidence.append(Evidence(pipeline.name, target.folder, f"{target.title} deploys it too"))
            fields = with_at(
                fields, ("source", "paths"), [*sequence(at(fields, "source", "paths")), target.folder]
            )
        findings = (*review.source.warnings, *review.source.problems)
        is_withheld = any(finding.code == "SECRET_NOT_PUBLISHED" for finding in findings)
        if is_withheld and same_repository(pipeline.source.url, pipeline.output.url):
            self.notes.assumed.append(
                "Plain Secrets are published (`secrets: true`). Their values are already in this repository."
            )
            return {**fields, "secrets": True}
        return fields

    def _place(
        self, files: SourceFiles, pipeline: Pipeline, spec_files: Mapping[WorkloadKey, str]
    ) -> Placement:
        is_shared = self.graph is not None and any(map(self.graph._has_several_roots, spec_files.values()))
        return place_policies(files, pipeline, spec_files, _is_shared=is_shared)

    def _write_choices(
        self,
        fields: Object,
        source: Source,
        chosen: Mapping[WorkloadKey, Chosen],
        canaries: Mapping[WorkloadKey, advice.ProposedCanary],
    ) -> tuple[Object, Object, dict[WorkloadKey, Choices]]:
        """Return the pipeline's settings, the fields of its default policy, and those of each workload."""
        is_ordered = "after" in fields or fields.get("name") in self.followed
        complete = partial(complete_choices, gate=self.request.gate, is_ordered=is_ordered)
        written = {key: complete(each.subject, each.choices, canaries[key]) for key, each in chosen.items()}
        # A default policy would also change the workloads that keep theirs.
        keeps_policies = source.policies.rollout_policies or any(
            _has_policy(source, key) for key in source.specs.keys() - chosen.keys()
        )
        if keeps_policies or self.request.extends or not self._may_edit_settings:
            return fields, {}, written
        shared, written = split_shared(written)
        return {**fields, "defaultPolicy": SHARED_POLICY} if shared else fields, shared, written

    def _choose(
        self,
        files: SourceFiles,
        review: SyncReview,
        finder: RouteFinder,
        placement: Placement,
        keys: Sequence[WorkloadKey],
    ) -> dict[WorkloadKey, Chosen]:
        request, pipeline, source, cluster = self.request, review.pipeline, finder.source, finder.cluster
        exported = ask_prometheus(pipeline.metrics, source, cluster, keys)
        refuses = request._refuses_downtime
        wishes = Wishes(request.spare_gpus, request.accepts_downtime, refuses, avoids_conflicts=not refuses)

        def describe(read: Source, key: WorkloadKey) -> Subject:
            return Subject(read, key, cluster=cluster, wishes=replace(wishes, exported=exported.get(key)))

        options = {}
        for key in keys:
            # The first publication must know this, and derives nothing from the cluster.
            autoscalers = describe(source, key).autoscalers
            is_scaled = autoscalers or _is_scaled_in_cluster(review, cluster, key)
            is_unseen = is_scaled and not any(autoscaler.is_written for autoscaler in autoscalers)
            fields: Object = {"replicasFrom": "Cluster"} if is_unseen else {}
            base = Choices(key, fields, opts_in=source.kinds[key.kind].needs_opt_in)
            options[key] = list_choices(finder, base, request.frontends, observes=pipeline.observes)
        return choose_policies(files, pipeline, placement, options, describe)

    def _describe_choice(
        self,
        proposal: WorkloadProposal,
        finder: RouteFinder,
        chosen: Chosen | None,
        canary: advice.ProposedCanary | None,
    ) -> WorkloadProposal:
        if chosen is None or canary is None:
            self.problems += finder.source.policy(proposal.key).problems
            return proposal
        self.problems += chosen.derived.merged.problems
        self.probed_ports[proposal.pipeline] |= {(canary.key.namespace, port) for port in canary.probed_ports}
        if (route := chosen.choices.route) is not None and canary.route is not None:
            canary = replace(canary, route=route)
        elif canary.route is None:
            canary = replace(
                canary, notes=(*canary.notes, *finder.advise_on_unknown_pools(chosen.subject.spec))
            )
        if self.request.automatic and canary.mixes_revisions:
            canary = replace(canary, notes=(*canary.notes, "Until then, its rollouts need your approval."))
        elif self.request.automatic:
            canary = replace(canary, merges=0)
        reasons = advice.explain_limits(finder, canary, chosen.objections, self.request.frontends)
        return replace(proposal, canary=canary, objections=reasons)

    @property
    def _may_edit_settings(self) -> bool:
        return not self.keeps_default_layout and self.request.has_checkout and self.request.writes_files

    def _with_gate_group(self, fields: Object, specs: Sequence[Spec]) -> Object:
        """Turn on `gateGroup` if workloads share an image, because one commit then changes them all."""
        for existing in self.request.pipelines:
            if existing.name == parse_pipeline(fields).name:  # a second run keeps the earlier choice
                return {**fields, "gateGroup": True} if existing.gate_group else fields
        images = [image for spec in specs for image in set(list_images(spec.text))]
        if len(images) == len(set(images)) or self.request.automatic:
            return fields
        self.notes.assumed.append(
            "Several workloads use one image. With gateGroup, those that change together share each merge."
        )
        return {**fields, "gateGroup": True}

    def _check_gate_options(self, pipeline: Pipeline, *, keeps_policies: bool) -> None:
        flags = {"--automatic": self.request.automatic, "--approve-once": self.request.approves_once}
        for flag, is_set in flags.items():
            if is_set and not pipeline.observes:
                raise BadSettings(f"{flag}: pipeline {pipeline.name} needs --context")
        if self.request.automatic and pipeline.metrics is None:
            self.notes.to_do.append(
                f"Pipeline {pipeline.name} has no Prometheus, so errors and latency stop none of its "
                f"automatic rollouts. Add --prometheus {pipeline.name}=URL."
            )
        if self.request.approves_once and keeps_policies:
            self.notes.to_do.append(
                "--approve-once changes no existing policy. Write `gate: Once` in "
                f"those of pipeline {pipeline.name}."
            )

    def _with_folder(self, fields: Object, folder: str) -> Object:
        if not self._may_edit_settings:
            self.notes.to_do.append(
                f"Once {folder} is committed, add it to source.paths of pipeline {fields['name']}."
            )
            return fields
        return with_at(fields, ("source", "paths"), [*sequence(at(fields, "source", "paths")), folder])
