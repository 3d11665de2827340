"""The probe: a built-in check that sends the same few requests to stable and candidate before any traffic.

It is an external check that the service reports itself, so the planner sees only its verdict. Start with
`judge`, which tests that the candidate serves requests, and then has `reading` compare the answers to the
built-in `questions`, and `form_comparison` their `form`.
`replies`, `grading` and `vectors` interpret one response, and `targets` chooses the two
pods. All these are pure. `client` sends the requests, and `prober` runs probes beside the passes.
"""
