"""The facts about a rollout that decide how far one run of the probe may go."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Circumstances:
    has_users: bool = False
    """Whether the candidate serves clients already, so that its models must stay loaded too."""
    shares_gpu: bool = False
    """Whether a model of the candidate may take memory that stable needs."""
    has_approved_model: bool = False
    """Whether a person has approved a spec that names other weights."""
    logprobs_risk: str = ""
    """Why no pod may be asked for log-probabilities."""
