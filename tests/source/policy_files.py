"""Source files that pair a workload with a policy."""

from pathlib import Path

import yaml

from tests.project.checkout import ROOT
from tests.reconcile.support.specs import serving

CHAT = serving(image="vllm/vllm-openai:1.1.0")
GRAPH = (ROOT / "examples/06-graph-by-requests/specs/assist.yaml").read_text(encoding="utf-8")
ROUTE = "gateway: {parentRefs: [{name: edge}], targetPort: 8000, backend: Service}"
ADOPT = "adopt: {revisionLabel: {key: modelserving.volcano.sh/revision, value: abc}}"
PARALLEL = "strategy: Parallel, renames: Accepted"
HEADER = "steps: [{replicas: 1, traffic: {header: true}}, 50%, 100%]"


def files(workload: str, fields: str) -> dict[str, str]:
    target = yaml.safe_load(workload)
    rollout = {
        "apiVersion": "gitops-rollout.io/v1alpha1",
        "kind": "RevisionRollout",
        "metadata": target["metadata"],
        "spec": yaml.safe_load(f"{{workload: {target['kind']}/{target['metadata']['name']}, {fields}}}"),
    }
    return {"workload.yaml": workload, "policy.yaml": yaml.safe_dump(rollout)}


def write(folder: Path, contents: dict[str, str]) -> Path:
    folder.mkdir(exist_ok=True)
    for name, text in contents.items():
        (folder / name).write_text(text, encoding="utf-8")
    return folder
