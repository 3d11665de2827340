"""The recorded snapshots of rollouts that earlier releases started."""

from tests.upgrade.recordings import read_snapshots

SNAPSHOTS = read_snapshots()


def with_short_rule_names(specs):
    """Undo the renaming of the rules that comes with the first change of a route to InferencePools."""
    for rule in specs.get("rollouts/serving/chat/traffic/httproute.yaml", {}).get("rules", ()):
        rule["name"] = rule["name"].removesuffix("-chat-rollout-d0cfe8")
    return specs


BY_NAME = {str(snapshot): snapshot for snapshot in SNAPSHOTS}
