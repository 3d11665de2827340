"""Valid values for every field of a policy, taken from the schema."""

from gitops_rollout.api.duration import DURATION_PATTERN
from gitops_rollout.api.policy.parsing import RolloutSpec
from gitops_rollout.api.policy.policy import Timeouts

PROPERTIES = RolloutSpec.model_json_schema()["properties"]
NOT_MERGED = {"workload", "policyRef", "route", "gateway", "adopt"}
EXAMPLES = {
    "steps": [["50%", "100%"]],
    "soak": ["0s", "7m", "Auto"],
    "checks": [["errors"]],
    "capacity": [{"maxSurge": 1}, {"maxUnavailable": 1}],
    "timeouts": [{name: "7m"} for name in Timeouts.model_json_schema()["properties"]],
    "windows": [[{"cron": "0 9 * * *", "duration": "8h", "tz": "UTC"}]],
    "releaseGroups": [[{"name": "workers", "components": ["prefill", "decode"]}]],
    "compatibility": [[{"edge": ["prefill", "decode"], "contract": "nixl"}]],
    "routerPolicy": [{"mode": "ManagementAPI", "port": 9000, "auth": {"tokenFile": "token"}}],
}


def values_of(name):
    match PROPERTIES[name]["anyOf"][0]:
        case {"enum": choices}:
            return choices
        case {"const": choice}:
            return [choice]
        case {"type": "boolean"}:
            return [False, True]
        case {"type": "integer", "minimum": least}:
            return [least, least + 1]
        case {"pattern": pattern} if pattern == DURATION_PATTERN:
            return ["0s", "7m"]
    return EXAMPLES[name]
