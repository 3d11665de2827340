"""The work of each command. Each module carries out the commands of its namesake in `commands`.

- Setting up and leaving: `init`, `install`, `adopt`, `import_history`, `doctor`, `export` and `give_back`.
- Without a cluster: `probe`, `diff_and_validate`, `simulate`, `schemas` and `explain`.
- Running passes: `run` and `once_and_plan`.
- Watching a rollout: `status`, `wait` and `history_and_render`.
- Steering it: `gate`, `check`, `promote` and `rollback`.
- Routers: `router` and `router_conformance`.
"""
