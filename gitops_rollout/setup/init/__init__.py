"""Write the proposal of `init` into the user's checkout.

`proposing` builds the proposal, `writing` writes and commits its files, and `next_steps` lists the commands
to run afterwards. `deployment` handles `--deploy`, and `editor_support` links the files to JSON Schemas.
`earlier_run` remembers a run, so that the next can revise its files.
"""
