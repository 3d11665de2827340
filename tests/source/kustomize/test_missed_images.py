"""kustomize's `images` does not reach the `mainContainer` of a graph."""

import re

import pytest

from tests.cli.shell import run

GRAPH = """\
apiVersion: nvidia.com/v1alpha1
kind: DynamoGraphDeployment
metadata: {name: chat, namespace: serving}
spec:
  services:
    Frontend: {componentType: frontend, extraPodSpec: {mainContainer: {image: "hub:5000/engine:1.3.0"}}}
"""
IMAGES = "images: [{name: 'hub:5000/engine', newTag: 1.4.0}]\n"


def find_remedies(folder, files):
    for name, content in {"base/chat.yaml": GRAPH, **files}.items():
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_text(content)
    result = run("validate", folder)
    assert result.code == 0, result.err
    return re.findall(r"`(images: .*?)`", " ".join((result.out + result.err).split()))


@pytest.mark.parametrize("file", ["kustomization.yaml", "base/kustomization.yaml"])
def test_the_warning_has_the_configuration_that_ends_it(tmp_path, file):
    files = {
        "kustomization.yaml": "resources: [base]\n",
        "base/kustomization.yaml": "resources: [chat.yaml]\n",
    }
    files[file] += IMAGES
    (remedy,) = find_remedies(tmp_path, files)
    files[file] += "configurations: [fields.yaml]\n"
    assert not find_remedies(tmp_path, {**files, file.replace("kustomization", "fields"): remedy})


def test_the_images_of_a_neighbour_do_not_count(tmp_path):
    files = {
        "kustomization.yaml": "resources: [base, other]\nnamePrefix: a-",
        "base/kustomization.yaml": "resources: [chat.yaml]",
        "other/kustomization.yaml": f"resources: [map.yaml]\n{IMAGES}",
        "other/map.yaml": "{apiVersion: v1, kind: ConfigMap, metadata: {name: map, namespace: serving}}",
    }
    assert not find_remedies(tmp_path, files)
