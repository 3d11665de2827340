"""Rebuild a lost rollout file from the objects that still run. Start with `plan`.

`revisions` recovers the revisions, `traffic` the route and pools, and `service_records` the Services.
`other_writers` checks that no other tool would fight over the objects or prune them.

Nothing here does I/O. Each part is rendered and compared with its live object before it is accepted.
"""
