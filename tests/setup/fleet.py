"""One workload in several clusters."""

import json

from tests.setup.specs import serving

NAMES = ("staging", "prod-eu", "prod-us")


def fleet(*names, **replicas):
    """Return a folder for each name. `eu=2` gives prod-eu two replicas."""
    return {f"envs/{name}/chat.yaml": serving(replicas=replicas.get(name[5:], 4)) for name in names}


def contexts(user, server, **others):
    """Write a kubeconfig in which NAMES lead to `server`, and `others` to theirs. Return init's options."""
    config = {"apiVersion": "v1", "kind": "Config", "clusters": [], "users": [], "contexts": []}
    for name, place in (dict.fromkeys(NAMES, server) | others).items():
        own = place.kubeconfig()
        config["clusters"].append({**own["clusters"][0], "name": name})
        config["users"].append({**own["users"][0], "name": name})
        config["contexts"].append({"name": name, "context": {"cluster": name, "user": name}})
    file = user.folder / "fleet.kubeconfig"
    file.write_text(json.dumps(config))
    return ["--kubeconfig", file, *(f"--context={name}={name}" for name in NAMES)]
