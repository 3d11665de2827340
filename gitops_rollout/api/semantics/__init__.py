"""Decide whether two Kubernetes values mean the same, however they are spelled.

Start with `canonical`, which reduces a value to a canonical form, so that `1Gi` equals `1024Mi` and an empty
list equals an absent one. It uses the Go field types in `go_types`, and `scalars` and `quantity` for the
leaves. `changes` lists the differences between two values, and `alignment` pairs the elements of lists.
`crd_schema` loads CRD schemas and strips their defaults, and `crd_validation` checks values against them
(without CEL). `paths` formats field paths, and `memoize` caches results by value. `sops` recognises encrypted
objects. The only I/O is reading bundled JSON data, in `go_types` and `crd_schema`. `go_regexp` checks the
syntax of patterns.

`crd_definition` extracts the schemas from a CRD. `environment_variables` expands the variables in a
container's command, and `flux_variables` those of Flux's `postBuild`. `budget` limits such expansions.
"""
