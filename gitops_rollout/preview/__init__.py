"""Show the effect of a change before it is merged.

`diff` does the work of the commands `diff` and `validate`, and `simulate` runs a whole rollout in memory.
`forge.previews` posts both on a pull request.
"""
