"""Read a repository as its sync tools do, before any pipeline reads it. `init` and `diff` share this.

Start with `Survey` in `folders`, which reads each folder on its own as a `Unit` (see `units`). `relations`
finds the references between folders.

- Flux and Argo CD: `targets` finds the folders that their objects apply, and `builds` builds those. A `site`
  has the objects of one.
- Charts: `chart_lookup` finds a release's chart, and `values_files` guesses the values of a chart that
  nothing deploys. `chart_renderer` renders releases, and follows the Applications among the results.
"""
