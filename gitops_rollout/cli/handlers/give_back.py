"""The `give-back` command: return the workloads to the Flux or Argo CD objects that `adopt --take` stopped.

Each run does the next of three steps, which it derives from Git and the cluster: it lets go of the output's
sync objects, it restores the owners in Git, and it resumes them once the cluster has that commit. It then
names the generated objects and the accounts that are left.
"""

import shlex
import time
from collections.abc import Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from functools import cached_property

import typer

from gitops_rollout.api.errors import Refused
from gitops_rollout.api.json_values import at
from gitops_rollout.api.settings.integrations import ClusterSettings
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.cli.exit_codes import ExitCode
from gitops_rollout.cli.handlers.adopt import (
    kubectl_for,
    open_editor,
    open_sync_editor,
    published_objects,
)
from gitops_rollout.cli.installed_accounts import InstalledAccounts
from gitops_rollout.cli.printing import console
from gitops_rollout.cli.selected import SelectedPipeline
from gitops_rollout.cli.source_commit import SourceCopy, open_source_copy, read_pushed, require_record
from gitops_rollout.cli.source_delivery import SourceDelivery
from gitops_rollout.cluster.apply.port import Applier
from gitops_rollout.cluster.sync_tools.giving_back import (
    is_up_to_date,
    list_parent_errors,
    list_releases,
    resume,
    unskip,
)
from gitops_rollout.cluster.sync_tools.hand_over import HandOver, Survey
from gitops_rollout.cluster.sync_tools.holds import OwnerReviewer
from gitops_rollout.cluster.sync_tools.owners import OldOwner, OwnerState
from gitops_rollout.cluster.sync_tools.syncers import APPLICATION_SET
from gitops_rollout.output.listing import read_output
from gitops_rollout.output.manifests import read_manifests
from gitops_rollout.output.object_names import ObjectName
from gitops_rollout.reconcile.report.pass_report import Report
from gitops_rollout.service.pipeline.runner import PipelineRunner, open_pipeline
from gitops_rollout.setup.retirement.bootstrap import name_bootstrap
from gitops_rollout.setup.retirement.restoring import Restorer
from gitops_rollout.setup.retirement.return_cost import Cost, Return, assess_return, count_ready
from gitops_rollout.source.lint.manifests.sync_objects import is_self_sync
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.source.survey.builds import Builder
from gitops_rollout.workloads.registry import workload_ref

_SERVICE = ObjectName("apps", "Deployment", "gitops-rollout", "gitops-rollout")
_STOP_SYNCING = "Stop creating the sync objects of gitops-rollout"
_GIVE_BACK = "Give the workloads back to their old owners"
_AWAIT_FETCH = "Let the cluster fetch that commit"
_ROUNDS = 15
_ROUND_SECONDS = 1.0


def give_back(where: SelectedPipeline, *, restart: bool, dry_run: bool, exported: bool, push: bool) -> None:
    with (
        open_pipeline(where.settings, where.pipeline) as runner,
        closing(runner.connect_applier()) as cluster,
        open_editor(runner, runner.pipeline.cluster or ClusterSettings(), "cluster") as editor,
        open_sync_editor(runner) as sync_editor,
    ):
        if push and not dry_run:
            SourceDelivery(runner).update_checkout()
        report = runner.preview(datetime.now(UTC))
        if not report.source_commit or report.source_error:
            raise Refused("the source cannot be read, so the old owners cannot be checked against it")
        source = runner.read_source_after(report.output_commit, report.source_commit)
        branch = f"refs/heads/{runner.pipeline.output.branch}"
        output = read_output(
            runner.output, runner.output.refs(branch).get(branch), runner.pipeline.output.root
        )
        reviewer = OwnerReviewer(runner.pipeline, source)
        hand_over = HandOver(
            editor, runner.pipeline.output, published_objects(output), frozenset(), reviewer, sync_editor
        )
        folders = ("/".join(folder) for folder in output.workload_trees)
        generated = {manifest.name for folder in folders for manifest in read_manifests(output, folder)}
        options = " --restart" * restart + " --exported" * exported + " --push" * push + where.cli_options
        leaving = _Leaving(
            runner, cluster, hand_over, report, source, generated, f"gitops-rollout give-back{options}", push
        )
        if not exported and leaving.has_objects_to_return:
            costs = leaving.show_costs()
            if Cost.REFUSED in costs or not (restart or dry_run or costs <= {Cost.NONE}):
                hint = "see above" if Cost.REFUSED in costs else "to accept that, add --restart"
                console.show_message("refused", f"nothing was changed; {hint}")
                raise typer.Exit(ExitCode.REFUSED)
        steps = leaving.make_way_for_export() if exported else leaving.take_next_step()
        for line in ["Nothing was changed."] if dry_run else steps:
            console.out.print(line, markup=False, soft_wrap=True)


@dataclass(frozen=True)
class _Leaving:
    runner: PipelineRunner
    cluster: Applier
    hand_over: HandOver
    report: Report
    source: Source
    generated: set[ObjectName]
    """The objects in the workloads' folders of the output."""
    command: str
    pushes: bool

    def _deliver(self, copy: SourceCopy, message: str, *, is_new: bool) -> str:
        """Return the user's next step for a commit that the source lacks."""
        delivery = SourceDelivery(self.runner)
        if self.pushes and copy.checkout and not copy.checkout.is_source:
            proposed = delivery.deliver(copy.checkout, message, is_new=is_new)
            return proposed.next_step if proposed else _AWAIT_FETCH
        return delivery.describe_push(copy, f"{self.command} --push") or _AWAIT_FETCH

    @cached_property
    def _survey(self) -> Survey:
        return self.hand_over.survey()

    @cached_property
    def _restorer(self) -> Restorer:
        copy = open_source_copy(self.runner, self.source.commit)
        stopped = [self._survey.tools.objects[owner.name] for owner in _list_stopped(self._survey)]
        return Restorer(
            Builder(copy.files, self.runner.pipeline), self.runner.pipeline, copy.read_record(), stopped
        )

    @cached_property
    def _returned(self) -> set[ObjectName]:
        """The objects that the source has under the same name."""
        return OwnerReviewer(self.runner.pipeline, self.source).list_source_objects()

    @cached_property
    def _bootstrap(self) -> set[ObjectName]:
        """The bootstrap's objects that are live, or that a parent has yet to drop from its list."""
        tools = self._survey.tools
        listed = (name for syncer in tools.syncers.values() for name in syncer.objects or ())
        return {
            name for name in (*tools.objects, *listed) if name.name == name_bootstrap(self.runner.pipeline)
        }

    @cached_property
    def _users(self) -> list[ObjectName]:
        """The objects that still apply the output, or would create those again."""
        output = self.runner.pipeline.output
        users = [
            name
            for name, syncer in self._survey.tools.syncers.items()
            if syncer.reads_output(output.root, output.branch, ())
        ]
        users.sort(key=lambda name: name.kind != APPLICATION_SET)
        users = [*sorted(self._bootstrap & self._survey.tools.objects.keys()), *users]
        # Without its sync objects, a service that other pipelines need changes nothing here.
        may_stay = self._has_other_pipelines and not self.runner.pipeline.apply
        if may_stay:
            return users
        service = [_SERVICE] if self.cluster.live("apps/v1", _SERVICE) else []
        return [*self._self_syncs, *service, *users]

    @cached_property
    def _self_syncs(self) -> list[ObjectName]:
        """The objects that apply the installation, and so would create the service again."""
        return [name for name, live in self._survey.tools.objects.items() if is_self_sync(live)]

    @property
    def _has_other_pipelines(self) -> bool:
        return len(self.runner.settings.pipelines) > 1

    def _describe_deletion(self) -> Iterator[str]:
        pipeline = self.runner.pipeline
        yield f"Delete {first_few(self._users)}, which deletes no workload:"
        yield from self._list_deletions([name for name in self._users if name in self._self_syncs])
        if _SERVICE in self._users:
            advice = (
                "install it again at the end" if self._has_other_pipelines else "or its whole installation"
            )
            yield f"  {_delete(pipeline.cluster, [_SERVICE])}  # {advice}"
        yield from self._list_deletions(
            [name for name in self._users if name not in (_SERVICE, *self._self_syncs)]
        )

    def _list_deletions(self, sync_objects: Sequence[ObjectName]) -> Iterator[str]:
        pipeline = self.runner.pipeline
        for namespace in dict.fromkeys(name.namespace for name in sync_objects):
            names = [name for name in sync_objects if name.namespace == namespace]
            yield f"  {_delete(pipeline.separate_sync_cluster or pipeline.cluster, names)}"

    @property
    def has_objects_to_return(self) -> bool:
        releases = list_releases(self._survey, self._returned)
        return bool(self._users or self._restorer.restore_owners() or next(releases, None))

    def show_costs(self) -> set[Cost]:
        costs = set()
        for workload in self.report.workloads:
            key, spec = workload.key, self.source.specs.get(workload.key)
            if spec is None or workload.state is None:
                found = Return(Cost.REFUSED, "the source has no valid spec for it. Correct that")
            elif why := self._restorer.why_not_deployed(spec, self.source):
                found = Return(Cost.REFUSED, f"{why}. Leave with: gitops-rollout export")
            else:
                kind = self.runner.kinds[key.kind]
                found = assess_return(spec, kind, workload.state, self._survey.lives, self.cluster)
            costs.add(found.cost)
            console.out.print(f"{workload_ref(key)}: {found.message}.", markup=False, soft_wrap=True)
        for error in list_parent_errors(self._survey) if self._users else ():
            costs.add(Cost.REFUSED)
            message = (
                f"An old owner could not be resumed, because its parent does not sync: {error}. Fix that."
            )
            console.out.print(message, markup=False, soft_wrap=True)
        if reverted := self._restorer.list_reverted(self.source):
            console.show_warning(
                f"the old owners would change {first_few(reverted)}. Copy the edits of the overlays to them"
            )
        if Cost.NONE in costs and self.source.rendered_origins:
            console.show_warning("if a chart's version has changed, a checksum in its pods may restart them")
        return costs

    def _stop_syncing(self) -> list[str]:
        """Return the next step towards that; nothing once the cluster shows that it is done."""
        copy = open_source_copy(self.runner, self.source.commit)
        pushed = require_record(read_pushed(self.runner, self.source.commit))
        lines = []
        if files := self._restorer.remove_bootstrap():
            copy.commit(files, _STOP_SYNCING)
            lines.append("Committed the removal of the object that creates the output's sync objects.")
        syncers = self._survey.tools.syncers.values()
        if files or self.runner.pipeline.name in pushed.bootstrap:
            push = self._deliver(copy, _STOP_SYNCING, is_new=bool(files))
            lines.append(f"{push}, and wait until that is synced.")
        elif parents := [each.name for each in syncers if self._bootstrap.intersection(each.objects or ())]:
            lines.append(
                f"Let {first_few(parents)} sync the newest commit, or it creates the sync objects again."
            )
        if self._users:
            lines += self._describe_deletion()
        elif self.runner.pipeline.apply:  # a service in another cluster applies until it loses its account
            lines += self._list_removals()
        return [*lines, f"Afterwards, run: {self.command}"] if lines else []

    def make_way_for_export(self) -> Iterator[str]:
        if self._users and any(
            workload.state and workload.state.candidate for workload in self.report.workloads
        ):
            raise Refused("a rollout is running. Finish or abort it, and export again")
        if step := self._stop_syncing():
            yield from step
            return
        yield "Nothing syncs the output any more, so the export can be applied."
        yield from self._describe_removals()

    def take_next_step(self) -> Iterator[str]:
        if step := self._stop_syncing():
            yield from step
            return
        pipeline = self.runner.pipeline
        copy = open_source_copy(self.runner, self.source.commit)
        pushed = require_record(read_pushed(self.runner, self.source.commit))
        files = self._restorer.restore_owners()
        if files and copy.checkout is None:
            raise Refused("this is no checkout of the source; run the command in one")
        for live, edit in list(list_releases(self._survey, self._returned)):
            self.hand_over._edit(live, edit, self._survey.tools)
        if files:
            copy.commit(files, _GIVE_BACK)
            push = self._deliver(copy, _GIVE_BACK, is_new=True)
            yield f"Committed the old owners as they were. {push}. Afterwards, run: {self.command}"
        elif any(owner.pipeline == pipeline.name for owner in pushed.owners):
            push = self._deliver(copy, _GIVE_BACK, is_new=False)
            yield f"The source still has the old owners retired. {push}. Afterwards, run: {self.command}"
        else:
            yield from self._resume()

    def _resume(self) -> Iterator[str]:
        origins = self.source.rendered_origins
        rendered = {_name_of(key): origin.manifest for key, origin in origins.items() if origin.objects}
        for _ in range(_ROUNDS):
            survey = self.hand_over.survey()
            if not (waiting := _list_stopped(survey)):
                break
            for owner in waiting:
                if is_up_to_date(owner, survey, self.source.commit, rendered):
                    self.hand_over._edit(survey.tools.objects[owner.name], unskip, survey.tools)
                    self.hand_over._edit(*resume(owner, survey, datetime.now(UTC).isoformat()), survey.tools)
            time.sleep(_ROUND_SECONDS)
        else:
            yield (
                f"{first_few([owner.name for owner in waiting])} is not yet as Git has it, or a sync window "
                f"in Git stops it. Let it be synced, or apply its file. Afterwards, run: {self.command}"
            )
            return
        yield "The old owners are active. If the cluster lacks one that you applied by hand, apply it."
        if shortfalls := list(self._describe_shortfalls()):
            yield from shortfalls
            yield f"Afterwards, run: {self.command}"
            return
        yield from self._describe_leftovers()
        yield from self._describe_removals()

    def _describe_shortfalls(self) -> Iterator[str]:
        """Name each restored Deployment that has fewer ready replicas than the one that it replaces."""
        for workload in self.report.workloads:
            key = workload.key
            state = workload.previous_state  # the source's policy is gone by now
            graph = state.graph(state.stable) if state else None
            if graph is None or graph.name == key.name or key.kind != "Deployment":
                continue
            name = ObjectName("apps", key.kind, key.namespace, key.name)
            restored = self.cluster.live("apps/v1", name)
            running = self.cluster.live("apps/v1", replace(name, name=graph.name))
            ready = count_ready(restored)
            needed = count_ready(running)
            if ready >= needed:
                continue
            yield f"{key.name} has {ready} ready replicas, so keep {graph.name}, which has {needed}."
            if at(restored, "spec", "replicas") not in range(needed):
                yield "Wait until it has as many."
                continue
            yield "Scale it up. If it has an autoscaler, also commit that count as its minimum for now:"
            kubectl = kubectl_for(self.runner.pipeline.cluster)
            yield f"  {kubectl} scale -n {key.namespace} deployment/{key.name} --replicas={needed}"

    def _list_removals(self) -> list[str]:
        checkout = open_source_copy(self.runner, self.source.commit).checkout
        if checkout is None:
            return []
        accounts = InstalledAccounts(self.runner, checkout.root, self._restorer.builder.contents)
        commands = [f"  {command}" for command in accounts.list_removals()]
        return (
            ["Remove the service's accounts, and all that was installed with them:", *commands]
            if commands
            else []
        )

    def _describe_removals(self) -> Iterator[str]:
        if lines := self._list_removals():
            yield from lines
            yield f"Afterwards, run: {self.command}"
        elif self._has_other_pipelines:
            yield (
                f"Pipeline {self.runner.pipeline.name} has left. If others stay, remove it from the "
                "settings, write the installation again, and install that."
            )

    def _describe_leftovers(self) -> Iterator[str]:
        by_namespace: dict[str, list[ObjectName]] = {}
        lives = sorted(self._survey.lives.items(), key=lambda pair: "Route" not in pair[0].kind)
        for name, live in lives:  # routes first, so that no request is sent to pods that are stopping
            if live and name in self.generated and name not in self._returned:
                by_namespace.setdefault(name.namespace, []).append(name)
        if by_namespace:
            yield "Once their workloads are ready, and not before, delete the generated objects:"
        for names in by_namespace.values():
            yield f"  {_delete(self.runner.pipeline.cluster, names)}"


def _delete(cluster: ClusterSettings | None, names: Sequence[ObjectName]) -> str:
    """Return the command that deletes objects of one namespace."""
    resources = (f"{name.kind.lower()}.{name.group}".rstrip(".") + f"/{name.name}" for name in names)
    arguments = ["delete", "--ignore-not-found", "-n", names[0].namespace, *resources]
    return f"{kubectl_for(cluster)} {shlex.join(arguments)}"


def _list_stopped(survey: Survey) -> list[OldOwner]:
    return [owner for owner in survey.owners if owner.state is OwnerState.STOPPED]


def _name_of(key: ObjectKey) -> ObjectName:
    return ObjectName(key.group, key.kind, key.namespace, key.name)
