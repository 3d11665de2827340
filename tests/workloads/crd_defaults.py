"""A Hypothesis helper that writes out CRD defaults, which does not change what the API server stores."""

from hypothesis import strategies as st

from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.semantics.crd_schema import Schema

NEVER_DEFAULTED = ("replicas",)
"""Fields that are published only if the source sets them, so writing out their default is a change."""


def with_random_defaults(draw: st.DrawFn, value: Json, schema: Schema) -> Json:
    """Set a random subset of the absent fields that have a default, to that default or to null."""
    if isinstance(value, list) and schema.items is not None:
        return [with_random_defaults(draw, item, schema.items) for item in value]
    if not isinstance(value, dict):
        return value
    written: Object = {}
    for key, item in value.items():
        field_schema = schema.fields.get(key, schema.values)
        written[key] = item if field_schema is None else with_random_defaults(draw, item, field_schema)
    for key, field_schema in schema.fields.items():
        absent = key not in value and key not in NEVER_DEFAULTED
        if absent and field_schema.default is not None and draw(st.booleans()):
            written[key] = draw(st.sampled_from((field_schema.default, None)))
    return written
