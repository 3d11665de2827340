"""Revisions, semantic diffs and gated rollouts for LLM serving specs that are kept in Git.

The supported Python API is `gitops_rollout.sdk`. To read the code, start with `PipelineRunner.run_pass` in
`pipeline.runner`; docs/internals/architecture.md explains how the packages fit together.

- Entry points: `cli`, `sdk`, and the long-running `service`. `onboarding` does the work of `init`.
- One pass: `pipeline` runs it. `reconcile` reads the `source` and writes the `output` branch, with the other
  objects that `passthrough` compares. `gates` are the branches to approve, and `forge` opens their pull
  requests.
- Decisions, without I/O: `rollout` plans the steps, `traffic` builds routes, `revision` identifies revisions,
  and `kinds` knows each workload kind.
- Running systems: `cluster` observes and applies, `analysis` checks metrics, `probe` sends test requests, and
  `router` configures revision-aware routers.
- Views: `report`, `diff`, `history`, `timeline` and `simulate`.
- Shared values: `api` (policies and settings), `documents` (YAML), `semantics` (equality) and `errors`.
- I/O: `git`, `net`, `cache`, and the protocols in `ports`.
"""

__version__ = "0.7.0"
