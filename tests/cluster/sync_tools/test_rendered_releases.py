"""The hand-over of a HelmRelease that the pipeline renders, and of its Kustomization's variables."""

from base64 import b64encode
from dataclasses import replace
from types import SimpleNamespace

import pytest
import yaml

from gitops_rollout.api.semantics.flux_variables import mark_for_flux
from gitops_rollout.api.settings.settings import OutputSettings, Pipeline, SourceSettings
from gitops_rollout.cluster.sync_tools.hand_over import Survey
from gitops_rollout.cluster.sync_tools.holds import OwnerReviewer
from gitops_rollout.cluster.sync_tools.live_variables import LiveVariables
from gitops_rollout.cluster.sync_tools.messages import describe_next_step
from gitops_rollout.cluster.sync_tools.owners import Obstacle, OwnerState, find_old_owners
from gitops_rollout.cluster.sync_tools.syncers import API_VERSIONS, SyncTools
from gitops_rollout.output.object_names import ObjectName, name_of
from gitops_rollout.setup.deploy.sync import SyncTool, build_sync_setup
from gitops_rollout.setup.doctor.sync_checks import _check_variables
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.parsed_source import ObjectKey, RenderedOrigin, unreachable_source
from gitops_rollout.source.passthrough.reference_index import key_of

PIPELINE = Pipeline(
    name="default",
    source=SourceSettings(url="specs"),
    output=OutputSettings(url="https://git.example.com/out"),
)
CHAT = ("apps", "Deployment")
RELEASE_ID = "serving_chat_helm.toolkit.fluxcd.io_HelmRelease"
POST_BUILD = {"substituteFrom": [{"kind": "Secret", "name": "cluster"}]}
CLUSTER = SimpleNamespace(
    listed=lambda *_: [], live=lambda *_: {"data": {"DOMAIN": b64encode(b"hidden.example\n").decode()}}
)


def make(kind, ids=(), name="chat", ready="True", **spec):
    status = {
        "inventory": {"entries": [{"id": id_, "v": "v1"} for id_ in ids]},
        "conditions": [{"type": "Ready", "status": ready}],
    }
    metadata = {"name": name, "namespace": "serving"}
    return {
        "apiVersion": API_VERSIONS[kind],
        "kind": kind,
        "metadata": metadata,
        "spec": spec,
        "status": status,
    }


def release(ready="True", **values):
    return make(
        "HelmRelease",
        ["serving_chat_apps_Deployment"],
        ready=ready,
        values={"host": "hidden.example", **values},
    )


PARENT = make("Kustomization", [RELEASE_ID], path="./apps/chat", postBuild=POST_BUILD)
WRITTEN = release(host="${DOMAIN}")
OPEN = mark_for_flux(WRITTEN, ["DOMAIN"])


def source_of(written):
    origin = RenderedOrigin(written, frozenset({ObjectKey("serving", *CHAT, "chat")}))
    return replace(unreachable_source("", {}), rendered_origins={key_of(written): origin})


def survey(*values, written=OPEN):
    tools = SyncTools({name_of(value, ""): value for value in values})
    reviewer = OwnerReviewer(PIPELINE, source_of(written))
    lives = {ObjectName(*CHAT, "serving", "chat"): {}}
    owners = find_old_owners(tools, PIPELINE.output, lives, rendered=reviewer.list_rendered(tools))
    return Survey(tools, lives, reviewer.add_holds(CLUSTER, tools, owners))


def test_release_and_its_own_kustomization_are_stopped_and_the_file_stays():
    owners = survey(release(), PARENT).owners
    assert [(owner.state, owner.obstacle) for owner in owners] == [(OwnerState.ACTIVE, None)] * 2
    assert "Keep its file" in describe_next_step(owners[0], is_safe_to_remove=True)


def test_shared_kustomization_keeps_running():
    shared = make("Kustomization", [RELEASE_ID, "web_shop_apps_Deployment"])
    assert [owner.id for owner in survey(release(), shared).owners] == ["HelmRelease/chat"]


def test_running_helm_action_refuses_the_hand_over():
    assert survey(release(ready="Unknown")).owners[0].obstacle is Obstacle.BUSY


@pytest.mark.parametrize(
    ("values", "written", "remedy"),
    [
        ([release(patched=True)], OPEN, "its file lacks"),
        ([release()], WRITTEN, "gitops-rollout.io/post-build"),
        (
            [release(), make("Kustomization", name="new", path="./rollouts/serving/_others")],
            OPEN,
            "synced without it",
        ),
    ],
)
def test_values_that_would_be_lost_hold_the_hand_over(values, written, remedy):
    (hold,) = (hold for owner in survey(PARENT, *values, written=written).owners for hold in owner.holds)
    assert remedy in hold.remedy


def test_dry_run_gets_the_secret_value_and_no_message_shows_it():
    variables = LiveVariables(CLUSTER, survey(release(), PARENT), PIPELINE.output)
    assert variables.substitute({"host": "chat.${DOMAIN}"}) == {"host": "chat.hidden.example"}
    assert "hidden" not in variables.mask("chat.hidden.example is taken")


def test_post_build_is_carried_beside_its_secret_and_never_to_a_workloads_folder():
    setup = build_sync_setup(
        SyncTool.FLUX, PIPELINE, ClusterFacts(objects=(PARENT,)), is_alone=True, source=source_of(OPEN)
    )
    spec = setup.objects[1]["spec"]
    (patch,) = (patch for patch in spec["patches"] if "postBuild" in patch["patch"])
    assert (spec["targetNamespace"], "postBuild" in spec) == ("serving", False)
    assert patch["target"]["labelSelector"].endswith("in (others, services, cluster)")
    assert yaml.safe_load(patch["patch"])["spec"] == {"postBuild": POST_BUILD}


def test_value_that_a_parent_may_have_taken_from_a_secret_is_not_written():
    child = make(
        "Kustomization",
        [RELEASE_ID],
        path="./apps/chat",
        postBuild={"substitute": {"DOMAIN": "hidden.example"}},
    )
    child["metadata"]["labels"] = {"kustomize.toolkit.fluxcd.io/name": "apps"}
    setup = build_sync_setup(
        SyncTool.FLUX, PIPELINE, ClusterFacts(objects=(child,)), is_alone=True, source=source_of(OPEN)
    )
    assert "hidden" not in str(setup.objects)
    assert [hold.field for owner in survey(release(), child).owners for hold in owner.holds] == ["postBuild"]


def test_second_workload_keeps_the_variables_of_the_first():
    earlier = {"substituteFrom": [{"kind": "Secret", "name": "of-the-first"}]}
    successor = make("Kustomization", name="new", path="./rollouts/serving/_others", postBuild=earlier)
    cluster = ClusterFacts(objects=(PARENT, successor))
    setup = build_sync_setup(SyncTool.FLUX, PIPELINE, cluster, is_alone=True, source=source_of(OPEN))
    assert all(f"name: {name}" in str(setup.objects) for name in ("cluster", "of-the-first"))


@pytest.mark.parametrize(("post_build", "failures"), [(None, 1), (POST_BUILD, 0)])
def test_doctor_fails_if_variables_reach_the_cluster_as_text(post_build, failures):
    tools = survey(make("Kustomization", path="./rollouts/serving/_others", postBuild=post_build)).tools
    assert len(list(_check_variables(tools, PIPELINE.output, [OPEN]))) == failures
