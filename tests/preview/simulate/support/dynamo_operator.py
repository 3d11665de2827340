"""Set up and inspect the simulated Dynamo operator."""

from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.preview.simulate.cluster.manifests import Manifest
from gitops_rollout.preview.simulate.controllers.dynamo import DynamoOperator
from tests.preview.simulate.support.graph_runs import beta


def manifest(text: bytes) -> Manifest:
    value = load(text, Limits())[0].value
    assert isinstance(value, dict)
    return Manifest(text, value)


def settled_dynamo(*texts: bytes, ticks: int = 6) -> DynamoOperator:
    """Return an operator that has settled on these graphs."""
    dynamo, objects = DynamoOperator(), [manifest(text) for text in texts]
    for _ in range(ticks):
        dynamo.tick(objects)
    return dynamo


def templates_of(image: str) -> dict[str, str]:
    """Return the pod template identity of each component for an image."""
    return dict(DynamoOperator().made_from(manifest(beta(image)).value))
