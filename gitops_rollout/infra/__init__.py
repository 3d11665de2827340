"""Building blocks for I/O, which know nothing of rollouts.

`git` runs Git, `net` sends HTTP requests and reads secrets, and `cache` stores disposable data. `ports` has
the protocols of the outside systems, behind which the rest of the program does its I/O.
"""
