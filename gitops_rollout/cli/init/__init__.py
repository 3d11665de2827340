"""The options and the output of the `init` command. The `onboarding` package does its work.

Read them in order: `options` parses the options, `proposing` builds the proposal, and `writing` writes and
commits its files. `printing` then shows the summary and the commands from `next_steps`.

`deployment` handles `--deploy`, and `editor_support` links the files to JSON Schemas. `earlier_run` remembers
a run, so that the next can revise its files.
"""
