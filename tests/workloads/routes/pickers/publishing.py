"""Merge gates and read the published objects."""

import yaml


def published(world, kind):
    paths = [path for path in world.tree() if "/chat/traffic/" in path]
    values = (yaml.safe_load(world.read(path)) for path in paths)
    return {value["metadata"]["name"]: value for value in values if value["kind"] == kind}


def merge_all(world):
    world.settle()
    while world.gates():
        world.merge()
        world.settle()
