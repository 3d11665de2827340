"""Run one pass in a separate process, so that a test can kill it.

Usage: `python -m tests.cluster.pass_at SETTINGS_JSON ISO_TIME`.
"""

import json
import sys
from datetime import datetime

from gitops_rollout.api.settings.parsing import read_settings
from gitops_rollout.service.pipeline.runner import open_pipeline

if __name__ == "__main__":
    settings_json, now = sys.argv[1:]
    settings = read_settings(json.loads(settings_json))
    print("begins", flush=True)
    with open_pipeline(settings, settings.pipelines[0]) as pipeline:
        pipeline.run_pass(datetime.fromisoformat(now))
