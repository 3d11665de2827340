"""Simulate a rollout from start to end in memory.

The source reader, planner, publisher and cluster observer are the production code. Git, the sync agents, the
API server, the workload controllers, the gateway, the routers and the users are simulated. One actor acts per
step, and faults are drawn from a seed, so every run is reproducible. Nothing here does I/O.

Start at `run_simulation` in `run`. `engine` has the main loop (`Simulation`), `world` the mutable state
(`World`), and `snapshots` the snapshot taken after each step (`WorldSnapshot`). `source` holds the input
manifests, `faults` the fault rates, `repository` the in-memory Git repository, and `output_reader` a cached
reader of it. The sub-packages are `actors`, `cluster` and `controllers`.

`mistakes` and `source_edits` are the wrong and the valid changes that users make to the source.
`source_scalers` finds its planners and autoscalers.
`capacity_meter` measures the serving capacity over time, and `progress` decides when to stop waiting for a
rollout. `monitor` is the hook behind which the tests check their invariants.
"""
