"""The messages of a router's management API (docs/experimental/router-api.md).

A router policy tells the routers of a DynamoGraphDeployment which revisions of workers to choose.
`policy_schema` validates its body, `status` holds the router's answer (`RouterStatus`), and `calls` describes
one request and its outcome (`RouterCall`, `RouterResponse`). No I/O: the client and the reference router are
in the top-level `router` package.
"""
