"""A change builds only the overlay, or the part of a large root, that reads the changed file."""

from dataclasses import dataclass, field
from pathlib import Path

import pytest

from gitops_rollout.source.kustomize.runner import KustomizeRunner
from tests.programs import program
from tests.source.kustomize.support import (
    deployment,
    dump,
    generator,
    manifest,
    model_serving,
    names,
    pod_spec,
)

MODELS = [f"model-{number}" for number in range(8)]


@dataclass(frozen=True)
class RecordingRunner(KustomizeRunner):
    built: list = field(default_factory=list)

    def build(self, files, file, kustomization):
        self.built.append({path.split("/")[1] for path in files} & {*MODELS})
        return super().build(files, file, kustomization)


@pytest.fixture
def reader(repo):
    files = {"specs/kustomization.yaml": dump({"namespace": "prod", "resources": MODELS})}
    for name in MODELS:
        files[f"specs/{name}/kustomization.yaml"] = "resources: [all.yaml]"
        files[f"specs/{name}/all.yaml"] = dump(manifest("Service", name))
    repo.write(files)
    return repo.reader(builder=RecordingRunner(Path(program("kubectl"))))


def test_a_change_builds_one_part_of_a_large_root(repo, reader):
    assert names(repo.read(reader)) == sorted(MODELS)
    built = reader.parser.kustomize.built
    built.clear()
    repo.write({"specs/README.md": "words", "specs/model-3/all.yaml": dump(manifest("Service", "new"))})
    assert names(repo.read(reader)) == sorted({*MODELS, "new"} - {"model-3"})
    (part,) = built
    assert {"model-3"} <= part < {*MODELS}


@pytest.mark.slow
@pytest.mark.parametrize("referrer", [model_serving, deployment])
def test_references_between_parts_are_kept(repo, reader, referrer):
    files = {f"specs/{name}/all.yaml": dump(referrer(pod_spec(), name)) for name in MODELS[1:]}
    repo.write(files | {"specs/model-0/kustomization.yaml": dump({"configMapGenerator": generator()})})
    source = repo.read(reader)
    (config,) = [name for name in names(source) if name.startswith("engine-")]
    texts = [spec.text for spec in source.specs.values()] + [
        item.value for item in source.passthrough.values()
    ]
    assert sum(config in dump(text) for text in texts) == len(MODELS)


def folder(name, objects, **fields):
    return {
        f"specs/{name}/kustomization.yaml": dump({"resources": ["all.yaml"], **fields}),
        f"specs/{name}/all.yaml": dump(objects),
    }


def role_binding(name, **subject):
    subjects = [{"kind": "ServiceAccount", "name": "runner", **subject}]
    return manifest("RoleBinding", name, "rbac.authorization.k8s.io/v1", subjects=subjects)


ENGINE, RUNNER = manifest("ConfigMap", "engine"), manifest("ServiceAccount", "runner")
BACKEND = {"defaultBackend": {"service": {"name": "chat"}}}
FIRST, SECOND = "model-0", "model-1"
"""Two folders in different parts."""
ENTANGLED = {
    "workload-named-like-its-config": folder(FIRST, model_serving(pod_spec(), "engine"), namePrefix="a-")
    | folder(SECOND, ENGINE, namePrefix="a-"),
    "ingress-named-like-its-service": folder(
        FIRST, manifest("Ingress", "chat", "networking.k8s.io/v1", spec=BACKEND)
    )
    | folder(SECOND, manifest("Service", "chat"), namePrefix="b-"),
    "binding-named-like-its-account": folder(FIRST, role_binding("runner")) | folder(SECOND, RUNNER),
    "one-generator-twice": folder(FIRST, RUNNER, configMapGenerator=generator())
    | folder(SECOND, manifest("Service", "chat"), configMapGenerator=generator(value="2")),
    "closer-candidate-elsewhere": folder(f"{FIRST}/config", ENGINE, namePrefix="a-")
    | folder(f"{FIRST}/pods", deployment(pod_spec()), namePrefix="b-")
    | {f"specs/{FIRST}/kustomization.yaml": "resources: [config, pods]"}
    | folder(SECOND, ENGINE, namePrefix="b-"),
}


def contents(parsed_files):
    return sorted((item.kind, item.name, item.content_digest) for file in parsed_files for item in file.items)


def build_in_parts_and_whole(reader, commit):
    _, kustomizations = reader._discover(commit)
    (root,), _ = kustomizations.folders_to_build()
    builds = reader.parser.parse_root(kustomizations, root)
    return [build.parsed_file for build in builds], [reader.parser.parse_folder(kustomizations, root)]


@pytest.mark.slow
@pytest.mark.parametrize("layout", ENTANGLED)
def test_parts_give_what_one_build_gives(repo, reader, layout):
    repo.write(ENTANGLED[layout])
    parts, whole = build_in_parts_and_whole(reader, repo.read(reader).commit)
    assert contents(parts) == contents(whole)


@pytest.mark.slow
def test_overlays_of_one_base_stay_in_parts(repo, reader):
    pod = pod_spec(serviceAccountName="runner")
    objects = [model_serving(pod), deployment(pod, "main"), RUNNER, role_binding("runner")]
    overlays = {
        f"specs/{name}/kustomization.yaml": dump({"resources": ["../base"], "namePrefix": f"{name}-"})
        for name in MODELS
    }
    repo.write(overlays | folder("base", objects, configMapGenerator=generator()))
    parts, whole = build_in_parts_and_whole(reader, repo.read(reader).commit)
    assert len(parts) > 1
    assert contents(parts) == contents(whole) != []
