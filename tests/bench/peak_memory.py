"""Measure the peak memory of `gitops-rollout run`: `python -m tests.bench.peak_memory [SPECS]`.

The service starts with an empty cache, publishes all specs, and then opens a gate for one change. Meanwhile
its metrics are scraped and the dashboard's list is loaded.

The figures are resident memory, with the image's `MALLOC_` variables. The service polls, is scraped and
serves its dashboard every 5 seconds. The sum with git varies with the processes that happen to run together.
"""

import json
import subprocess
import sys
import tempfile
import time
from contextlib import suppress
from pathlib import Path

import requests

from tests.bench.measuring import (
    check_limit,
    image_environment,
    print_comparison_header,
    print_row,
    watch_memory,
)
from tests.bench.run import build, spec, spec_path
from tests.gitrepo import commit_files
from tests.servers.ports import reserve_port


def use_service(service, url, source):
    def load(path):
        response = requests.get(url + path, timeout=60)
        response.raise_for_status()
        return response.text

    def wait_for_metric(text):
        metrics = ""
        while text not in metrics:
            time.sleep(5)
            assert service.poll() is None
            with suppress(requests.ConnectionError):
                metrics = load("/metrics")
                load("/")
            assert "rollout_pipeline_failing" not in metrics

    wait_for_metric('result="rested"')
    commit_files(source, "main", {spec_path(0): spec(0, "1.1")})
    wait_for_metric("rollout_gate_age_seconds")
    load("/rollouts/default/team-0/ms/model-0")


def print_rows(size=10_000):
    with tempfile.TemporaryDirectory() as folder, reserve_port() as port:
        bench, config, address = build(Path(folder), size), Path(folder, "settings.yaml"), f"127.0.0.1:{port}"
        pipeline = {"source": {"url": str(bench.source)}, "output": {"url": str(bench.output)}}
        settings = {
            "cache": bench.settings.cache,
            "listen": address,
            "interval": "5s",
            "pipelines": [pipeline],
        }
        config.write_text(json.dumps(settings))
        command = [sys.executable, "-m", "gitops_rollout", "run", "--config", config]
        with subprocess.Popen(
            command, env=image_environment(), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL
        ) as service:
            try:
                memory = watch_memory(
                    service.pid, lambda: use_service(service, f"http://{address}", bench.source)
                )
            finally:
                service.terminate()
    for subject, peak in (("peak memory", memory.alone), ("peak memory with git", memory.with_children)):
        print_row(f"{subject}, {size:,} specs", "", f"{peak:.1f} MB", "", "", check_limit(peak, 280, " MB"))


if __name__ == "__main__":
    print_comparison_header()
    print_rows(*map(int, sys.argv[1:]))
