"""Build, parse and merge policy documents."""

from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.merge import MergedPolicy, PolicySelection, merge_policy
from gitops_rollout.api.policy.parsing import RevisionRollout, RolloutPolicy, read_rollout
from gitops_rollout.api.policy.policy import PolicySpec

KINDS = {"dgd": "DynamoGraphDeployment"}


def document(spec: str) -> Object:
    (loaded,) = load(f"metadata: {{name: own}}\nspec: {spec}".encode(), Limits())
    assert isinstance(loaded.value, dict)
    return loaded.value


def rollout(spec: str) -> RevisionRollout:
    """Parse a RevisionRollout for dgd/chat with these spec fields."""
    parsed, problems = read_rollout(document(f"{{workload: dgd/chat, {spec}}}"), "serving", KINDS)
    assert parsed is not None
    assert not problems
    return parsed


def merged(spec: str, fleet: PolicySpec | None = None) -> MergedPolicy:
    policies = {"fleet": RolloutPolicy("fleet", fleet or PolicySpec())}
    return merge_policy(PolicySelection(rollout=rollout(spec), default="fleet"), policies)
