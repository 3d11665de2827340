"""Validate Gateway API objects offline, by the rules of their CRDs.

`httproute` (with `matches` and `filters`), `inferencepool` and `referencegrant` each define one kind. They
are built from the validator in `nodes` and the shared types in `field_types`. The CRDs' validation rules in
CEL (Common Expression Language) are written as Python functions.
"""
