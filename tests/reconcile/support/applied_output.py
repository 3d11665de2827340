"""A cluster that holds the manifests of an output branch."""

from copy import deepcopy
from functools import lru_cache

import yaml

from gitops_rollout.api.errors import NotReadable
from tests import gitrepo


@lru_cache(256)
def _read_blob(output, blob):
    return yaml.load(gitrepo.git(output, "cat-file", "blob", blob) + "\n", yaml.CSafeLoader)


class AppliedOutput:
    def __init__(self, output):
        entries = gitrepo.git(output, "ls-tree", "-r", "-z", "main").split("\0")
        blobs = (entry.split()[2] for entry in entries if entry.endswith(".yaml"))
        manifests = (deepcopy(_read_blob(output, blob)) for blob in blobs)
        self.objects = [manifest for manifest in manifests if "metadata" in manifest]
        self.forbidden = ()

    def listed(self, _version, kind, _namespace, labels):
        if kind in self.forbidden:
            raise NotReadable(f"{kind} is forbidden")
        objects = (live for live in self.objects if live["kind"] == kind)
        return tuple(live for live in objects if labels.items() <= live["metadata"].get("labels", {}).items())

    def live(self, _version, kind, _namespace, name):
        return next(
            (live for live in self.objects if (live["kind"], live["metadata"]["name"]) == (kind, name)), None
        )

    def close(self):
        pass
