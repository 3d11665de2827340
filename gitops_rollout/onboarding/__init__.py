"""The work behind `init`: inspect a repository and a cluster, and propose settings and canary policies.

`proposal` makes every decision and is pure. The modules beside it have the effects: `repository` and
`live_cluster` read, `survey` runs the source reader (and so kustomize and helm), and `planner` ties them
together. Nothing here writes a file.
"""
