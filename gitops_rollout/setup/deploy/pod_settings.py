"""Work out the settings that the service's pod will use, and the files that its Secret must hold."""

from collections.abc import Iterator
from dataclasses import dataclass

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.settings.installed import Installed, with_logins
from gitops_rollout.api.settings.secret_files import KUBECONFIG, SecretKeys, list_files, replace_files
from gitops_rollout.setup.proposal.home import list_places


@dataclass(frozen=True, slots=True)
class PodSettings:
    document: Object
    files: dict[str, str]
    """The path on the user's machine, by key of the Secret."""
    to_do: list[str]
    installed: Installed | None
    """Lets the pod adapt the user's own file. None if the folder has `document` as a file instead."""

    @property
    def has_other_clusters(self) -> bool:
        return any("context" in place for place in list_places(sequence(self.document["pipelines"])))


def build_pod_settings(settings: Object, installed: Installed, *, is_copy: bool = False) -> PodSettings:
    keys = SecretKeys()
    named = replace_files(
        with_logins(settings),
        lambda setting, path: None if setting == KUBECONFIG else keys.add(setting, path),
    )
    document = installed.adapt(mapping(named))
    return PodSettings(document, keys.paths, [*_list_tasks(settings)], None if is_copy else installed)


def list_urls(value: Json) -> Iterator[str]:
    """Yield the URL of each server that the settings name."""
    for name, member in mapping(value).items():
        if name == "url":
            yield text(member).replace("oci://", "http://") if at(value, "plainHttp") else text(member)
        for nested in (member, *sequence(member)):
            yield from list_urls(nested)


def _list_tasks(settings: Object) -> Iterator[str]:
    written = list_files(settings)
    added = [path for setting, path in list_files(with_logins(settings)) if (setting, path) not in written]
    if added:
        names = " and ".join(dict.fromkeys(added))
        yield f"Put the service's Git credentials into {names}, and do not commit them."
    for variable in _list_variables(settings):
        yield f"Give the pod the environment variable {variable}, or use a file instead."
    if "replicas" in settings:
        yield "The service runs one replica. For more, see deploy/overlays/replicas."
    if any(at(pipeline, "crds") for pipeline in sequence(settings["pipelines"])):
        yield "Mount the files that `crds` names into the pod, or remove it from the pod's settings."


def _list_variables(value: Json) -> Iterator[str]:
    for name, member in mapping(value).items():
        if name.endswith("Env") and isinstance(member, str):
            yield member
        for nested in (member, *sequence(member)):
            yield from _list_variables(nested)
