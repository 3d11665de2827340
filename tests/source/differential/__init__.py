"""Compare the objects that a pipeline reads with those that the real Flux and Argo CD apply.

`cases` holds the inputs. `test_real_tools` applies them with the real controllers and compares the result
with `recorded/`, which `make test-differential RECORD=1` rewrites. `test_replay` needs only that folder.
"""
