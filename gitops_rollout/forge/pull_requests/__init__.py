"""The pull requests of gates: their lifecycle, reviewers and commit statuses.

Start with `planner.PullRequestPlanner`, which decides what to open, update, close or merge, given the data in
a `snapshot.GateSnapshot`. `reviewer_requests` requests reviews, and `reviewer_record` remembers them in the
body. `gate_status` writes the status that branch protection can require, using `independent_approval` and
`change_authors`. `external_checks` reads the statuses that CI jobs report.

`planner`, `snapshot` and `reviewer_record` are pure. The other modules call the forge, and the two about
approval also read Git. The text of a pull request is in `output.gates.text`.
"""
