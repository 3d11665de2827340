"""The probe outside a rollout: the same tests, sent to servers that a person names by URL.

- `run` is the sequence.
- `servers` reads a URL and says why a server cannot be probed. `risks` finds what could crash it.
- `settings` reads the probe's settings, and `recording_file` holds a server's answers.
- `result` is the outcome, also as JSON and Markdown.
"""
