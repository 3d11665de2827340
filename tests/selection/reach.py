"""Report the lines and branches of the package that a process executes.

coverage.py can tell tests apart only with its tracing core, which slows them down several times and so
distorts their CPU time. With `sys.monitoring`, each line and branch costs one call for each test.
"""

import inspect
import os
import sys
from pathlib import Path

_PACKAGE = f"{Path(__file__).resolve().parents[2] / 'gitops_rollout'}{os.sep}"


def watch(report):
    """Call `report` once for each line and branch, and once more after `sys.monitoring.restart_events()`."""
    monitoring = sys.monitoring
    events = monitoring.events
    tool = monitoring.COVERAGE_ID

    def enter_function(code, _offset):
        # The bodies of modules and classes run on import, so they say nothing about a test.
        if code.co_filename.startswith(_PACKAGE) and code.co_flags & inspect.CO_OPTIMIZED:
            monitoring.set_local_events(tool, code, events.LINE | events.BRANCH_LEFT | events.BRANCH_RIGHT)
        return monitoring.DISABLE

    def enter_line(code, line):
        report(f"{code.co_filename.removeprefix(_PACKAGE)}:{line}")
        return monitoring.DISABLE

    def take_branch(code, origin, target):
        report(f"{code.co_filename.removeprefix(_PACKAGE)}:{code.co_firstlineno}:{origin}>{target}")
        return monitoring.DISABLE

    monitoring.use_tool_id(tool, "reach")
    monitoring.register_callback(tool, events.PY_START, enter_function)
    monitoring.register_callback(tool, events.LINE, enter_line)
    monitoring.register_callback(tool, events.BRANCH_LEFT, take_branch)
    monitoring.register_callback(tool, events.BRANCH_RIGHT, take_branch)
    monitoring.set_events(tool, events.PY_START)
