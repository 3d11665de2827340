"""Sources for the simulated Kthena v1.1."""

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, SimulatedSource
from tests.preview.simulate.support.policies import PLAIN

BY_ROLE = "rolloutStrategy: {type: RoleRollingUpdate%s}"


SURGING = "rolloutStrategy: {rollingUpdateConfiguration: {maxSurge: 1, maxUnavailable: 0}}"


def manifest(image, spec, roles):
    listed = "".join(
        f"    - {{name: {name}, {fields}, workerReplicas: 0, entryTemplate: {{spec: {{containers: "
        f"[{{name: main, image: 'engine:{image}', ports: [{{containerPort: 8000}}]}}]}}}}}}\n"
        for name, fields in roles.items()
    )
    return (
        "apiVersion: workload.serving.volcano.sh/v1alpha1\nkind: ModelServing\n"
        f"metadata: {{name: chat, namespace: serving}}\nspec:\n  replicas: 4\n  {spec}\n"
        f"  template:\n    roles:\n{listed}"
    ).encode()


def source(spec="", policy=PLAIN, new_spec=None, **roles):
    roles = roles or {"decode": "replicas: 1"}
    manifests = {BEFORE: manifest("a", spec, roles), AFTER: manifest("b", new_spec or spec, roles)}
    names = {BEFORE: "before.yaml", AFTER: "after.yaml"}
    return SimulatedSource(manifests, names, {"policy.yaml": policy.encode()}, Kthena.V1_1)
