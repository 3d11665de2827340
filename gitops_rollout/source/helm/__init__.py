"""Render the Helm releases that a source declares, without plugins.

Start with `Releases` in `releases`, which replaces each ChartRelease with its cached objects. `release`
parses the declaration, and `chart_files` and `archives` read the chart from Git. `rendering` runs helm
through `runner`, once on the chart and again on each variant from `probes`; `objects` parses the output, and
`versions` keeps a new chart version from restarting pods. `overlays` warns about what a kustomization cannot
change, and `capabilities` about the effects of a missing API.

`origins` renders a HelmRelease or Application. `remote_charts` provides the charts that are not in Git, and
is the only module with network access.

`version_selectors` and `workload_selectors` apply to every source, because it may hold helm's output.
"""
