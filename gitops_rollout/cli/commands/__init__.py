"""The options and the help of each command, in modules named after them.

- Setting up and leaving: `init`, `install`, `adopt`, `import_history`, `doctor`, `export` and `give_back`.
- Without a cluster: `probe`, `diff_and_validate`, `simulate`, `schemas` and `explain`.
- Running passes: `run` and `once_and_plan`.
- Watching a rollout: `status`, `wait` and `history_and_render`.
- Steering it: `gate`, `check`, `promote` and `rollback`, which also holds `abort` and `resume`.
- Routers: `router` and `router_conformance`.

The docstring of a command function is its `--help` text. To add a command, declare it here, write its work in
`handlers`, and add it to `COMMANDS` in `app`. `@handled` imports that only when it runs, so that help
and usage errors load neither the settings nor the planner.

Three parameter names recur: `where` is the `SelectedPipeline`, `aim` is the `SelectedWorkload`, and `form` is
the output format that `-o` selects.
"""
