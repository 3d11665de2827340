"""With `output: {flux: true}`, the output lists a Flux Kustomization for each folder."""

from copy import replace

import yaml

from tests.reconcile.support.specs import config, serving
from tests.reconcile.support.world import World

LIST = "rollouts/_flux/kustomizations.yaml"


def set_flux(world: World, *, flux: bool) -> None:
    world.pipeline = replace(world.pipeline, output=replace(world.pipeline.output, flux=flux))
    world.settings = replace(world.settings, pipelines=(world.pipeline,))


def test_folders_are_listed_only_while_flux_is_enabled(world: World) -> None:
    set_flux(world, flux=True)
    world.commit({"specs/chat.yaml": serving(), "specs/notes.yaml": config()})
    world.settle()
    paths = [kustomization["spec"]["path"] for kustomization in yaml.safe_load_all(world.read(LIST))]
    assert paths == ["./rollouts/serving/_others", "./rollouts/serving/chat/capacity"]
    assert world.poll().idle
    set_flux(world, flux=False)
    world.settle()
    assert [path for path in world.tree() if "_flux" in path] == []


def test_a_new_workload_is_listed_in_its_first_commit(world: World) -> None:
    set_flux(world, flux=True)
    world.commit({"specs/chat.yaml": serving()})
    world.settle()
    before = world.head()
    world.commit({"specs/search.yaml": serving("search")})
    world.settle()
    assert LIST in world.changed(before)
    assert world.log()[0].startswith("serving/search: publish")
