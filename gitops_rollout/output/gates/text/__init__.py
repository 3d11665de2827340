"""The wording of gates. Pure.

A gate's text is written once, as its commit message; the pull request shows the same text, reformatted. To
change what a gate says, find the part here, from top to bottom:

- The title and the summary: `title_and_summary`, with phrases from `step_phrases` and the "Pods" line from
  `pod_impact`. `outcome` has the "Result" line, and `changed_settings` names the change in the title.
- The notices above the summary ("Policy weakened", "Waiting", "Warning"): `message_layout`. "Rollback":
  `rollback_notice`. Downtime: `downtime_notice`. "First rollout": `first_rollout_notice`.
- The body, mostly "By merging you confirm ...": `step_gates` (moving replicas), `traffic_and_drain_gates`,
  `complete_gate`, `route_gates` or `replicas_gate`. `message_layout` selects among them, and `context` has
  the heading that most of them share. `service_route` has the sentences about Services, and `next_merge`
  predicts whether a later gate needs a merge.
- Checks and the diff: `metric_checks_section`, `external_checks_section` and `what_changes_section`.
- The closing instructions ("Merge this gate") and the trailers: `message_layout`.
- Which paragraphs are folded under "Details": those that begin with a `context.DetailHeading`.
- A gate for several workloads: `group_gate`, from each `member_summary`.
- Only on the forge (comment commands, the "Edited" warning and "Previous gate"): `pull_request_body`.

Closing notes, reminders, replies to commands and commit statuses are worded in the `forge` package.

To follow the code, start with `message_layout.render_gate_message`, which assembles the parts from a
`context.GateContext`. `group_gate`, `pull_request_body`, `waits_for` and `hides_failure` find lines by their
wording, so check their patterns when you change a label.

New wording never rebuilds an open gate: the text is in neither the branch name nor the approval. The patterns
must therefore keep matching the wording of earlier releases, whose gates may still be open.
"""
