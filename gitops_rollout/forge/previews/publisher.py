"""Post a preview on each source pull request that changes the pipeline's files.

A preview is one comment, updated in place, and a commit status. To compute it, the pull request is merged in
the local clone, the result is compared with the source branch, and a dry-run pass and a simulation are run on
it. A fingerprint of the inputs is cached, so an unchanged pull request is skipped.

Previews run after the pass, and neither change nor block a rollout. Anyone may have written the pull request,
so its files are only read in the way that the source is.
"""

import shlex
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import astuple, dataclass, field, replace
from pathlib import Path

from gitops_rollout.api.documents.line_numbers import line_of
from gitops_rollout.api.errors import (
    CloneDamaged,
    ForgeChanged,
    ForgeRefused,
    ForgeUnavailable,
    RemoteUnavailable,
)
from gitops_rollout.api.impact import Verdict
from gitops_rollout.api.policy.weakening import align_defaults, find_weakenings
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.pull_request import PullRequest, PullRequestState
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.forge.previews.comment import (
    AbandonedRollout,
    LocatedProblem,
    MergePreview,
    preview_marker,
    render_preview_comment,
)
from gitops_rollout.forge.previews.simulation import simulate_rollout
from gitops_rollout.infra.cache.files import CacheFile
from gitops_rollout.infra.ports import Forge, Repository, SourceRepository
from gitops_rollout.output.lineage import Lineage
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.planner.state.gate import rollout_steps
from gitops_rollout.preview.diff.objects import compare_objects, note_versioned
from gitops_rollout.preview.diff.workloads import (
    Side,
    added_problems,
    compare_workloads,
    new_policy_problems,
    source_warnings,
)
from gitops_rollout.reconcile.pass_cache import fingerprint
from gitops_rollout.reconcile.report.pass_report import Report, WorkloadReport
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.source.reader import Build
from gitops_rollout.workloads.protocol import Kind

_MAX_PREVIEWS_PER_PASS = 20
"""The remaining pull requests are previewed after later passes."""
_MAX_SIMULATED_WORKLOADS = 3
"""Per pull request."""
_MAX_BACKOFF_PASSES = 32
"""Retries are kept rare because each costs a simulation and one of the forge's rate-limited writes."""
_Stored = dict[int, tuple[str, str, int]]


@dataclass
class PreviewPublisher:
    """Updates the previews of the source's open pull requests once, after a pass."""

    forge: Forge
    source: SourceRepository
    output: Repository
    pipeline: Pipeline
    kinds: Mapping[str, Kind]
    read_source: Callable[[str], Source]
    """Reads and parses the source at a commit."""
    dry_run_at: Callable[[str], Report]
    """Returns the report that the next pass would produce if the source were at a commit."""
    cache_file: Path
    """The file that stores `fingerprints`."""
    fingerprints: dict[str, list[str]] = field(default_factory=dict)
    """By pull request number: the fingerprint of its last preview, then the output folders it depends on."""
    list_builds: Callable[[str], Sequence[Build]] = lambda _commit: ()
    """Lists the overlays and releases at a commit. Their bases and charts may be outside `source.paths`."""
    _keys_by_commit: dict[str, list[str]] = field(default_factory=dict, init=False)

    def publish(self, report: Report) -> Iterator[Problem]:
        """Update the previews that are out of date, and yield the problems that prevented an update."""
        file = CacheFile(self.cache_file, dict[str, list[str]])
        self.fingerprints = file.load() or {}
        failures = PreviewBackoff.read(self.cache_file.with_name("preview-failures.json"))
        try:
            self.source.fetch({f"refs/heads/{self.pipeline.source.branch}": report.source_commit})
            if report.output_commit:
                self.output.fetch({f"refs/heads/{self.pipeline.output.branch}": report.output_commit})
            open_requests = [
                request for request in self.forge.latest() if request.state is PullRequestState.OPEN
            ]
            numbers = {str(request.number) for request in open_requests}
            self.fingerprints = {
                number: entry for number, entry in self.fingerprints.items() if number in numbers
            }
            self._preview_all(
                [request for request in open_requests if self._needs_preview(request, report)],
                report,
                failures,
            )
        except (ForgeUnavailable, ForgeChanged, RemoteUnavailable, CloneDamaged) as error:
            yield Problem(code="FORGE_UNAVAILABLE", message=f"the forge of the source: {error}")
        except ForgeRefused as error:
            yield Problem(code="FORGE_REFUSED", message=f"the forge of the source: {error}")
        file.save(self.fingerprints)
        failures.write()
        yield from (Problem(code="FORGE_REFUSED", message=message) for message in failures.messages)

    def _preview_all(self, due: Sequence[PullRequest], report: Report, failures: PreviewBackoff) -> None:
        """Preview each pull request.

        Those that failed before go last, so that they cannot block the others.
        """
        failures.begin_pass({request.number for request in due})
        active = [
            request for request in due if not failures.is_paused(request.number, _request_version(request))
        ]
        failed_last = sorted(active, key=lambda request: request.number in failures.by_number)
        for request in failed_last[:_MAX_PREVIEWS_PER_PASS]:
            try:
                self._update_preview(request, report)
                failures.by_number.pop(request.number, None)
            except (ForgeRefused, ForgeChanged) as error:
                failures.record_refusal(
                    request.number, _request_version(request), f"{request.url} has no preview: {error}"
                )
            except ForgeUnavailable:
                failures.record_outage(request.number)
                raise

    def _update_preview(self, request: PullRequest, report: Report) -> None:
        """Compute and post one pull request's preview, and record its fingerprint."""
        try:
            self.source.fetch({self.forge.ref(request): request.commit})
        except RemoteUnavailable:
            return  # the head has moved or is too large to fetch; the next pass retries
        merged = self.source.merged(report.source_commit, request.commit)
        preview = MergePreview(self.pipeline.name, conflicts=merged is None)
        if merged is not None and self._changes_source(merged, report.source_commit):
            preview = replace(self._predict(merged, report), diff_command=self._diff_command(request, report))
        self._post(request, preview)
        # The preview also depends on these workloads' rollout state, so their output folders are hashed too.
        root = self.pipeline.output.root
        folders = [
            f"{root}/{workload.key.namespace}/{workload.key.name}" for workload in preview.changed_workloads
        ]
        self.fingerprints[str(request.number)] = [self._fingerprint(request, report, folders), *folders]

    def _needs_preview(self, request: PullRequest, report: Report) -> bool:
        """Check whether the pull request, the specs or the workloads' output changed since the last
        preview.
        """
        previous, *folders = self.fingerprints.get(str(request.number)) or [""]
        return previous != self._fingerprint(request, report, folders)

    def _changes_source(self, merged: str, base: str) -> bool:
        paths = self.pipeline.source.paths
        if any(self.source.tree(merged, path) != self.source.tree(base, path) for path in paths):
            return True
        return self._build_keys(merged) != self._build_keys(base)

    def _build_keys(self, commit: str) -> list[str]:
        if commit not in self._keys_by_commit:
            self._keys_by_commit[commit] = [
                build.key + build.overlay_key for build in self.list_builds(commit)
            ]
        return self._keys_by_commit[commit]

    def _predict(self, merged: str, report: Report) -> MergePreview:
        """Predict the effect of the merge commit `merged`, relative to the source commit in `report`."""
        before, after = self._read_side(report.source_commit), self._read_side(merged)
        compared = [
            workload for workload in compare_workloads(before, after) if not workload.has_nothing_to_report
        ]
        # Report only the problems that the merge adds, not those that the source already has.
        new_problems = added_problems(before.problems, after.problems)
        rejected = [problem for workload in compared for problem in workload.impact.rejections]
        refused = dict.fromkeys((*new_problems, *new_policy_problems(before, after), *rejected))
        # A dry-run pass on the merge shows which rollouts in progress it would abandon.
        planned = {workload.key: workload for workload in self.dry_run_at(merged).workloads}
        abandoned, rolling = [], []
        for workload in compared:
            if rollout := self._abandoned_rollout(planned.get(workload.key)):
                abandoned.append(rollout)
            if workload.impact.verdict in (Verdict.RESTART, Verdict.TOPOLOGY):
                rolling.append(workload)
        simulations = {
            workload.key: simulate_rollout(workload, before, after, self.pipeline)
            for workload in rolling[:_MAX_SIMULATED_WORKLOADS]
        }
        return MergePreview(
            self.pipeline.name,
            compared,
            [LocatedProblem(problem, self._problem_line(merged, problem)) for problem in refused],
            abandoned,
            {key: simulated for key, simulated in simulations.items() if simulated is not None},
            weakened_policies=dict(
                self._weakened_policies(before, after, {workload.key for workload in rolling}, report)
            ),
            object_changes=[
                change
                for change in note_versioned(compare_objects(before.source, after.source), compared)
                if not change.is_gated
            ],
            pipeline_label=self.pipeline.label,
            warnings=source_warnings(
                before,
                after,
                lambda file: self.source.tree(report.source_commit, file) != self.source.tree(merged, file),
            ),
        )

    def _weakened_policies(
        self, before: Side, after: Side, rolling: Collection[WorkloadKey], report: Report
    ) -> Iterator[tuple[WorkloadKey, tuple[str, ...]]]:
        """Yield each workload whose policy the merge weakens, with descriptions of how.

        A workload in `rolling` is also compared with its earlier policies, so that a policy weakened by an
        earlier commit is reported when a rollout is about to use it.
        """
        for key in sorted(before.source.specs.keys() & after.source.specs.keys()):
            old, new, kind = before.policy(key), after.policy(key), self.kinds[key.kind]
            if new.problems or (old.policy == new.policy and key not in rolling):
                continue
            lineage = Lineage(
                WorkloadLocation(self.output, self.pipeline.output.root, key, kind), report.output_commit
            )
            # Compare with the source's current policy. Add those in force since the last completed rollout
            # began if a rollout is about to start, and use only those if the current one is invalid.
            needs_history = key in rolling or old.problems
            earlier = lineage.earlier_policies(new.policy, new.derivation) if needs_history else []
            if not old.problems:
                earlier.append(align_defaults(old.policy, old.derivation, new.policy, new.derivation))
            if phrases := find_weakenings(earlier, new.policy, kind.counts(after.source.specs[key].controls)):
                yield key, phrases

    def _diff_command(self, request: PullRequest, report: Report) -> str:
        commits = f"{report.source_commit[:12]} {request.commit[:12]}"
        paths = (f" --path {shlex.quote(path)}" if path else "" for path in self.pipeline.source.paths)
        return "; ".join(f"gitops-rollout diff {commits}{path}" for path in paths)

    def _abandoned_rollout(self, planned: WorkloadReport | None) -> AbandonedRollout | None:
        """Return the rollout that the merge would abandon; None if there is none or it continues."""
        if planned is None or planned.previous_state is None or planned.state is None:
            return None
        before, after = planned.previous_state, planned.state
        # `offered` is the revision that a rollout is heading for; None if there is no rollout.
        if before.offered is None or before.offered == after.offered:
            return None
        # `under` returns the variant of the kind for the workload's rollout strategy.
        step_names = [
            step.name for step in rollout_steps(self.kinds[planned.key.kind].under(before.strategy), before)
        ]
        reached = step_names.index(before.published.step) + 1 if before.published.step in step_names else 0
        step_position = f"{reached}/{len(step_names)}" if reached else ""
        old, new = (planned.revision_names.get(name, name) for name in (before.offered, after.offered or ""))
        return AbandonedRollout(planned.key, old, step_position, new)

    def _post(self, request: PullRequest, preview: MergePreview) -> None:
        """Set the commit status, and create or update the preview comment if its text has changed.

        An empty preview is posted only to replace an earlier one.
        """
        text, mark = render_preview_comment(preview), preview_marker(self.pipeline.name)
        comments = self.forge.comments(request)
        existing = next((posted for posted in comments if posted.ours and posted.body.startswith(mark)), None)
        if existing is None and preview.is_empty:
            return
        # Set the status first: a locked pull request refuses the comment but still accepts a status.
        name = "gitops-rollout" if self.pipeline.name == "default" else f"gitops-rollout/{self.pipeline.name}"
        with suppress(ForgeRefused):  # some forges refuse statuses on commits from forks
            self.forge.set_status(request.commit, name, preview.status, preview.description)
        if existing is None or existing.body != text:
            self.forge.comment(request, text, existing)

    def _read_side(self, commit: str) -> Side:
        source = self.read_source(commit)
        return Side(
            source,
            "",
            self.kinds,
            is_complete=True,
            default_policy=self.pipeline.default_policy,
            versions_config_maps=self.pipeline.versions_config_maps,
        )

    def _problem_line(self, commit: str, problem: Problem) -> int:
        raw = self.source.read(commit, problem.file) if problem.file and problem.document else None
        return line_of(raw, problem.document, problem.path) if raw is not None else 0

    def _fingerprint(self, request: PullRequest, report: Report, folders: Sequence[str]) -> str:
        """Hash the inputs of a preview: the pull request's head, the source and the output folders."""
        specs = [self.source.tree(report.source_commit, path) for path in self.pipeline.source.paths]
        specs += self._build_keys(report.source_commit)
        trees = (
            [self.output.tree(report.output_commit, path) for path in folders] if report.output_commit else []
        )
        return fingerprint(request.commit, specs, trees)


def _request_version(request: PullRequest) -> str:
    return f"{request.commit} {request.updated}"


# Back off from pull requests whose preview the forge refused, such as locked ones. Refusals are kept in a
# cache file. An unchanged pull request is retried after exponentially more passes, and a changed one at once.


@dataclass
class _PreviewFailure:
    """The forge's refusal of one preview."""

    message: str = ""
    request_version: str = ""
    """The pull request's head commit and update time when it was refused."""
    passes_since: int = 0


@dataclass
class PreviewBackoff:
    """The refusals by pull request number."""

    path: Path
    by_number: dict[int, _PreviewFailure] = field(default_factory=dict)

    @classmethod
    def read(cls, path: Path) -> PreviewBackoff:
        """Read the cache file. A missing or damaged file is treated as empty."""
        rows = CacheFile(path, _Stored).load() or {}
        return cls(path, {number: _PreviewFailure(*row) for number, row in rows.items()})

    def begin_pass(self, unfinished: Collection[int]) -> None:
        """Count a pass, and forget the pull requests that need no preview any more."""
        self.by_number = {
            number: failure for number, failure in self.by_number.items() if number in unfinished
        }
        for failure in self.by_number.values():
            failure.passes_since += 1

    def is_paused(self, number: int, version: str) -> bool:
        """Return whether to skip a pull request; an unchanged one is retried in pass 1, 2, 4 and so on."""
        failure = self.by_number.get(number)
        if failure is None or failure.request_version != version:
            return False
        is_power_of_two = failure.passes_since.bit_count() == 1
        return not is_power_of_two and failure.passes_since % _MAX_BACKOFF_PASSES != 0

    def record_refusal(self, number: int, version: str, message: str) -> None:
        before = self.by_number.get(number)
        self.by_number[number] = _PreviewFailure(message, version, before.passes_since if before else 0)

    def record_outage(self, number: int) -> None:
        """Record an outage, which is retried in every pass and reported elsewhere."""
        self.by_number[number] = _PreviewFailure()

    @property
    def messages(self) -> list[str]:
        return [failure.message for failure in self.by_number.values() if failure.message]

    def write(self) -> None:
        """Write the cache file; if that fails, the next pass retries everything."""
        rows = {number: astuple(failure) for number, failure in self.by_number.items()}
        CacheFile(self.path, _Stored).save(rows or None)
