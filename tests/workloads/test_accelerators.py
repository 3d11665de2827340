"""Accelerators count whatever their vendor, and whether a limit or a claim asks for them."""

import pytest

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.workloads.accelerators import count_accelerators, count_claimed_devices
from tests import gitrepo
from tests.cli.shell import create_team, run
from tests.source.kustomize.support import beta_graph, manifest, model_serving

ACCELERATORS = """amd.com/gpu nvidia.com/gpu.shared nvidia.com/mig-1g.10gb huawei.com/ascend-1980
huawei.com/Ascend910B google.com/tpu habana.ai/gaudi gpu.intel.com/i915 aws.amazon.com/neuroncore
cambricon.com/mlu370 hygon.com/dcunum volcano.sh/vgpu-number"""
OTHERS = """cpu hugepages-2Mi rdma/ib vpc.amazonaws.com/efa nvidia.com/mlnxnics nvidia.com/gpumem
networking.gke.io.networks/rdma-0 volcano.sh/vgpu-cores huawei.com/Ascend910B-memory"""
GPUS = {"deviceClassName": "gpu.nvidia.com", "count": 4}


@pytest.mark.parametrize(("resources", "count"), [(ACCELERATORS, 2), (OTHERS, 0)], ids=["devices", "others"])
def test_only_accelerators_count(resources, count):
    for resource in resources.split():
        pod = {"spec": {"containers": [{"resources": {"limits": {resource: "2"}}}]}}
        assert count_accelerators(pod, {}) == count, resource


@pytest.mark.parametrize(("name", "count"), [("h100", 1), ("gpu-rdma", 1), ("compute-domain-channel", 0)])
def test_claim_outside_the_source_is_judged_by_its_name(name, count):
    assert (
        count_accelerators({"spec": {"resourceClaims": [{"name": "a", "resourceClaimName": name}]}}, {})
        == count
    )


def claim_template(request):
    requests = [{"name": "a", **request}, {"name": "b", "exactly": {"deviceClassName": "dranet"}}]
    return manifest(
        "ResourceClaimTemplate",
        "four",
        "resource.k8s.io/v1",
        spec={"spec": {"devices": {"requests": requests}}},
    )


@pytest.mark.parametrize("form", [GPUS, {"exactly": GPUS}, {"firstAvailable": [GPUS, {**GPUS, "count": 8}]}])
def test_every_form_of_a_request_counts(form):
    assert count_claimed_devices(claim_template(form)) == 4


@pytest.mark.slow
@pytest.mark.parametrize("build", [model_serving, beta_graph])
def test_diff_gate_and_status_count_the_devices_of_a_claim(tmp_path, build):
    team, files = create_team(tmp_path), [tmp_path / "1.yaml", tmp_path / "2.yaml"]
    for file in files:
        pod = {
            "containers": [{"name": "main", "image": f"engine:1.{file.stem}.0"}],
            "resourceClaims": [{"name": "devices", "resourceClaimTemplateName": "four"}],
        }
        documents = [build(pod), claim_template({"exactly": GPUS})]
        for document in documents:
            document["metadata"]["namespace"] = "serving"
        file.write_text("---\n".join(map(emit, documents)))
        team.commit({"chat.yaml": file.read_text()})
        team.settle()
    (component,) = run("diff", *files, "-o", "json").json["workloads"][0]["components"]
    assert component["gpus"] == 4 * component["pods"] > 0
    amount = f"with {component['gpus']} GPUs"
    assert amount in gitrepo.git(team.output, "log", "-1", "--format=%B", *team.gates())
    assert amount in team("status", documents[0]["metadata"]["name"]).out
