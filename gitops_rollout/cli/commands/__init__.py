"""The commands of `gitops-rollout`, in modules named after them.

- Setting up and leaving: `init`, `install`, `adopt`, `import_history`, `doctor`, `export` and `give_back`.
- Without a cluster: `probe`, `diff_and_validate`, `simulate`, `schemas` and `explain`.
- Running passes: `run` and `once_and_plan`.
- Watching a rollout: `status`, `wait` and `history_and_render`.
- Steering it: `gate`, `check`, `promote` and `rollback`, which also holds `abort` and `resume`.
- Routers: `router` and `router_conformance`.

The docstring of a command function is its `--help` text. To add a command, write its function here and add it
to `COMMANDS` in the registry, which repeats the first line of that text. A module is imported only when one
of its commands runs, so keep this file free of imports and do not put light commands next to heavy ones.

Three parameter names recur: `where` is the `SelectedPipeline`, `aim` is the `SelectedWorkload`, and `form` is
the output format that `-o` selects.
"""
