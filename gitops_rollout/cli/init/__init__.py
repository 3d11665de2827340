"""The terminal side of the `init` command. `setup.init` does its work.

`options` declares the options, `option_values` parses them, and `printing` shows the summary and the next
steps.
"""
