"""Find the pipelines whose series a pipeline's queries could take for its own."""

from gitops_rollout.api.settings.settings import Pipeline, Settings


def list_metric_rivals(settings: Settings, pipeline: Pipeline) -> list[Pipeline]:
    """Return those that may be in another cluster, use the same Prometheus, and match all our labels."""
    own = pipeline.metrics
    return [
        other
        for other in settings.pipelines
        if other.name != pipeline.name
        and own is not None
        and other.metrics is not None
        and (other.metrics.url, other.metrics.headers) == (own.url, own.headers)
        and set(own.match_labels) <= set(other.metrics.match_labels)
        and not (pipeline.cluster and pipeline.cluster.is_same_place(other.cluster))
    ]
