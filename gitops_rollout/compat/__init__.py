"""Keep the imports of earlier releases working after modules moved and names changed.

`table.json` maps each old module path and name to its new one. `renames` reads it, and `table` offers its
contents under their released names. `importer` is the import hook that applies the table, with a
DeprecationWarning; the top-level package installs it. `aliases` forwards renamed members and parameters.
`retired` holds released definitions that the product no longer uses, and `allocation` those that computed
weights and counts. `local_settings` chooses a single pipeline for local files. `kinds` adapts workload kinds
that were written for an earlier release.
"""
