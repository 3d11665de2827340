"""Render the Helm releases that may differ between the two sides of `diff`."""

from collections.abc import Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, field, replace

from gitops_rollout.api.json_values import Json
from gitops_rollout.api.problems import Problem
from gitops_rollout.preview.diff.without_policy import server_signs
from gitops_rollout.preview.diff.without_policy.findings import Findings
from gitops_rollout.preview.diff.without_policy.inventory import Inventory
from gitops_rollout.preview.diff.without_policy.release_values import summarize_release
from gitops_rollout.preview.diff.without_policy.servers import DEPLOYING_KINDS
from gitops_rollout.source.helm.release import NotRendered
from gitops_rollout.source.model_servers import runs_model
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.survey.chart_renderer import Release
from gitops_rollout.source.survey.site import Site


@dataclass
class ChangedReleases:
    """Both sides are indexed alike: 0 is the old one, and 1 the new one."""

    sides: Sequence[Inventory]
    findings: Findings
    may_fetch: bool
    waiting: tuple[dict[tuple[str, ...], Release], ...] = field(default_factory=lambda: ({}, {}))
    """The releases that have not been rendered, by the identity of their sites."""

    def render(self, shared: Set[str], linked: Set[str]) -> Iterator[tuple[int, Site]]:
        """Yield the sites of the releases that changed, or may use a changed object named in `shared`.

        `linked` are the names on the way of a changed object's requests.
        """
        old, new = self.waiting
        unpaired = old.keys() ^ new.keys()
        due = {}
        for name, release in (old | new).items():
            others = old if name in new else new
            # A release that only one side has here may have moved.
            places = [name] if name in others else unpaired & others.keys()
            is_same = any(others[place].fingerprint == release.fingerprint for place in places)
            may_use = name in others and server_signs.release_may_use(
                self.sides[1].builder, release, shared | linked
            )
            if not is_same or may_use or self.findings.reports_all:
                due[name] = is_same
        for name, is_same in due.items():
            pair = {index: side.pop(name) for index, side in enumerate(self.waiting) if name in side}
            sites = self._render_same(pair, shared) if is_same else self._render_changed(pair)
            yield from sites.items()

    def _render_same(self, pair: Mapping[int, Release], shared: Set[str]) -> dict[int, Site]:
        """Render it only once, because a chart may render random values."""
        side, release = self.sides[max(pair)], pair[max(pair)]
        file, title = release.documents[0].file, release.site.title
        lacks_values = server_signs.lacks_values(release, shared)
        if lacks_values:
            cause = "it takes values from an object that changed, but that was not found among its inputs"
            may_serve = server_signs.release_may_serve(side.builder, release)
            self.findings.add_unknown(file, title, cause, may_serve=may_serve)
        try:
            objects = side.render(release, may_fetch=self.may_fetch).objects
        except NotRendered as error:
            if not lacks_values and server_signs.may_be_reloaded(side.builder, release, shared):
                cause = f"Reloader may watch an object that changed, and {error}"
                self.findings.add_unknown(file, title, cause, error.problem.code)
            elif self.findings.reports_all:
                message = f"{title} is unchanged, and was not rendered"
                self.findings.notes.append(Problem(file, code=error.problem.code, message=message))
            return {}
        return {index: replace(pair[index].site, objects=objects) for index in pair}

    def _render_changed(self, pair: Mapping[int, Release]) -> dict[int, Site]:
        """Return a site for both sides, or for neither."""
        release = pair[max(pair)]
        file, title = release.documents[0].file, release.site.title
        try:
            sites = {index: self.sides[index].render(pair[index], may_fetch=self.may_fetch) for index in pair}
        except NotRendered as error:
            if any(server_signs.release_may_serve(self.sides[index].builder, pair[index]) for index in pair):
                cause = Problem(file or ".", code=error.problem.code, message=str(error))
                return {
                    index: summarize_release(self.sides[index].builder, pair[index], cause) for index in pair
                }
            self.findings.add_unknown(file, title, str(error), error.problem.code, may_serve=False)
            return {}
        old, new = (self._list_unfollowed(release, sites.get(index)) for index in (0, 1))
        if changed := [key for key in old | new if old.get(key) != new.get(key)]:
            may_serve = any(
                server_signs.spec_may_serve(key.name, [old.get(key), new.get(key)]) for key in changed
            )
            cause_text = "the sync objects that its chart renders are not followed"
            self.findings.add_unknown(file, title, cause_text, may_serve=may_serve)
        elif release.site.is_assumed and self.sides[1].graph.gaps:
            may_serve = any(runs_model(*item) for site in sites.values() for item in site.objects.items())
            cause_text = "a sync object that cannot be followed may set other values"
            self.findings.add_unknown(file, title, cause_text, may_serve=may_serve)
        return sites

    def _list_unfollowed(self, release: Release, site: Site | None) -> dict[ObjectKey, Json]:
        kinds: Sequence[str] = DEPLOYING_KINDS
        if all(release.inputs & side.followed_charts for side in self.sides):
            kinds = ("HelmRelease", "ResourceSet")
        objects = site.objects if site else {}
        return {key: value.get("spec") for key, value in objects.items() if key.kind in kinds}
