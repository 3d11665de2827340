"""Edit example 06 and roll it out on the real operator."""

import yaml

from tests import gitrepo
from tests.upstream.dynamo.pods import TYPE_LABEL

IMAGE = "registry.example.com/dynamo:"
SIZES = {"frontend": 2, "prefill": 2, "decode": 4}


def uids(operator, *types):
    operator.tick()
    pods = operator.list("/api/v1", "pods")
    return {
        pod["metadata"]["uid"] for pod in pods if pod["metadata"]["labels"][TYPE_LABEL] in (types or SIZES)
    }


def edit(stage, file, change):
    value = yaml.safe_load(gitrepo.read(stage.team.source, "main", f"specs/{file}"))
    change(value)
    stage.team.commit({file: yaml.safe_dump(value)})


def use_whole(policy):
    policy["spec"] = {key: policy["spec"][key] for key in ("workload", "releaseGroups")}


def roll_out(stage, old, new):
    stage.change(old, new, "assist.yaml")
    stage.until("WaitingForGate", merges=0)
    return stage.until("Stable")
