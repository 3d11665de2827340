"""A ModelRoute that Kthena would refuse is not published, whether or not a rollout names it."""

import pytest

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.semantics.go_regexp import go_regexp_error
from tests.workloads.routes.kthena.files import EXAMPLE, with_spec
from tests.workloads.routes.kthena.source import CHAT, KEY, read_source

CLOUD = {"externalModelProviderName": "cloud"}


def rule(*targets, **match):
    return {"rules": [{"modelMatch": match, "targetModels": list(targets)}]}


@pytest.mark.parametrize(
    ("spec", "path"),
    [
        (rule(CHAT, uri={"regex": "/v1/(chat"}), "modelMatch.uri.regex"),
        (rule(CHAT, headers={"tier": {"regex": "(?!free)"}}), "headers[tier].regex"),
        (rule(CHAT, headers={"beta": {"exact": True}}), "headers[beta].exact"),
        (rule(CHAT, {"modelServerName": ""}), "targetModels[1].modelServerName"),
        (rule(CHAT | CLOUD), "targetModels[0].modelServerName"),
        (rule(CHAT, CLOUD), "targetModels[1].modelServerName"),  # beside loraAdapters
        (rule({**CHAT, "weight": "50"}), "targetModels[0].weight"),
        (rule({**CHAT, "weight": 0}), "rules[0].targetModels"),
        (rule(), "rules[0].targetModels"),
        ({"rules": [None]}, "spec.rules[0]"),
        ({"loraAdapters": [""]}, "spec.loraAdapters[0]"),
        ({"modelName": "", "loraAdapters": []}, "spec.modelName"),
        ({"rateLimit": {"unit": "week"}}, "spec.rateLimit.unit"),
    ],
)
def test_invalid_route_is_refused_at_its_field(spec, path):
    source = read_source(with_spec(EXAMPLE, "route.yaml", **spec))
    (problem,) = source.problems
    assert (problem.file, problem.path[-len(path) :]) == ("route.yaml", path)
    assert [key.kind for key in source.refused_objects] == ["ModelRoute"]
    assert source.policy(KEY).problems


def test_external_provider_needs_a_kthena_that_has_them():
    files = with_spec(EXAMPLE, "route.yaml", loraAdapters=None, **rule(CHAT, CLOUD))
    assert [len(read_source(files, kthena).problems) for kthena in (Kthena.V1_0, Kthena.V1_1, None)] == [
        1,
        0,
        0,
    ]
    (kept,) = read_source(files).policy(KEY).policy.gateway.rules
    assert kept["targetModels"][1] == {**CLOUD, "weight": 100}


def test_patterns_follow_go_and_not_python():
    valid = r"\pL\p{Greek}\z a(?i)b (?U)a+? (?<v>a) \Q(\E [[:alpha:]] []a-] [\d-z] ^* a{,2} \x{1F600} \012"
    invalid = (
        r"(?=a) (?<!a)b (a)\1 a++ (?>a) \Z \e (?x)a a{1001} (a{40}){40} a{2,1} * a|? [z-a] [a a) [[:a:]]"
    )
    assert [pattern for pattern in valid.split() if go_regexp_error(pattern)] == []
    assert [pattern for pattern in invalid.split() if not go_regexp_error(pattern)] == []
