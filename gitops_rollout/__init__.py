"""Revisions, semantic diffs and gated rollouts for LLM serving specs that are kept in Git.

The supported Python API is `gitops_rollout.sdk`. To read the code, start with `PipelineRunner.run_pass` in
`pipeline.runner`; docs/internals/architecture.md explains how the packages fit together.
"""

from gitops_rollout.compat.importer import install

__version__ = "0.4.0"

install()
