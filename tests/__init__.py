"""The tests. Their folders mirror the package; CONTRIBUTING.md explains the others."""

import os
import sys

# Allow bytecode caching. Tests and benchmarks start hundreds of interpreters, and each would recompile the
# package, which takes longer than most commands do.
os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
sys.dont_write_bytecode = False
