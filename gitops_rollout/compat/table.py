"""The contents of `table.json`, under the names that were released. `renames` describes them."""

from gitops_rollout.compat.renames import load_renames

MOVED = load_renames().moved
RENAMED_MEMBERS = load_renames().members
RENAMED_PROTOCOL_METHODS = load_renames().protocol_methods
