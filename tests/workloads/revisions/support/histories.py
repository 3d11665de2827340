"""Helpers that build revision histories: completed rollouts, lost revisions and records of older Kthena."""

from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.planner.state.inputs import Command, CommandKind
from tests.planner.support.stage import HOME, Stage, groups, pod, steps

A, B, C, D = "engine:a", "engine:b", "engine:c", "engine:d"
HISTORY_UNKNOWN = "HISTORY_UNKNOWN"


def policy(window: int = 0, **changes: object) -> Policy:
    """Build a policy with the steps [1, 50%, 100%], a rollback window and any other overrides."""
    usual = steps(1, "50%", "100%")
    return Policy(**{"steps": usual.steps, "rollback_window": window, **changes})  # type: ignore[arg-type]


def stable_after(*images: str, under: Policy | None = None) -> Stage:
    """Roll out each image to completion, in order."""
    first, *rest = images
    stage = Stage(groups(first), policy=under or policy()).settle()
    for image in rest:
        set_source(stage, image)
        while stage.gate is not None:
            stage.merge()
        assert (stage.image, stage.state.candidate) == (image, None)
    return stage


def set_source(stage: Stage, image: str, replicas: int = 4) -> Stage:
    """Set the image and replica count in the source, and run passes until nothing changes."""
    return stage.source(groups(image, replicas)).settle()


def rollback_to(stage: Stage, image: str) -> Command:
    """Build the command that rolls back to the revision of an image."""
    return Command(CommandKind.ROLLBACK, revision=stage.revision(image))


def open_step(stage: Stage) -> str | None:
    """Return the step of the open gate, or None."""
    return stage.gate.step if stage.gate else None


def revision_path(stage: Stage, image: str) -> str:
    """Return the path of the recorded revision of an image."""
    return f"{HOME}/capacity/revisions/chat-{stage.revision(image)}.yaml"


def lose_revision(stage: Stage, image: str) -> tuple[str, bytes]:
    """Remove a revision from every commit of the output branch. Return its path and content."""
    path = revision_path(stage, image)
    raw = stage.line.files[path]
    for version in stage.line.versions:
        version.pop(path, None)
    stage.forget()
    return path, raw


def legacy_role(image: str = A) -> Object:
    """Build a role as Go serializes it, including the fields that Go always adds."""
    return {
        "name": "decode",
        "replicas": 1,
        "workerReplicas": 0,
        "entryTemplate": {"metadata": {"creationTimestamp": None}, **pod(image)},
    }


def legacy_revision(data: Json = None, name: str = "chat-7d9f", uid: str = "u-1", number: int = 1) -> Object:
    """Build a ControllerRevision as older Kthena wrote it: roles only, and no data version."""
    return {
        "apiVersion": "apps/v1",
        "kind": "ControllerRevision",
        "metadata": {
            "name": name,
            "namespace": "serving",
            "uid": f"cr-{name}",
            "labels": {"modelserving.volcano.sh/name": "chat", "modelserving.volcano.sh/revision": "7d9f"},
            "ownerReferences": [owner(uid)],
        },
        "revision": number,
        "data": {"data": [legacy_role()]} if data is None else data,
    }


def owner(uid: str = "u-1", kind: str = "ModelServing", name: str = "chat") -> Object:
    return {
        "apiVersion": "workload.serving.volcano.sh/v1alpha1",
        "kind": kind,
        "name": name,
        "uid": uid,
        "controller": True,
    }


def import_command(*objects: Json) -> Command:
    return Command(CommandKind.IMPORT, legacy_objects=objects)
