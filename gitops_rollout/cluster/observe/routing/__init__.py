"""Check that traffic changes have taken effect in the cluster. No I/O.

`route_acceptance` reads the status of HTTPRoutes and InferencePools. `route_conflicts` checks that a new
route takes no requests from another. `router_acknowledgements` checks that routers hold the current policy,
and `drain_timer` waits for earlier requests to finish. `kthena_router` stands in for the status that Kthena's
router does not write.

`live_traffic` reads where a route sends requests now, and `service_selectors` compares live Services with the
published ones. `backends` checks that a gateway can reach a revision's backend.
"""
