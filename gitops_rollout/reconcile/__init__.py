"""Run one pass: read the source and the output, plan every workload, and push the result.

Start with `Reconciler` in `reconciler`. A pass has three stages:

- Read. `snapshot` holds all inputs (`Snapshot`), and `desired_state` derives each workload's desired state
  from them. `reuse` decides which workloads must be planned, from the earlier decisions in `pass_cache`,
  `waiting_pass` and `waiting_rollouts`. `lost_branch` and `removal_guard` keep an accident, such as a deleted
  output branch or a mass deletion, from reaching the cluster. `lost_state` protects workloads that run from
  an earlier output. `dropped_folders` keeps unreferenced source folders switched off, and `chart_record`
  records the digests of remote charts.
- Plan. `workload_planner` gathers one workload's inputs, `planning` adds observations, and `guards` decides.
  `concurrency` and `environments` make rollouts wait for each other, and `rendered_plan` turns a plan into
  file changes, which `decisions` collects. `clearance` applies the rules of `after`. For that,
  `shared_values` relates a change to another pipeline's, and `trials` finds how it has fared there, from that
  one's `pipeline_record`. `first_publication` chooses a new workload's revision by the same rules.
- Write. `publisher` pushes the output branch and then the gate branches, which `pending_gate` selects and
  describes. `gate_push` isolates a refused branch, and `attribution` records the source's authors.

`urgent` is a shorter pass, which publishes aborts and automatic rollbacks without reading the source.
`watching` replaces a pass while the output branch is unavailable. `stop_advice` builds its commands, and
`stop_wording` explains them.

`report` describes the result for users, and `cluster_status` mirrors it to RevisionRollouts. The subpackage
`objects` handles everything outside the workload folders, and `upstream` the API server's dry run.
`gate_groups` runs after the pass and `gate_approval` implements `gate approve`. Only these two and the write
stage push. `pass_cache` uses local files, and `planning` queries the cluster and metrics. `rendered_plan` and
`desired_state` do no I/O of their own.
"""
