"""The command line: parse the arguments, run a command, print the result, and set the exit code.

Start at `app`, the root Typer application, which lists every command and imports it only when it runs. The
commands are declared in `commands`, with `decorators` for their shared options. `handlers` carries them out,
and their shared output code is in `printing`. `init` and `install` have the terminal side of those commands,
and `help_page` lays out `--help`. `startup` tunes the interpreter for the imports.

`options` and `exit_codes` are shared by all commands. `selection` turns options into a `SelectedPipeline` or
`SelectedWorkload` (see `selected`), with help from `pipeline_search` and `user_token`; `workload_lookup`
finds that workload in a report, and `workload_names` matches the name as typed. The files that `diff` and
`validate` are given are read by `read_side`, in `preview.diff`, with the settings that `local_settings`
chooses. `working_tree` supplies uncommitted files, and `schema_options` reads `--crd` and `--relax-rule`.
`input_files` reads the files of other commands. `named_programs` decides whether the settings' programs run.
`audit_log` reads the events that `history` lists.

A command that changes a rollout goes through `command_runner` to `delivery`, which publishes it with a local
pass or sends it to the service as a pull request comment. `approval` merges gates, and `fallback_cache` lets
these commands run while the service holds the cache. `source_commit` commits in the user's checkout, as
`retiring` does for a hand-over, and `source_delivery` pushes that or opens its pull request.
`installed_accounts` finds what is left after leaving. Nearly all modules do I/O.
"""
