"""Helpers for tests in which a generated HTTPRoute replaces a route that the team wrote."""

import re
import shutil
from pathlib import Path

from gitops_rollout.reconcile.report.pass_report import Report
from tests.reconcile.support.specs import config, routed, serving
from tests.reconcile.support.world import World

FOLDER = "rollouts/serving/chat"
OTHERS = "rollouts/serving/_others"
ROUTE = f"{FOLDER}/traffic/httproute.yaml"
TEAM_ROUTE = f"{OTHERS}/httproute.gateway.networking.k8s.io-chat.yaml"
STEPS_TO_HALF = ("canary", "canary-traffic", "half", "half-traffic")


def route(name: str = "chat") -> str:
    """Return a team's HTTPRoute, with odd formatting that shows whether it is copied byte for byte."""
    return f"""\
apiVersion: gateway.networking.k8s.io/v1
kind:   HTTPRoute   # by hand
metadata: {{namespace: serving, name: {name}}}
spec:
  parentRefs: [{{name: edge}}]
  rules:
  - matches: [{{path: {{value: /v1}}}}]
    filters: [{{type: RequestHeaderModifier, requestHeaderModifier: {{set: [{{name: x-team, value: a}}]}}}}]
    backendRefs: [{{name: legacy, port: 80}}]
"""


def commit_routed_source(world: World, named: str = "chat") -> None:
    """Commit `chat` with a traffic policy and the HTTPRoute that it names, and `far` without either."""
    chat = {"specs/chat.yaml": serving(), "specs/rollout.yaml": routed(route=named)}
    world.commit({**chat, "specs/far.yaml": serving("far"), "specs/notes.yaml": config()})
    if named:
        world.commit({"specs/route.yaml": route(named)})


def merge_steps(world: World, *steps: str) -> None:
    """Merge the gates of these steps in order, checking that each is the open one."""
    for step in steps:
        assert open_step(world) == step
        world.merge()
        world.settle()


def open_step(world: World) -> str:
    """Return the step of the open gate, or "". Its branch name ends in <attempt>-<step>-<8 hex>."""
    return "".join(gate.rpartition("/")[2].partition("-")[2][:-9] for gate in world.gates("chat/"))


def files_under(world: World, *folders: str) -> dict[str, str]:
    """Return the blob id of each output file under these folders."""
    return {path: blob for path, blob in world.tree().items() if path.startswith(folders)}


def without_seq(route: str) -> str:
    return re.sub(r"seq: .*", "", route)


def conflicting_route_files(report: Report) -> list[str]:
    """Return the files of users that conflict with a generated route."""
    problems = [problem for workload in report.workloads for problem in workload.problems]
    return [problem.file for problem in problems if problem.code == "ROUTE_NOT_OWNED"]


def copy_world(made: Path, folder: Path) -> World:
    """Return a new world with copies of the two repositories in `made`."""
    for name in ("source.git", "output.git"):
        shutil.copytree(made / name, folder / name)
    return World(folder)


def put_user_route(world: World, where: str, name: str) -> str:
    """Commit a user's route to the source, `_others` or `traffic`, and return its path.

    An empty name deletes it.
    """
    path = {"source": "specs/own.yaml", "others": f"{OTHERS}/own.yaml"}.get(where, ROUTE)
    (world.commit if where == "source" else world.edit)({path: route(name) if name else None})
    return path
