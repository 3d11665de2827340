"""The presets measure the same on a real VictoriaMetrics, with its default settings, as on Prometheus."""

import json
import time
from dataclasses import replace
from datetime import UTC, datetime

import pytest

from gitops_rollout.api.settings.integrations import MetricsSettings
from gitops_rollout.checks.metrics.evaluate import evaluate_check
from gitops_rollout.checks.metrics.prometheus_client import PrometheusClient
from gitops_rollout.planner.state.metric_window import Soak
from gitops_rollout.source.derivation.checks import Checks
from tests.bench.checks import parse_check
from tests.checks.metrics.support.engine_series import REVISIONS, START, subject
from tests.drawn import LONG
from tests.servers import prometheus, victoria_metrics

pytestmark = pytest.mark.real
VANISHING = {"VLLM-unscraped", "DYNAMO-empty"}
"""Backfilled series have no staleness markers, so the servers notice their end at different times."""


@pytest.fixture(scope="module")
def clients(tmp_path_factory):
    history = {}
    for revision, metrics in REVISIONS.items():
        for series, value in metrics.items():
            name, labels = series.split(" ")
            labels = f'namespace="serving",pod="{revision}",gitops_rollout_io_revision="{revision}",{labels}'
            history[f"{name}{{{labels.rstrip(',')}}}"] = [
                (START + second - 1, value(second))
                for second in range(0, 601, 30)
                if value(second) is not None
            ]
    folder = tmp_path_factory.mktemp("both")
    with prometheus.serve(folder, history) as first, victoria_metrics.serve(folder, history) as second:
        yield [PrometheusClient(MetricsSettings(url=url), 20) for url in (first, second)]


def flatten(result):
    return {
        (series.labels.get("part"), series.labels.get("le"), second - START): round(value, 4)
        for series in result
        for second, value in series.samples
    }


@pytest.mark.parametrize("revision", sorted(REVISIONS.keys() - VANISHING)[:: 1 if LONG else 4])
def test_every_query_has_the_same_values(clients, revision):
    asked = []

    def ask_both(query, moments):
        expected, found = (client.at(query, moments) for client in clients)
        assert flatten(found) == flatten(expected), query
        asked.append(query)
        return expected

    compared = replace(subject(revision), stable=subject(f"{revision.partition('-')[0]}-good"))
    soak = Soak(compared, (), 600, START, START, START + 600, weight=50)
    for check in Checks(compared.engine).to_json():
        evaluate_check(parse_check(json.dumps(check)), soak, ask_both)
    assert asked


def test_the_newest_slices_are_not_copies_of_an_older_one(tmp_path):
    now = int(time.time())
    history = {"age": [(now - age, age) for age in range(900, -1, -5)]}
    with victoria_metrics.serve(tmp_path, history) as url:
        client = PrometheusClient(MetricsSettings(url=url), 20)
        for ages in (range(900, -1, -15), [0]):
            (series,) = client.at("age", [datetime.fromtimestamp(now - age, UTC) for age in ages])
            assert series.samples == tuple((now - age, age) for age in ages)
