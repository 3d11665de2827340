"""Substitute Flux's variables with the cluster's values, so that `adopt` compares what Flux applies.

The values are read with the user's kubeconfig, only if an object needs them, and are only sent in dry runs.
"""

from base64 import b64decode
from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import cached_property

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.json_values import Object, at, mapping, sequence, text
from gitops_rollout.api.semantics.budget import TooLarge
from gitops_rollout.api.semantics.flux_variables import Variables, has_expressions, is_exempt
from gitops_rollout.api.settings.settings import OutputSettings
from gitops_rollout.api.text.masking import MASK
from gitops_rollout.cluster.sync_tools.hand_over import Survey
from gitops_rollout.infra.ports import Cluster
from gitops_rollout.source.passthrough.post_build import merge_post_builds
from gitops_rollout.source.passthrough.reference_index import key_of


@dataclass(frozen=True)
class LiveVariables:
    cluster: Cluster
    survey: Survey
    output: OutputSettings
    _secrets: set[str] = field(default_factory=set)

    def substitute(self, manifest: Object) -> Object:
        if not self._kustomizations or is_exempt(manifest) or not has_expressions(manifest):
            return manifest
        try:
            content, _ = self._variables.substitute(emit(manifest))
        except TooLarge:  # the object then differs from the live one
            return manifest
        return mapping(load_single_or_none(content.encode())) or manifest

    def mask(self, message: str) -> str:
        """Hide the values from Secrets, which the API server may quote in a refusal."""
        for secret in sorted(self._secrets - {""}, key=len, reverse=True):
            message = message.replace(secret, MASK)
        return message

    @cached_property
    def _kustomizations(self) -> Sequence[Object]:
        """Those of the output or, until they exist, those that `init --deploy` copies `postBuild` from."""
        syncers = self.survey.tools.syncers
        names = [
            name
            for name, syncer in syncers.items()
            if syncer.reads_output(self.output.root, self.output.branch, ())
        ]
        if not names:
            names = [
                owner.parent if owner.is_rendered and owner.parent else owner.name
                for owner in self.survey.owners
            ]
        return [
            syncers[name].live
            for name in names
            if name in syncers and at(syncers[name].live, "spec", "postBuild")
        ]

    @cached_property
    def _variables(self) -> Variables:
        reading = (
            value for value in self._kustomizations if at(value, "spec", "postBuild", "substituteFrom")
        )
        namespace = next((key_of(value).namespace for value in reading), "")
        post_build = merge_post_builds(self._kustomizations, namespace, is_for_git=False)
        values = {}
        for entry in sequence(post_build.get("substituteFrom")):
            kind = text(at(entry, "kind"))
            live = self.cluster.live("v1", kind, namespace, text(at(entry, "name")))
            for name, value in mapping(at(live, "data")).items():
                values[name] = text(value)
                if kind == "Secret":
                    values[name] = b64decode(text(value)).decode(errors="replace").replace("\n", "")
                    self._secrets.add(values[name])
        return Variables(
            values | {name: text(value) for name, value in mapping(post_build.get("substitute")).items()}
        )
