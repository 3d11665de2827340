"""Read YAML and JSON as Kubernetes does, and write deterministic YAML.

Start with `load`, which turns bytes into `Document`s or raises `Unreadable` (see `load_errors`). It builds on
`composers` and `scalars`. `json_stream` reads JSON files, and `single_document` reads files with one
document. `published_manifest` reads an object of the output branch. `emit` writes YAML that every parser
reads alike, and `ambiguity` detects input on which parsers disagree. `templates` finds unrendered Helm
expressions, and `line_numbers` locates a field in a file. `alias_limits` applies the size limits to YAML that
another program will read. `text_edits` changes a document and keeps its comments. No I/O: all functions take
and return bytes or text.
"""
