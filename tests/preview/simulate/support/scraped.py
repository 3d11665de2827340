"""Give a simulated service request metrics, whose series end with their pods."""

import re
from datetime import timedelta

from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.metrics.pod_selectors import find_metric_source
from gitops_rollout.checks.metrics.observer import MetricsObserver
from gitops_rollout.infra.ports import Series
from gitops_rollout.planner.state.inputs import PlanInput, PublishedState
from gitops_rollout.planner.state.metric_subjects import subject_of

SCRAPE_INTERVAL = timedelta(seconds=15)
NAMES = {
    Engine.DYNAMO: ("dynamo_frontend_active_requests", "dynamo_frontend_requests_total"),
    Engine.VLLM: ("vllm:num_requests_running", "vllm:request_success_total"),
}


class Scraper:
    """Scrapes the pods that take requests, and answers range selectors for the real `MetricsObserver`."""

    def __init__(self, simulation):
        self.world = simulation.world
        self.series = {}
        self.bypassed = set()
        """The revisions that get requests whatever the route says."""
        self._scraped_at = self.world.now
        self._step, self.world.step = self.world.step, self._scrape_and_step
        observer = simulation.actors.observer
        self._observe, observer.observe = observer.observe, self._observe_with_metrics

    def _scrape_and_step(self, *arguments):
        self._scrape()
        return self._step(*arguments)

    def _scrape(self):
        snapshot, location = self.world.snapshot, self.world.location
        published = location.published_state(self.world.branch.head)
        while self._scraped_at + SCRAPE_INTERVAL <= self.world.now:
            self._scraped_at += SCRAPE_INTERVAL
            for pod in snapshot.pods:
                revision = snapshot.revision_of(pod)
                takes_requests = snapshot.routed_component in (None, "", "*", pod.component)
                if not takes_requests or pod.uid in self.world.pods_down:
                    continue
                subject = subject_of(location.key, published.history, snapshot.state, revision, snapshot.kind)
                is_used = revision in {*snapshot.traffic_split.revisions, *self.bypassed}
                gauge, counter = (
                    self.series.setdefault((name, revision, pod.uid), []) for name in NAMES[subject.engine]
                )
                time = self._scraped_at.timestamp()
                gauge.append((time, float(is_used or revision in snapshot.draining)))
                counter.append((time, (counter[-1][1] if counter else 0) + 15 * is_used))

    def at(self, _query, _moments):
        """Store no revision labels, as with the monitors of Dynamo's chart."""
        return ()

    def samples(self, selector, at):
        name, matchers, window = re.fullmatch(r"(.*?)\{(.*)\}\[(\w+)\]", selector).groups()
        units = {"h": 3600, "m": 60, "s": 1}
        start = at.timestamp() - sum(int(n) * units[unit] for n, unit in re.findall(r"(\d+)(\w)", window))
        found = [
            Series({"__name__": name, "pod": str(uid)}, tuple(each for each in samples if each[0] > start))
            for (metric, revision, uid), samples in self.series.items()
            if metric == name and self._matchers.get(revision) == matchers
        ]
        return tuple(series for series in found if series.samples)

    def _observe_with_metrics(self):
        self._scrape()
        world, observation = self.world, self._observe()
        location = world.location
        published = location.published_state(world.branch.head)
        if not isinstance(published, PublishedState):
            return observation
        state, history = published.file.state, published.history
        self._matchers = {
            revision: find_metric_source(
                subject_of(location.key, history, state, revision, world.snapshot.kind), None
            ).matchers
            for revision in filter(None, (state.stable, state.candidate))
        }
        desired = world.source_state.desired
        inputs = PlanInput(location.key, location.kind, desired, world.now, "", "", observation=observation)
        return MetricsObserver(self).add_drain_status(inputs, published).observation
