"""The traffic backend for Kthena's router: one ModelRoute per workload, and one ModelServer per revision.

`resolve` derives the route configuration from the user's ModelRoute and ModelServer, and `render` builds the
generated objects from it. `selection` predicts which pods a ModelServer selects, and `precedence` which route
and rule a request follows. `pool_support` covers the same router when it serves HTTPRoutes instead. `schema`
validates a ModelRoute, and `objects` reads the fields of both kinds.
"""
