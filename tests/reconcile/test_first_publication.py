"""A workload that is new in a pipeline takes the clearance of a gate."""

import pytest

from gitops_rollout.api.errors import Refused
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.reconcile.report.workload_status import status_of
from tests.programs import program
from tests.reconcile.support.fleet import PAIR, Fleet, with_args
from tests.reconcile.support.specs import config, policy, serving
from tests.reconcile.support.world import World

pytestmark = pytest.mark.slow
OVERLAY = "resources: [../base]\n"
SERVICE = """\
apiVersion: v1
kind: Service
metadata: {name: chat, namespace: serving}
spec: {selector: {app: chat}, ports: [{port: 80, targetPort: %d}]}
"""


def with_config(version, value):
    uses = "            envFrom: [{configMapRef: {name: engine}}]\n"
    return f"{serving(image=f'engine:{version}', policy='steps')}{uses}---\n{config('engine', value)}"


def with_secret(version, name):
    uses = f"            envFrom: [{{secretRef: {{name: {name}}}}}]\n"
    secret = config(name, "a2V5", kind="Secret")
    return f"{serving(image=f'engine:{version}', policy='steps')}{uses}---\n{secret}"


def with_port(version, port):
    return f"{serving(image=f'engine:{version}', policy='steps')}---\n{SERVICE % port}"


def add_region_after_abort(folder, good, bad):
    program("kustomize")
    fleet = Fleet(World(folder), PAIR, settings={"secrets": True})
    base = {"base/kustomization.yaml": "resources: [chat.yaml, policy.yaml]\n", "base/policy.yaml": policy()}
    fleet.world.commit({**base, "base/chat.yaml": good, "staging/kustomization.yaml": OVERLAY})
    fleet.poll("staging")
    fleet.world.commit({"base/chat.yaml": bad})
    fleet.step("staging")
    fleet.abort("staging")
    patch = "{target: {kind: ModelServing}, patch: '- {op: add, path: /spec/replicas, value: 7}'}"
    fleet.world.commit({"eu/kustomization.yaml": f"{OVERLAY}patches: [{patch}]\n"})
    return fleet


def test_new_region_starts_with_its_overlay_and_the_config_map_that_has_passed(tmp_path):
    fleet = add_region_after_abort(tmp_path, with_config(1, "good"), with_config(2, "bad"))
    fleet.poll("eu")
    fleet.finish("eu")
    assert fleet.versions("eu") == (1, None, 2)
    assert "was aborted" in fleet.hold("eu")
    files = {path: fleet.world.read(path) for path in fleet.world.tree() if path.startswith("eu/")}
    workload = files["eu/serving/chat/capacity/modelserving.yaml"]
    copy = next(text for path, text in files.items() if "/capacity/" in path and "good" in text)
    assert copy.partition("\n  name: ")[2].split()[0] in workload
    assert "\n  replicas: 7\n" in workload


@pytest.mark.parametrize(
    ("good", "bad"),
    [(with_secret(1, "old"), with_secret(2, "new")), (with_port(1, 8000), with_port(2, 9000))],
    ids=["its Secret is gone", "the Service has another port"],
)
def test_new_region_waits_if_the_revision_that_has_passed_would_not_work(tmp_path, good, bad):
    report = add_region_after_abort(tmp_path, good, bad).poll("eu")
    assert (report.state, report.closed) == (None, "staging, where ms/chat -n serving was aborted")


@pytest.fixture
def fleet(tmp_path):
    fleet = Fleet(World(tmp_path), PAIR)
    fleet.write_policies()
    return fleet


def test_it_waits_for_its_counterpart_and_is_not_ready_meanwhile(fleet):
    fleet.commit(1)
    status = status_of(fleet.poll("eu"))
    assert (status.reason, status.conditions[0].status) == ("Closed", "False")
    fleet.poll_all()
    assert fleet.versions("eu") == (1, None, None)


def test_production_may_be_behind_staging_when_both_begin(fleet):
    fleet.commit(1)
    fleet.commit(2, "staging")
    fleet.poll_all()
    assert fleet.versions("eu") == (1, None, None)


def test_only_an_override_publishes_an_aborted_image_that_the_region_pins(fleet):
    fleet.commit(1, "staging")
    fleet.poll("staging")
    fleet.commit(2, "staging")
    fleet.step("staging")
    fleet.abort("staging")
    fleet.commit(2, "eu")
    assert "--to complete --override" in status_of(fleet.poll("eu")).waiting.how
    promote = {"kind": CommandKind.PROMOTE, "step": "complete", "reason": "other GPUs"}
    with pytest.raises(Refused, match="not published yet"):
        fleet.poll("eu", Command(**promote))
    with pytest.raises(Refused, match="has no steps"):
        fleet.poll("eu", Command(**promote | {"step": "half"}, override=True))
    fleet.poll("eu", Command(**promote, override=True))
    assert fleet.versions("eu") == (2, None, None)


def test_an_aborted_image_whose_fix_has_passed_may_start_a_region(fleet):
    fleet.commit(1, "staging")
    fleet.poll("staging")
    fleet.commit(2, "staging")
    fleet.step("staging")
    fleet.abort("staging")
    fleet.commit(2, "staging", edit=with_args("--fix"))
    fleet.finish("staging")
    fleet.commit(2, "eu", edit=with_args("--fix"))
    fleet.poll("eu")
    assert fleet.versions("eu") == (2, None, None)
