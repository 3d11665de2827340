"""The routing features that each Gateway API implementation is known to support.

A feature counts as unsupported unless it was documented or measured. Header matches and weighted Services are
core features of HTTPRoute. InferencePool, a backend whose "endpoint picker" chooses a model server for each
request, comes from the Gateway API Inference Extension (GAIE). Two weighted InferencePools in one rule have
had a conformance test since GAIE 1.2, but not every implementation passes it.
"""

from collections.abc import Mapping
from dataclasses import dataclass, replace

from gitops_rollout.api.controllers import Kthena


@dataclass(frozen=True, slots=True)
class GatewayProfile:
    """The features of one Gateway API implementation."""

    pools: bool = True
    """Supports InferencePool backends."""
    weighted_pools: bool = False
    """Supports two InferencePools in one rule, each served by its own endpoint picker."""
    headers: bool = True
    """Supports header matches."""
    services: bool = True
    """Supports Service backends."""
    honours_zero_weight: bool = True
    """Sends no requests to a backend of weight 0."""
    paths_only: bool = False
    """Skips any match that has more than a path."""
    evidence: str = ""
    """The evidence for this profile, which error messages quote.

    Versions and `#` numbers refer to the implementation's own releases and issues. "Passes GAIE" means that
    it passes the conformance tests of the Gateway API Inference Extension.
    """
    pool_per_rule: bool = True
    """Supports a different InferencePool in each of two rules of one route."""
    needs_picker: bool = False
    """Fails the requests to an InferencePool that has no endpoint picker."""
    calls_picker: bool = True
    """Lets a pool's endpoint picker choose the pod."""
    pools_removed: str = ""
    """Says which version dropped InferencePools, if one did."""
    drains_at_zero_weight: bool = False
    """Fails the requests that wait for a pool's endpoint picker when that pool leaves the route."""
    timeouts: bool | None = None
    """Obeys a rule's `timeouts`; None if that is unknown. Some gateways, such as GKE's, refuse the route."""

    @property
    def feature_list(self) -> str:
        """Return the supported features as a comma-separated list."""
        features = (
            (self.headers, "header matches"),
            (self.services, "Services"),
            (self.pools, "InferencePools"),
            (self.weighted_pools, "weighted InferencePools"),
            (self.honours_zero_weight, "weight 0"),
        )
        return ", ".join(feature for supported, feature in features if supported)


DEFAULT_PROFILE = "gateway-api"
"""The profile used when none is configured: the features of every conformant implementation."""
KTHENA_ROUTER = "kthena-router"

PROFILES: Mapping[str, GatewayProfile] = {
    DEFAULT_PROFILE: GatewayProfile(evidence="only the core features of HTTPRoute are assumed"),
    "agentgateway": GatewayProfile(
        timeouts=True,
        needs_picker=True,
        weighted_pools=True,
        drains_at_zero_weight=True,
        evidence="agentgateway 1.6.0 passes the Inference Extension 1.6.2 conformance tests",
    ),
    "envoy-gateway": GatewayProfile(
        timeouts=True,
        needs_picker=True,
        honours_zero_weight=False,
        evidence=(
            "Envoy AI Gateway 0.7 accepts one InferencePool per rule: its issues #2231 and #2657, and #2495 "
            "on weight 0"
        ),
    ),
    "higress": GatewayProfile(
        needs_picker=True,
        pool_per_rule=False,
        evidence=(
            "the last pool's endpoint picker serves all rules of a route: Higress issues #4519 and #4393"
        ),
    ),
    "istio": GatewayProfile(
        timeouts=True,
        needs_picker=True,
        weighted_pools=True,
        honours_zero_weight=False,
        evidence=(
            "Istio 1.30 passes the Inference Extension 1.5.0 conformance tests; use a build that includes "
            "its #61601, and see its #31745 on weight 0"
        ),
    ),
    "kgateway": GatewayProfile(
        timeouts=True,
        needs_picker=True,
        pools_removed="kgateway 2.2 left InferencePools to agentgateway",
        evidence="two weighted pools answer 503: kgateway issue #11667",
    ),
    KTHENA_ROUTER: GatewayProfile(
        weighted_pools=True,
        headers=False,
        services=False,
        paths_only=True,
        timeouts=False,
        calls_picker=False,
        evidence="skips matches with headers, methods or queries, which a ModelRoute can match",
    ),
    "nginx-gateway-fabric": GatewayProfile(
        timeouts=False,
        needs_picker=True,
        weighted_pools=True,
        evidence=(
            "NGINX Gateway Fabric 2.7.0 passes the Inference Extension 1.6.0 test of weighted pools: its "
            "#4439"
        ),
    ),
    "traefik": GatewayProfile(
        pools=False, timeouts=False, evidence="Traefik 3.7 reports InvalidKind for an InferencePool"
    ),
}

PROFILE_BY_DOMAIN: Mapping[str, str] = {
    "agentgateway.dev": "agentgateway",
    "gateway.envoyproxy.io": "envoy-gateway",
    "higress.io": "higress",
    "istio.io": "istio",
    "kgateway.dev": "kgateway",
    "volcano.sh": KTHENA_ROUTER,
    "gateway.nginx.org": "nginx-gateway-fabric",
    "traefik.io": "traefik",
}
"""Profile names by the domain of a GatewayClass's controllerName, whose path varies by installation."""


def profile_name_of(controller: str) -> str | None:
    """Return the profile for a GatewayClass's controllerName, which has the form `domain/path`."""
    return PROFILE_BY_DOMAIN.get(controller.partition("/")[0])


def profile_for(name: str, kthena: str | None) -> GatewayProfile:
    """Return a profile. That of Kthena's router depends on the version of Kthena, if one is known."""
    if name == KTHENA_ROUTER and kthena in (Kthena.V0_4, Kthena.V1_0):
        evidence = (
            f"Kthena {kthena} sends everything to the first pool of a rule and skips matches with headers; "
            "name a ModelRoute under route to get both"
        )
        return replace(PROFILES[name], weighted_pools=False, honours_zero_weight=False, evidence=evidence)
    return PROFILES[name]
