"""Read an entry of a policy's `checks`: the name of a preset (a built-in check), or a mapping.

In the mapping, the fields of a `Check` and those of its `Probe` stand side by side.
"""

from collections.abc import Iterable, Iterator
from typing import Annotated

from pydantic import (
    AfterValidator,
    BeforeValidator,
    WithJsonSchema,
)

from gitops_rollout.api.base_model import ANY_FORM, WrittenAs
from gitops_rollout.api.duration import format_duration
from gitops_rollout.api.metrics.presets import ANSWERS_RATIO, MEASURES, Preset
from gitops_rollout.api.policy.checks import Check
from gitops_rollout.api.policy.probe import MAX_TIMEOUT, PROBE, Probe, ProbeOptions

PROBE_FIELDS = {attribute: str(field.alias) for attribute, field in ProbeOptions.model_fields.items()}
"""The YAML name of each field that only the probe reads, by its attribute."""


class CheckSpec(ProbeOptions, Check):
    """One check: a preset or a query with its limits, or an external verdict."""

    def resolve(self) -> Check:
        """Return the check, with the default limit of its preset if it has none. Raises ValueError."""
        own = {name: value for name, value in self.written_values().items() if name not in PROBE_FIELDS}
        derived: dict[str, object] = {} if self.is_written("name") else {"name": self.preset or ""}
        if self.preset == PROBE:
            derived |= {"probe": self._resolve_probe(), "preset": None, "max_ratio": None}
            derived |= {"external": True, "before_traffic": True}
        elif misplaced := [name for attribute, name in PROBE_FIELDS.items() if self.is_written(attribute)]:
            raise ValueError(
                f"only the probe reads {', '.join(misplaced)}; remove it, or write preset: probe"
            )
        elif self.preset is not None:
            derived["preset"] = preset = Preset(self.preset)
            if preset is Preset.ANSWERS:
                derived["max_ratio"] = float(ANSWERS_RATIO) if self.max_ratio is None else self.max_ratio
            elif (self.maximum, self.minimum, self.max_ratio) == (None, None, None):
                derived["maximum"] = MEASURES[preset].default_max
        return Check.assemble(own | derived, written=own)

    def _resolve_probe(self) -> Probe:
        if self.is_written("external") or (self.is_written("before_traffic") and not self.before_traffic):
            raise ValueError(
                "the service runs the probe, always before traffic; remove external and beforeTraffic"
            )
        if not 1 <= self.timeout <= MAX_TIMEOUT:
            raise ValueError(f"write a timeout from 1s to {format_duration(MAX_TIMEOUT)}")
        if self.max_ratio is not None and self.max_ratio < 2:
            raise ValueError(
                "write a maxRatio of at least 2: a few requests cannot show a smaller difference"
            )
        return Probe(
            **{name: value for name, value in self.written_values().items() if name in Probe.model_fields}
        )


def _expand_short_form(value: object) -> object:
    return {"preset": value} if isinstance(value, str) else value


_WrittenEntry = Annotated[
    CheckSpec,
    AfterValidator(CheckSpec.resolve),
    BeforeValidator(_expand_short_form),
    WithJsonSchema(
        {"description": "The name of a preset, or a mapping with the check's fields.", **ANY_FORM}
    ),
]
CheckEntry = Annotated[Check, WrittenAs(_WrittenEntry)]
"""An item of a policy's `checks`, in short or long form."""


def check_faults(checks: Iterable[Check]) -> Iterator[tuple[str, str]]:
    """Yield (path below `checks`, message) for each duplicate check name."""
    names: set[str] = set()
    for index, check in enumerate(checks):
        if check.name in names:
            yield f"[{index}].name", f"another check is already named {check.name!r}; rename one of them"
        names.add(check.name)
