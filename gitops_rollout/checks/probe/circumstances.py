"""The facts about a rollout, or about two servers, that decide how far one run of the probe may go."""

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
    load_obstacle: str = ""
    """Why the candidate may get no load test."""
    error_limit: float = 0.01
    """The share of the load test's requests that may fail."""
    shares_cache: bool = False
    """Whether both revisions use one external KV cache, so that one could read the other's prompt from it."""
    spares_schema: bool = False
    """Whether no pod may get a JSON schema."""
    spares_idle_models: bool = False
    """Whether no pod may be made to load a model."""
    max_padding: int = 0
    """The longest prompt, if stable's recording has no longer one."""
    has_stopped_stable: bool = False
    """Whether the rollout itself has stopped a stable that worked, so that unsound answers fail alone."""
    may_be_starting: bool = False
    """Whether a candidate that answers only with status 503 still has time to start."""
    is_repeated: bool = False
    """Whether an earlier run has passed, whose comparison with stable still holds."""
