"""Make text safe and readable before it is shown to users.

`masking` hides credentials in values and messages. `markdown` escapes untrusted text for pull requests and
commit messages. `wording` formats counts and lists, and `changed_lines` the lines that differ between two
texts. `controls` removes control characters, and `decoding` turns bytes into text. No I/O.
"""
