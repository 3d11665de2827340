"""Read one pipeline's pods, traffic and gate from the output repository, with a plain YAML parser."""

from collections import Counter
from dataclasses import dataclass, field
from functools import lru_cache

import yaml

from tests.stories.source import Values


@dataclass(frozen=True)
class View:
    """One pipeline on the output branch. Revisions are identified by their values."""

    stable: Values | None = None
    offered: Values | None = None
    pods: Counter = field(default_factory=Counter)
    """The published replicas of each revision."""
    traffic: frozenset = frozenset()
    """The revisions whose pods get requests."""
    ids: dict = field(default_factory=dict)
    """The id of each recorded revision, oldest first."""
    leaving: Values | None = None
    """A stopped candidate that is still on its way out, with or without published pods."""
    has_begun: bool = False
    """Whether the offered revision has taken a step. Scaling down may have removed its pods since."""

    @property
    def candidate(self):
        """The revision beside stable that has pods."""
        others = [values for values in self.pods if values != self.stable]
        return self.offered if self.offered in others else next(iter(others), None)

    def __str__(self):
        pods = (
            f"{count} × {values}{' idle' * (values not in self.traffic)}"
            for values, count in self.pods.items()
        )
        return f"{', '.join(pods) or 'no pods'}; stable {self.stable}, offered {self.offered}"


@lru_cache(2048)
def _load(content):
    return yaml.load(content, yaml.CSafeLoader)


def list_manifests(files, name):
    """Return the objects that a sync tool would apply."""
    objects = {}
    for path in sorted(files):  # a copy in `_services` replaces the one in `_others`
        is_manifest = path.endswith(".yaml") and not path.endswith(("/kustomization.yaml", "/rollout.yaml"))
        if is_manifest and path.startswith(f"{name}/serving/"):
            value = _load(files[path])
            objects[value["kind"], value["metadata"]["name"]] = value
    return list(objects.values())


def read_view(files, name):
    if (rollout := files.get(f"{name}/serving/chat/rollout.yaml")) is None:
        return View()
    state = _load(rollout)["state"]
    manifests = list_manifests(files, name)
    records = [value for value in manifests if value["kind"] == "ControllerRevision"]
    by_id = {
        record["metadata"]["labels"]["gitops-rollout.io/revision"]: _read_values(record["data"])
        for record in sorted(records, key=lambda record: record["revision"])
    }
    stable = by_id[state["stable"]]
    selector = {}
    for value in manifests:
        if (value["kind"], value["metadata"]["name"]) == ("Service", "chat"):
            selector = value["spec"]["selector"]
    pods = Counter()
    traffic = set()
    for value in manifests:
        if value["kind"] in ("Deployment", "ModelServing"):
            own = _count_pods(value, stable)
            pods += own
            if selector.items() <= _read_labels(value).items():
                traffic.update(own)
    ids = {values: revision for revision, values in by_id.items()}
    leaving = by_id.get(state.get("candidate")) if state.get("candidate") != state.get("offered") else None
    has_begun = state.get("candidate") is not None and leaving is None
    return View(stable, by_id.get(state.get("offered")), pods, frozenset(traffic), ids, leaving, has_begun)


def _read_template(workload):
    template = workload["spec"]["template"]
    return template["roles"][0]["entryTemplate"] if "roles" in template else template


def _read_values(workload):
    return Values.read(_read_template(workload))


def _read_labels(workload):
    own = {"name": workload["metadata"]["name"], "role": "server", "entry": "true"}
    added = {f"modelserving.volcano.sh/{label}": value for label, value in own.items()}
    return _read_template(workload)["metadata"]["labels"] | added


def _count_pods(workload, stable):
    spec = workload["spec"]
    partition = spec.get("rolloutStrategy", {}).get("rollingUpdateConfiguration", {}).get("partition", 0)
    kept = min(partition, spec["replicas"])
    return Counter({stable: kept}) + Counter({_read_values(workload): spec["replicas"] - kept})


def find_gate(output, name):
    """Return the branch and the text of a pipeline's open gate, or None."""
    for ref, commit in output.refs("refs/heads/gitops-rollout/gate/*").items():
        gate = output.commits[commit]
        is_draft = gate.files == output.files_at(gate.parent)
        if f"\nRollout-Output: main:{name}\n" in gate.message and not is_draft:
            return ref.removeprefix("refs/heads/"), gate.message
    return None
