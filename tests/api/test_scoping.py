"""`matchLabels` reaches every selector of a query, and changes nothing else."""

import promql_parser
import pytest

from gitops_rollout.api.errors import BadSettings, NoAnswer
from gitops_rollout.api.metrics.scoping import scope_query
from gitops_rollout.api.settings.integrations import MetricsSettings
from gitops_rollout.api.settings.parsing import read_settings
from gitops_rollout.api.settings.shared_metrics import list_metric_rivals
from gitops_rollout.checks.metrics.prometheus_client import PrometheusClient
from tests.checks.metrics.support.vllm_history import NOON

EU = (("cluster", "eu"),)


# ¹ stands for a new selector with the label, and ² for the label in an existing one.
@pytest.mark.parametrize(
    "marked",
    [
        "up¹",
        'vllm:x{a="b"²}[5m] offset -1h30m',
        '{__name__=~"a|b"²} / {"a.b", "c.d"="e"²}',
        "sum by (cluster, job) (rate(a¹[5m:30s] @ end())) / on (job) group_left (pod) SUM(b¹) WITHOUT (c)",
        "a¹ * ignoring () group_right b¹ > bool 1e-3 AND c¹ unless(d¹) or e¹ atan2 f¹",
        "a¹ + fill(0) b¹ - Inf * NaN ^ 0x1F % .5",
        "sum¹ + offset¹ offset 5m + start¹ + info¹ + order¹ or android¹ + boolean¹ + :a¹",
        r"""label_replace(a{b="}\"{", c='cluster="x" or #'²}, "up", `#{d}`, "", "")""",
        'a{subcluster="x",b="cluster"²}',
        "topk(3, -a¹) or vector(time())",
    ],
)
def test_every_selector_gets_the_label(marked):
    query = marked.replace("¹", "").replace("²", "")
    scoped = scope_query(query, EU)
    assert scoped == marked.replace("¹", '{cluster="eu"}').replace("²", ',cluster="eu"')
    promql_parser.parse(scoped)


@pytest.mark.parametrize(
    ("query", "scoped"),
    [
        ('a # b{"\n {c="d", # }\n} + e {}', 'a{c="d",cluster="eu",region="w"} + e{cluster="eu",region="w"}'),
        ('a{cluster=~".*"}', 'a{cluster=~".*",region="w"}'),
        ('a{"cluster"="us" or region=""}', 'a{"cluster"="us",region="w" or region="",cluster="eu"}'),
    ],
)
def test_a_selector_keeps_its_own_matcher_of_a_label(query, scoped):
    assert scope_query(query, (*EU, ("region", "w"))) == scoped


def test_a_value_stays_text():
    value = 'a"} or up{b="\\\n`é'
    (matcher,) = promql_parser.parse(scope_query("up", (("cluster", value),))).matchers.matchers
    assert matcher.value.encode("latin-1").decode() == value  # the parser takes each byte for a character


@pytest.mark.parametrize("query", ['a{b="c"', "a default b", "a\\-b", "WITH (f = a) f"])
def test_a_query_that_cannot_be_scoped_is_not_sent(query):
    client = PrometheusClient(MetricsSettings(url="http://127.0.0.1:1", match_labels=EU), 1)
    with pytest.raises(NoAnswer, match="matchLabels cannot be added"):
        client.at(query, [NOON])


def pipeline(name, context=None, **metrics):
    cluster = {"cluster": {"context": context}} if context else {}
    places = {"source": {"url": "/specs"}, "output": {"url": f"/{name}"}}
    return {"name": name, **places, "metrics": {"url": "http://prometheus", **metrics}, **cluster}


@pytest.mark.parametrize("label", ["a-b", 'a="b",c', "", "1a", "__name__", "namespace", "pod"])
def test_unusable_label_names_are_refused(label):
    with pytest.raises(BadSettings, match="matchLabels"):
        read_settings({"pipelines": [pipeline("a", matchLabels={label: "x"})]})


@pytest.mark.parametrize(
    ("own", "other", "is_rival"),
    [
        ({}, {}, True),
        ({"context": "a"}, {"context": "b"}, True),
        ({"context": "a"}, {"context": "a"}, False),
        ({}, {"url": "http://other"}, False),
        ({}, {"headers": {"X-Scope-OrgID": "b"}}, False),
        ({}, {"matchLabels": {"cluster": "b"}}, True),
        ({"matchLabels": {"cluster": "a"}}, {}, False),
        ({"matchLabels": {"env": "prod"}}, {"matchLabels": {"env": "prod", "cluster": "b"}}, True),
    ],
)
def test_a_rival_shares_the_prometheus_but_not_the_cluster(own, other, is_rival):
    settings = read_settings({"pipelines": [pipeline("a", **own), pipeline("b", **other)]})
    assert bool(list_metric_rivals(settings, settings.pipelines[0])) is is_rival
