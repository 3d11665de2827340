"""Render the HelmRelease or Application that a ChartRelease names under `from`, as its own tool would.

`lookup` finds that object and those that it refers to. `shapes` checks it, and `flux` and `argocd` translate
it into a `Release`, or refuse what cannot be reproduced. `differences` reports the fields that a user can
accept. `inputs` and `post_rendering` do the tools' work before and after helm, and `variables` carries the
variables that only Flux knows through the chart. `parent_charts` finds an Application that a chart renders.
"""
