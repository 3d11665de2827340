"""Policies in unusual spellings, each with its normal form."""

from gitops_rollout.api.documents.single_document import load_single

RESPELT_POLICIES = [
    ("soak: 2 hours, retireDelay: 0", "soak: 2h, retireDelay: 0s"),
    ("timeouts: {progress: 999999999d}", "timeouts: {progress: 1000000d}"),
    ("steps: ['5', 100%], capacity: {maxSurge: '2'}", "steps: [5, 100%], capacity: {maxSurge: 2}"),
    ("timeouts: {drain: PT30M, progress: 1w}", "timeouts: {drain: 30m, progress: 7d}"),
    ("steps: [1, 12.50 %, 50 percent, 100.0%]", "steps: [1, 12.5%, 50%, 100%]"),
    ("steps: [{replicas: 100pct, gate: MERGE, traffic: {weight: 10 %}}]",
     "steps: [{replicas: 100%, gate: Merge, traffic: {weight: 10}}]"),
    ("gate: automatic, proof: cluster, deletion: keep", "gate: Automatic, proof: Cluster, deletion: Keep"),
    ("strategy: new-graph, renames: accepted", "strategy: NewGraph, renames: Accepted"),
    ("strategy: inplace, onNewRevision: wait", "strategy: InPlace, onNewRevision: Wait"),
    ("capacity: {maxSurge: 25 %}", "capacity: {maxSurge: 25%}"),
    ("checks: [Errors, {preset: TTFT, engine: vLLM, max: 1.5 seconds, onFailure: rollback}]",
     "checks: [errors, {preset: ttft, engine: VLLM, max: 1500ms, onFailure: Rollback}]"),
    ("checks: [{preset: errors, max: '0,5 %', maxRatio: 2X}]",
     "checks: [{preset: errors, max: 0.005, maxRatio: 2}]"),
    ("windows: [{cron: 0 9 * * *, duration: 8 hours, tz: america/new york}]",
     "windows: [{cron: 0 9 * * *, duration: 8h, tz: America/New_York}]"),
]  # fmt: skip


def document(spec):
    return load_single(f"metadata: {{name: a}}\nspec: {{{spec}}}".encode())
