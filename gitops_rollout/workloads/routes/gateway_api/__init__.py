"""The Gateway API traffic backend.

`render` builds the HTTPRoute, the pools and the ReferenceGrants, and `defaults` spells out their default
values. `parents` reads their references to Gateways. `preflight` checks a route configuration before it is
published. It uses `schema` for the API server's rules, `lint` for routes that are valid but would fail
requests, and `precedence` to simulate rule matching.

`user_routes` copies a workload's part of the user's HTTPRoutes. `ownership` finds its rules, and `sharing`
keeps their precedence. `target_port` and `serving_part` find the port and the pods for its pools, and
`several_roles` their roles. `other_routes` warns of routes that would lose requests to a canary rule.
"""
