"""The keys that the JSON output promises."""

PROBLEM = {"file", "document", "path", "message", "code"}
KEY = {"kind", "namespace", "name"}
PASS = {
    "pipeline", "source", "output", "idle", "due", "commits", "workloads", "errors", "warnings",
    "applied",
}  # fmt: skip
WORKLOAD = KEY | {
    "reason", "message", "stable", "candidate", "offered", "attempt", "step", "partition", "requests",
    "change", "gate", "waiting", "impact", "conditions", "checks", "notes", "errors", "revisions",
    "health", "cause", "position", "update", "capacity", "targets", "room", "outage", "queued",
}  # fmt: skip
GATE = {"step", "revision", "effect", "allows", "branch", "pullRequest", "from", "closed", "hold"}
WAITING = {"for", "since", "who", "how", "command", "back"}
IMPACT = {"verdict", "components", "changes", "warnings"}
COMPONENT = {"name", "verdict", "pods", "gpus", "part"}
CHANGE = {"path", "old", "new", "note"}
REVISION = {"revision", "number", "digest", "commit", "role", "object"}
