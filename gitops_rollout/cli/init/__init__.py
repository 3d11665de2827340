"""The terminal side of the `init` command. `setup.init` does its work.

`options` parses the options, and `printing` shows the summary and the next steps.
"""
