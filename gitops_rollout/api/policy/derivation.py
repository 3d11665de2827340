"""The values of the fields that a workload's policy documents leave out.

`source.derivation` chooses them. They are stored with the accepted policy, so that they do not follow the
cluster or a newer release while a gate is open.
"""

import json
from dataclasses import dataclass
from functools import lru_cache

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.metrics.presets import Preset
from gitops_rollout.api.policy.checks import Check, LowTraffic, OnFailure
from gitops_rollout.api.policy.parsing import RolloutSpec

LATENCY_RATIO = 1.5
"""The default `maxRatio` of a latency. The comparison allows for unequal work by itself."""


@dataclass(frozen=True, slots=True)
class Derivation:
    """The derived fields of one workload's policy."""

    fields: Object
    """As the `spec` of a RevisionRollout would have them."""
    basis: str = ""
    """A digest of the inputs whose change outdates it. Empty if it must be derived again."""
    complete: bool = False
    """False until the workload's next revision: it then has only what the policy needs in the meantime."""
    approvedCapacity: Object | None = None  # noqa: N815
    """The capacity that the gate showed, if the rollout has since fallen back on the manifest's strategy."""

    @property
    def spec(self) -> RolloutSpec:
        return _parse(json.dumps(self.fields))


@lru_cache(1_000)
def _parse(raw: str) -> RolloutSpec:
    return RolloutSpec.model_validate({"workload": "Any/any", **json.loads(raw)})


def with_check_defaults(check: Check) -> Check:
    """Return a check with the defaults for the fields that it leaves out."""
    defaults: dict[str, object] = {"on_failure": OnFailure.ROLLBACK}
    if check.preset is not None:
        defaults["low_traffic"] = LowTraffic.PASS
    has_limit = any(map(check.is_written, ("maximum", "minimum", "max_ratio")))
    if check.preset in (Preset.TTFT, Preset.ITL) and not has_limit:
        defaults |= {"maximum": None, "max_ratio": LATENCY_RATIO}
    if (probe := check.probe) is not None:
        tests = {name: True for name in ("compare_answers", "load_test") if not probe.is_written(name)}
        defaults["probe"] = probe.with_derived(**tests)
    return check.with_derived(
        **{name: value for name, value in defaults.items() if not check.is_written(name)}
    )
