"""A conformance suite that tests any router against the management API.

Start at `suite`, which lists the checks and runs them. The checks are in `policy_checks` and
`request_checks`, and each tests one requirement that `suite` lists. `setup` builds the `Bench` (in `bench`)
that they use, with `fake_workers` behind the router. Every module does network I/O, and `setup` also runs the
user's commands.
"""
