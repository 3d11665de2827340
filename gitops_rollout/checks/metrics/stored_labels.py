"""Choose between pod names and revision labels for a revision that has an object of its own.

Names need no scrape configuration. Labels are better where Prometheus stores them: they still work if `pod`
is dropped, and they leave out a second scrape of the same pods by a monitor without them.
"""

from dataclasses import replace
from datetime import datetime

from gitops_rollout.api.metrics.pod_selectors import QuerySubject, pod_matchers
from gitops_rollout.checks.metrics.preset_queries import Query


def prefer_labels(subject: QuerySubject, query: Query, moment: datetime) -> QuerySubject:
    """Select both revisions by their labels, if every serving pod that is scraped at `moment` has them."""
    if not subject.by_name:
        return subject
    labelled = replace(
        subject, by_name=False, stable=subject.stable and replace(subject.stable, by_name=False)
    )
    serving = [exporter for exporter in subject.exporters if exporter.serves_requests]
    with_labels = f"up{{{pod_matchers(labelled, serving)}}}"
    without_labels = f"up{{{pod_matchers(subject, serving)}}} unless on (pod) {with_labels}"
    return labelled if query(f"count({with_labels}) unless count({without_labels})", [moment]) else subject
