"""`init` takes a folder, chart or values file only on evidence, and names each workload that it omits."""

import shutil

import pytest
from hypothesis import HealthCheck, given
from hypothesis import strategies as st

from tests.cli.shell import run
from tests.drawn import drawn
from tests.reconcile.support.specs import config, policy
from tests.setup.specs import (
    AUTOSCALER,
    GRAPH,
    MODEL_ROUTE,
    MODEL_SERVER,
    WEB_APPLICATION,
    http_route,
    serving,
)

pytestmark = pytest.mark.slow


def chart(folder, template, values="image: vllm:1\n"):
    return {
        f"{folder}/Chart.yaml": f"{{apiVersion: v2, name: {folder.rpartition('/')[2]}, version: 0.1.0}}\n",
        f"{folder}/values.yaml": values,
        f"{folder}/templates/main.yaml": template,
    }


LLM = chart("charts/llm", serving("embed", "{{ .Values.image }}"))
OWN_FILES = {
    "k8s/models/chat.yaml": serving(),
    "k8s/routing/route.yaml": f"{MODEL_ROUTE}---\n{MODEL_SERVER}",
    "charts/llm/values-prod.yaml": "image: vllm:2\n",
    **LLM,
}
UNRELATED = [
    lambda folder, name: {f"{folder}/web.yaml": WEB_APPLICATION.replace("web", name)},
    lambda folder, name: {f"{folder}/route.yaml": http_route(name).replace("front", name)},
    lambda folder, name: {f"{folder}/hpa.yaml": AUTOSCALER.replace("chat", name)},
    lambda folder, name: {f"{folder}/prod/config.yaml": config(name)},
    lambda folder, name: {f"{folder}/package.json": f'{{"name": "{name}"}}'},
    lambda folder, name: {f"{folder}/broken.yaml": f"# No ModelServing\n{name}: ["},
    lambda folder, name: {f"{folder}/values-staging.yaml": f"image: {name}\n"},
    lambda folder, name: {**chart(folder, WEB_APPLICATION), f"{folder}/values-dev.yaml": f"image: {name}\n"},
]


def propose(user, *arguments):
    result = user("init", "--dry-run", "-o", "json", *arguments).json
    paths = [path for pipeline in result["settings"]["pipelines"] for path in pipeline["source"]["paths"]]
    return {**result["proposal"], "settings": result["settings"], "paths": paths}


def assert_ignored(user, additions):
    """Assert that `init` writes the same with these (parent folder, builder) additions as without."""
    for entry in user.checkout.iterdir():
        if entry.name != ".git":
            shutil.rmtree(entry)
    user.write(OWN_FILES)
    before = propose(user)
    assert sorted(before["paths"]) == ["k8s/models", "k8s/routing", "releases/prod"]
    for number, (parent, build) in enumerate(additions):
        user.write(build(f"{parent}app-{number}", f"app-{number}"))
    after = propose(user)
    for key in ("settings", "files", "workloads", "evidence", "leftOut", "refused"):
        assert after[key] == before[key]


PARENTS = ["", "k8s/", "charts/", "specs/", "envs/prod/"]


@pytest.mark.usefixtures("tools")
@drawn(8, deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(st.lists(st.tuples(st.sampled_from(PARENTS), st.sampled_from(UNRELATED)), min_size=70, max_size=300))
def test_unrelated_files_change_nothing_that_init_writes(user, additions):
    assert_ignored(user, additions)


@pytest.mark.usefixtures("tools")
def test_five_thousand_unrelated_files_change_nothing_either(user):
    # Eight additions have eleven files.
    assert_ignored(user, [(PARENTS[number % 5], UNRELATED[number % 8]) for number in range(3640)])


@pytest.mark.parametrize(
    ("content", "reason"),
    [
        (MODEL_SERVER, "ModelServer chat leads to chat"),
        (AUTOSCALER, "HorizontalPodAutoscaler chat targets chat"),
        (config("engine"), "ConfigMap engine is read by chat"),
        (policy(), "it has the RolloutPolicy steps"),
        (config("engine", namespace="shop"), None),
        (http_route("storefront"), None),
        (f"{MODEL_SERVER}---\n{http_route('storefront')}", None),
    ],
)
def test_a_folder_is_taken_if_a_reference_leads_to_it_and_nothing_in_it_is_foreign(user, content, reason):
    spec = serving() + "            envFrom: [{configMapRef: {name: engine}}]\n"
    user.write({"models/chat.yaml": spec, "more/objects.yaml": content})
    proposal = propose(user)
    assert proposal["paths"] == ["models", "more"][: 2 if reason else 1]
    assert {found["path"]: found["reason"] for found in proposal["evidence"]}.get("more") == reason
    is_explained = any("more is not taken" in note for note in proposal["assumed"])
    assert is_explained == (reason is None and MODEL_SERVER in content)


@pytest.mark.usefixtures("tools")
@pytest.mark.parametrize(
    ("file", "content", "is_taken"),
    [
        ("charts/llm/values-prod.yaml", "image: vllm:2", True),
        ("deploy/llm/values-prod.yaml", "image: vllm:2", True),
        ("envs/prod/values.yaml", "image: vllm:2\nmodel: large", True),
        ("envs/prod/values.yaml", "image: site:2", False),
        ("deploy/llm/values-prod.yaml", "dashboards: true", False),
        ("charts/site/values-prod.yaml", "image: site:2", False),
        ("charts/llm/ci/test-values.yaml", "image: vllm:2", False),
    ],
)
def test_a_values_file_needs_evidence(user, file, content, is_taken):
    site = chart("charts/site", f"# No ModelServing runs here.\n{WEB_APPLICATION}")
    user.write({**LLM, "charts/llm/values.yaml": "{image: 'vllm:1', model: small}", **site, file: content})
    proposal = propose(user)
    (release,) = (text for text in proposal["files"].values() if "kind: ChartRelease" in text)
    assert (file in release, file in str(proposal["evidence"])) == (is_taken, is_taken)
    assert proposal["leftOut"] == []


@pytest.mark.usefixtures("tools")
@pytest.mark.parametrize(
    ("files", "name", "reason"),
    [
        ({"other/a.yaml": serving("big"), "other/copy/a.yaml": serving("big")}, "big", "defined again"),
        ({"big.yaml": serving("big"), "shop/web.yaml": WEB_APPLICATION}, "big", "also publish shop"),
        ({"a/big.yaml": serving("big"), "a/shop/web.yaml": WEB_APPLICATION}, "big", "also publish a/shop"),
        ({"tests/big.yaml": serving("big")}, "big", "examples or tests"),
        ({"other/big.yaml": serving("big", replicas=-1)}, "big", "it is refused"),
        ({"other/big.yaml.j2": serving("{{ name }}")}, None, "template"),
        ({"specs/small.yaml": serving("small")}, "chat", "outside specs"),
        ({"a/big.yaml": serving("big"), "a/kustomization.yaml": "resources: []"}, "big", "no kustomization"),
        (chart("llm", serving()), "chat", "defines too"),
        (chart("llm", f"{{{{ if .Values.enabled }}}}\n{serving('big')}{{{{ end }}}}"), None, "renders no"),
    ],
)
def test_a_workload_that_is_left_out_is_named_with_the_reason(user, files, name, reason):
    user.write({"models/chat.yaml": serving(), **files})
    (left_out,) = propose(user)["leftOut"]
    assert (left_out["name"], reason in left_out["reason"]) == (name, True), left_out
    assert reason in " ".join(user("init", "--dry-run").out.split())


def test_the_autoscaler_of_a_graph_is_found_through_its_adapter(user):
    autoscaler = AUTOSCALER.replace("workload.serving.volcano.sh", "nvidia.com").replace(
        "ModelServing, name: chat", "DynamoGraphDeploymentScalingAdapter, name: chat-frontend"
    )
    user.write({"models/chat.yaml": GRAPH, "scaling/chat.yaml": autoscaler})
    assert propose(user)["paths"] == ["models", "scaling"]


def test_a_folder_is_not_dropped_for_its_subfolder(user):
    user.write({"models/a.yaml": serving("large"), "models/test/b.yaml": serving("tiny")})
    proposal = propose(user)
    assert (proposal["paths"], len(proposal["workloads"])) == (["models"], 2)


@pytest.mark.usefixtures("tools")
def test_a_chart_that_needs_values_is_not_reported_as_no_workload(user):
    user.write(chart("llm", serving(image="{{ .Values.engine.image }}")))
    proposal = propose(user)
    assert [left_out["path"] for left_out in proposal["leftOut"]] == ["llm"]
    assert "No model server" not in str(proposal["found"])
    refused = run("init", "--commit")
    assert refused.code == 2
    assert "what to do. llm: its chart is refused" in " ".join(refused.err.split())


def test_a_readable_example_beats_a_template_elsewhere(user):
    user.write({"examples/chat.yaml": serving(), "ci/smoke.yaml": serving("${NAME}")})
    proposal = propose(user)
    assert (proposal["paths"], [left["path"] for left in proposal["leftOut"]]) == (["examples"], ["ci"])
