"""Revisions, semantic diffs and gated rollouts for LLM serving specs that are kept in Git.

The supported Python API is `sdk`. To read the code, start with `PipelineRunner.run_pass` in
`service.pipeline.runner`; docs/internals/architecture.md describes the packages. Each imports only those
after it: `cli`, `setup`, `service`, `forge`, `router`, `preview`, `reconcile`, `cluster`, `checks`, `source`,
`output`, `infra`, `planner`, `workloads` and `api`.
"""

__version__ = "0.7.0"
