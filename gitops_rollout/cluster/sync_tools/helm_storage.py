"""Read the objects of a HelmRelease that has no inventory from Helm's Secret for the release."""

import gzip
import json
import zlib
from base64 import b64decode
from collections.abc import Collection, Mapping
from dataclasses import replace

import yaml

from gitops_rollout.api.json_values import Object, at, mapping, sequence, text
from gitops_rollout.errors import NotReadable
from gitops_rollout.output.object_names import ObjectName, name_of
from gitops_rollout.ports import Cluster


def read_release_objects(
    cluster: Cluster, helm_release: Object, known: Collection[ObjectName]
) -> Mapping[ObjectName, str] | None:
    """Return the objects of the latest release, with their API versions; None if they cannot be read.

    An object that names no namespace is in the release's, unless it is `known` as cluster-scoped.
    """
    latest = mapping(next(iter(sequence(at(helm_release, "status", "history"))), None))
    namespace = text(at(helm_release, "status", "storageNamespace"))
    if not latest or not namespace:
        return None
    try:
        secret = cluster.live(
            "v1", "Secret", namespace, f"sh.helm.release.v1.{latest.get('name')}.v{latest.get('version')}"
        )
        # Helm encodes the release once more than a Secret does.
        release = json.loads(gzip.decompress(b64decode(b64decode(text(at(secret, "data", "release"))))))
        values = [mapping(value) for value in yaml.load_all(text(at(release, "manifest")), yaml.BaseLoader)]
    except NotReadable, ValueError, OSError, EOFError, zlib.error, yaml.YAMLError:
        return None
    objects = {}
    for value in filter(None, values):
        name = name_of(value, text(latest.get("namespace")))
        unscoped = replace(name, namespace="")
        objects[unscoped if unscoped in known else name] = text(value.get("apiVersion"))
    return objects
