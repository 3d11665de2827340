"""Recognise Jobs and other objects that run to completion.

Such an object is often deleted soon after it finishes, and re-creating it would run it again. The inventory
therefore stores a digest of its definition, and each definition is started only once.

Besides Jobs, this covers Pods that do not restart, Argo Workflows, Tekton runs, JobSets, the jobs of Volcano,
Ray and Kubeflow, and anything with `spec.ttlSecondsAfterFinished`.
"""

import hashlib

from gitops_rollout.api.json_values import Object, at
from gitops_rollout.api.semantics.canonical import canonical_bytes
from gitops_rollout.cluster.apply.inventory import content_of
from gitops_rollout.output.object_names import name_of

_KINDS = {
    "batch": {"Job"},
    "batch.volcano.sh": {"Job"},
    "jobset.x-k8s.io": {"JobSet"},
    "argoproj.io": {"Workflow"},
    "tekton.dev": {"PipelineRun", "TaskRun"},
    "ray.io": {"RayJob"},
    "kubeflow.org": {"MPIJob", "PyTorchJob", "TFJob"},
    "trainer.kubeflow.org": {"TrainJob"},
}


def run_digest(manifest: Object) -> str:
    """Hash the definition of an object that runs to completion; empty for any other object."""
    name = name_of(manifest, "")
    is_pod = (name.group, name.kind) == ("", "Pod")
    runs_once = (
        name.kind in _KINDS.get(name.group, ())
        or at(manifest, "spec", "ttlSecondsAfterFinished") is not None
        or (is_pod and at(manifest, "spec", "restartPolicy") in ("Never", "OnFailure"))
    )
    return hashlib.sha256(canonical_bytes(content_of(manifest))).hexdigest()[:16] if runs_once else ""
