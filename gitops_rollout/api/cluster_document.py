"""Which cluster is meant, as people write it in a settings file."""

from dataclasses import replace

from pydantic import model_validator

from gitops_rollout.api.settings import ClusterSettings
from gitops_rollout.api.settings_terms import Name, StrictModel, Text


class PlaceModel(StrictModel):
    """One cluster. A context is always named: the current one is anybody's to change."""

    in_cluster: bool = False
    context: Text | None = None
    kubeconfig: Text | None = None
    namespace: Name = ClusterSettings().namespace

    @model_validator(mode="after")
    def _one_place(self) -> "PlaceModel":
        if self.in_cluster is (self.context is not None) or (self.in_cluster and self.kubeconfig):
            raise ValueError("name a context of a kubeconfig, or write inCluster: true, and not both")
        return self


class ClusterModel(PlaceModel):
    """The cluster that is looked at."""

    observe: bool = True
    status: bool = False
    router_credentials: Text | None = None


def cluster_settings(model: PlaceModel) -> ClusterSettings:
    """Give the settings that are written."""
    place = ClusterSettings(model.context, model.kubeconfig, model.namespace, observe=False)
    if not isinstance(model, ClusterModel):
        return place
    return replace(
        place, observe=model.observe, router_credentials=model.router_credentials, status=model.status
    )
