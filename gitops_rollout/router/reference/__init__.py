"""The reference router: a reverse proxy that keeps each request on the workers that its policy selects.

Start at `server`, which assembles the parts. `state` (`Router`), `policy`, `workers` and `registration` hold
the rules and do no I/O. `listeners` serves two ports. On the request port, `server` answers probes and
metrics, and hands the rest to `proxy`. On the other, `management_api` runs behind `authentication`.
`health_probe` polls the workers.
"""
