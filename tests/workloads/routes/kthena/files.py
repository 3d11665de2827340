"""The source files of the example for Kthena's router, and variants of them."""

import yaml

from tests.project.checkout import ROOT

OLD, NEW = "0.10.1", "0.10.2"
EXAMPLE = {
    file.name: file.read_text(encoding="utf-8")
    for file in (ROOT / "examples/12-kthena-router/specs").iterdir()
}
LABELS = "modelserving.volcano.sh"
RATE_LIMIT = {"inputTokensPerUnit": 1000, "unit": "hour"}


def with_spec(files, file, **fields):
    """Return the files with these fields of one object's spec replaced. None removes a field."""
    value = yaml.safe_load(files[file])
    value["spec"] = {name: field for name, field in {**value["spec"], **fields}.items() if field is not None}
    return {**files, file: yaml.safe_dump(value)}


def in_place(files):
    return with_spec(files, "rollout.yaml", strategy=None, renames=None)


def disaggregated(files, **pairing):
    """Split the workload into prefill and decode. The group key would pair any two pods."""
    (role,) = yaml.safe_load(files["chat.yaml"])["spec"]["template"]["roles"]
    role["entryTemplate"]["metadata"] = {"labels": {"app": "chat"}}
    roles = [yaml.safe_load(yaml.safe_dump({**role, "name": name})) for name in ("prefill", "decode")]
    sides = {f"{name}Labels": {f"{LABELS}/role": name} for name in ("prefill", "decode")}
    selector = {"matchLabels": {"app": "chat"}, "pdGroup": {"groupKey": "app", **sides, **pairing}}
    files = with_spec(files, "chat.yaml", template={"roles": roles})
    return with_spec(files, "server.yaml", workloadSelector=selector)


def with_pod_labels(files, labels):
    """Add these labels to the entry template of every role."""
    template = yaml.safe_load(files["chat.yaml"])["spec"]["template"]
    for role in template["roles"]:
        role["entryTemplate"].setdefault("metadata", {}).setdefault("labels", {}).update(labels)
    return with_spec(files, "chat.yaml", template=template)


def with_constant_group(files):
    """Give prefill and decode one group label in their templates, as Kthena's own router example does."""
    label = f"{LABELS}/group-name"
    return with_pod_labels(disaggregated(files, groupKey=label), {label: "group-0"})
