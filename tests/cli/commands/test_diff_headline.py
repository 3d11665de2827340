"""Every model server gets a headline in `diff`, and nothing else raises its alarm."""

from pathlib import Path

import pytest
import yaml

from tests import gitrepo
from tests.cli.shell import run
from tests.cli.support.own_repositories import (
    CHART,
    FLUX,
    REMOTE,
    application,
    changes,
    config_map,
    document,
    flux,
    helm_release,
    source,
)
from tests.cli.support.plain_servers import PROBE, server, website
from tests.reconcile.support.specs import serving

slow = pytest.mark.slow
ALL_CLEAR = "No model server restarts"
KSERVE = "serving.kserve.io/v1beta1"
GPU = {"limits": {"nvidia.com/gpu": 2}}


def pod(tag):
    engine = {"name": "main", "image": f"own:{tag}", "resources": GPU}
    return {"spec": {"containers": [engine | yaml.safe_load(PROBE)]}}


def stateful_set(tag, replicas):
    return document("apps/v1", "StatefulSet", "chat", spec={"replicas": replicas, "template": pod(tag)})


def groups(tag, replicas):
    return {"replicas": replicas, "leaderWorkerTemplate": {"size": 3, "workerTemplate": pod(tag)}}


def leader_worker_set(tag, replicas):
    return document("leaderworkerset.x-k8s.io/v1", "LeaderWorkerSet", "chat", spec=groups(tag, replicas))


def disaggregated_set(tag, replicas):
    roles = [{"name": "prefill", "spec": groups("v1", 2)}, {"name": "decode", "spec": groups(tag, 2)}]
    spec = {"slices": replicas, "roles": roles}
    return document("disaggregatedset.x-k8s.io/v1", "DisaggregatedSet", "chat", spec=spec)


def inference_service(tag, replicas, **metadata):
    model = {"runtime": "engine", "storageUri": f"s3://weights/{tag}"}
    value = yaml.safe_load(document(KSERVE, "InferenceService", "chat"))
    value["metadata"] |= metadata
    value["spec"] = {"predictor": {"minReplicas": replicas, "model": model}}
    return yaml.safe_dump(value)


def runtime(tag):
    return document(KSERVE, "ServingRuntime", "engine", **pod(tag))


def llm_service(tag, replicas):
    spec = {"replicas": replicas, "parallelism": {"data": 8, "dataLocal": 2}}
    spec |= {"template": pod(tag)["spec"], "worker": pod(tag)["spec"]}
    return document(KSERVE, "LLMInferenceService", "chat", spec=spec)


KINDS = [
    (stateful_set, 1, 2, "It is down meanwhile"),
    (leader_worker_set, 3, 6, "It is down meanwhile"),
    (disaggregated_set, 12, 24, "No downtime"),
    (inference_service, 1, 2, "No downtime, but the update needs spare GPUs"),
    (llm_service, 4, 8, "It is down meanwhile"),
]


@pytest.mark.parametrize(("write", "pods", "gpus", "downtime"), KINDS)
def test_a_restart_of_any_kind_has_its_pods_gpus_and_downtime(headline, write, pods, gpus, downtime):
    code, line = headline({"a.yaml": write("v1", 1), "b.yaml": runtime("v1")}, {"a.yaml": write("v2", 1)})
    assert (code, line.startswith("`chat` restarts for a change of `")) == (4, True)
    assert line.endswith(f"({pods} pod{'s' * (pods > 1)}, {gpus} GPUs). {downtime}")


def test_a_model_on_an_unknown_claim_may_be_down(headline):
    before, after = (inference_service(tag, 1).replace("s3://", "pvc://") for tag in ("v1", "v2"))
    _, line = headline({"a.yaml": before, "b.yaml": runtime("v1")}, {"a.yaml": after})
    assert line.endswith("Downtime is possible")


@pytest.mark.parametrize(("write", "gpus"), [(row[0], row[2]) for row in KINDS])
def test_scaling_any_kind_up_restarts_nothing(headline, write, gpus):
    code, line = headline({"a.yaml": write("v1", 1), "b.yaml": runtime("v1")}, {"a.yaml": write("v1", 2)})
    assert (code, line.startswith(f"{ALL_CLEAR}. `chat` is scaled"), f"+{gpus} GPUs" in line) == (
        0,
        True,
        True,
    )


@pytest.mark.parametrize(("partition", "expected"), [(1, [("chat", "RESTART", 2, 4)]), (4, [])])
def test_a_lower_partition_restarts_pods(edit, partition, expected):
    before, after = (
        stateful_set("v1", 4) + f"  updateStrategy: {{rollingUpdate: {{partition: {each}}}}}"
        for each in (3, partition)
    )
    assert changes(edit({"a.yaml": before}, {"a.yaml": after})) == expected


STOPPED = inference_service("v1", 1, annotations={"serving.kserve.io/stop": "true"})


@pytest.mark.parametrize(
    ("before", "after"),
    [
        (server(), server(replicas=0)),
        (server(), server("v2", replicas=0)),
        (serving(), serving(replicas=0)),
        (leader_worker_set("v1", 2), leader_worker_set("v1", 0)),
        (inference_service("v1", 1), STOPPED),
    ],
    ids=["Deployment", "with an image", "ModelServing", "LeaderWorkerSet", "InferenceService"],
)
def test_scaling_to_zero_is_an_outage(headline, before, after):
    code, line = headline({"a.yaml": before}, {"a.yaml": after})
    assert (code, line.startswith("`chat` is scaled to zero and stops serving")) == (4, True)


def test_starting_a_stopped_server_with_a_new_image_restarts_nothing(headline):
    expected = f"{ALL_CLEAR}. `chat` is scaled (+1 pod, +2 GPUs)"
    assert headline({"a.yaml": server(replicas=0)}, {"a.yaml": server("v2", 1)}) == (0, expected)


def test_a_rebuilt_image_without_a_gpu_is_a_server(headline):
    before, after = (
        server(tag, 1, image="own/ollama-ubi", spec="strategy: {type: Recreate}").replace(
            "nvidia.com/gpu", "cpu"
        )
        for tag in ("v1", "v2")
    )
    expected = "`chat` restarts for a change of `image` (1 pod). It is down meanwhile"
    assert headline({"a.yaml": before}, {"a.yaml": after}) == (4, expected)


@pytest.mark.parametrize(
    ("field", "expected"),
    [
        ("url", "may restart for a change of `url`"),
        ("image", "restarts for a change of `image`. Downtime is possible"),
    ],
)
def test_an_unknown_operators_server_is_judged_by_the_fields_name(headline, field, expected):
    before, after = (document("kubeai.org/v1", "Model", "chat", spec={field: value}) for value in "ab")
    assert headline({"a.yaml": before}, {"a.yaml": after}) == (4, f"`chat` {expected}")


def test_an_autoscalers_minimum_is_counted(edit):
    spec = {"scaleTargetRef": {"kind": "Deployment", "name": "chat"}, "minReplicas": 3}
    autoscaler = document("autoscaling/v2", "HorizontalPodAutoscaler", "chat", spec=spec)
    result = edit({"a.yaml": server(replicas="null"), "b.yaml": autoscaler}, {"a.yaml": server("v2", "null")})
    assert changes(result) == [("chat", "RESTART", 3, 6)]


@pytest.mark.parametrize(
    "more", [{}, {"specs/policy.yaml": "# gitops-rollout.io/v1"}], ids=["alone", "pipeline"]
)
def test_a_runtime_in_another_folder_restarts_its_models(headline, more):
    before = {"models/a.yaml": inference_service("v1", 2), "runtimes/a.yaml": runtime("v1"), **more}
    code, line = headline(before, {"runtimes/a.yaml": runtime("v2")})
    assert (code, line.startswith("`chat` restarts for a change of `image` (2 pods, 4 GPUs)")) == (4, True)


def test_a_runtime_without_a_known_model_may_restart_one(headline):
    expected = "A model server may restart or fail: `ServingRuntime/engine` changes"
    assert headline({"a.yaml": runtime("v1")}, {"a.yaml": runtime("v2")}) == (4, expected)


def service(app):
    return document("v1", "Service", "chat", spec={"selector": {"app": app}})


def secret(kind="Secret"):
    return document("v1" if kind == "Secret" else "external-secrets.io/v1", kind, "login")


@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [
        (service("chat"), None, "`Service/chat` is removed"),
        (service("chat"), service("other"), "`Service/chat` changes"),
        (secret(), None, "`Secret/login` is removed"),
        (secret(), secret("ExternalSecret"), ""),
        (service("web"), None, ""),
    ],
    ids=["Service", "selector", "Secret", "replaced Secret", "another Service"],
)
def test_a_server_that_loses_an_object_raises_the_alarm(headline, before, after, expected):
    chat = server(pod="imagePullSecrets: [{name: login}]")
    result = headline({"llm/a.yaml": chat, "shared/b.yaml": before}, {"shared/b.yaml": after})
    assert result == ((4, f"A model server may restart or fail: {expected}") if expected else (0, ALL_CLEAR))


def remote(chart, version="1.0.0", **values):
    helm = {"valuesObject": values}
    return application(name=chart, **REMOTE | {"chart": chart}, targetRevision=version, helm=helm)


def mail_application(revision):
    helm = {"valuesObject": {"ingress": {"path": "/"}, "mount": {"path": "/models"}}}
    return application(name="mail", path="elsewhere", targetRevision=revision, helm=helm)


TEMPLATE = yaml.safe_load(application(name="addons", path="{{values.path}}"))
BY_CLUSTER = document(
    "argoproj.io/v1alpha1",
    "ApplicationSet",
    "addons",
    spec={"generators": [{"clusters": {}}], "template": TEMPLATE},
)
UNRELATED = {
    "image": ({"web/a.yaml": website()}, {"web/a.yaml": website("v2")}),
    "removal": ({"web/a.yaml": website()}, {"web/a.yaml": None}),
    "broken file": ({"web/a.yaml": website()}, {"web/a.yaml": website() + "  - ["}),
    "chart": ({"apps/a.yaml": remote("ingress")}, {"apps/a.yaml": remote("ingress", "2.0.0")}),
    "client of an engine": (
        {"apps/a.yaml": remote("litellm", model_list=["http://vllm/a"])},
        {"apps/a.yaml": remote("litellm", model_list=["http://vllm/b"])},
    ),
    "chart in another repository": (
        {"apps/a.yaml": mail_application("v1")},
        {"apps/a.yaml": mail_application("v2")},
    ),
    "file below a variable path": (
        {"apps/a.yaml": BY_CLUSTER, "alerts/a.yaml": "repeat: 1h"},
        {"alerts/a.yaml": "repeat: 2h"},
    ),
    "values": ({"mail/values.yaml": "tag: v1"}, {"mail/values.yaml": "tag: v2"}),
}


@pytest.mark.parametrize("case", UNRELATED)
def test_other_applications_are_reported_only_with_all(headline, case):
    before, after = UNRELATED[case]
    assert headline({"llm/a.yaml": server(), **before}, after) == (0, ALL_CLEAR)
    assert run("diff", "-o", "markdown").out.endswith("<!-- gitops-rollout: nothing to report -->\n")
    wide = run("diff", "--all", "--exit-code", "-o", "json")
    assert (wide.code != 0, bool(wide.json["objects"] or wide.json["notCompared"])) == (True, True)


@pytest.mark.parametrize("more", [{}, {"apps/a.yaml": application(path="specs")}], ids=["plain", "Argo CD"])
def test_the_problems_of_an_unchanged_file_are_not_the_commits(edit, more):
    before = {"specs/a.yaml": serving(), "specs/b.yaml": serving("big", replicas=-1), **more}
    result = edit(before, {"specs/a.yaml": serving(image="engine:2")})
    assert (result.code, result.json["errors"], changes(result)) == (4, [], [("chat", "RESTART", 4, 0)])


def template_values(tag="v1", replicas=1, web="v1", host="a"):
    engine = {"image": {"repository": "own", "tag": tag}, "resources": GPU}
    controllers = {
        "main": {"replicas": replicas, "strategy": "Recreate", "containers": {"app": engine}},
        "web": {"containers": {"app": {"image": {"repository": "nginx", "tag": web}}}},
    }
    return remote("generic", controllers=controllers, ingress={"host": host})


@pytest.mark.parametrize(
    ("after", "code", "expected"),
    [
        (template_values(tag="v2"), 4, "`generic` restarts for a change of `image`. It is down meanwhile"),
        (template_values(replicas=0), 4, "`generic` is scaled to zero and stops serving"),
        (template_values(replicas=2), 0, f"{ALL_CLEAR}. `generic` is scaled"),
        (template_values(web="v2"), 4, "`generic` may restart for a change of `image`"),
        (template_values(host="b"), 0, ALL_CLEAR),
        (None, 4, "`generic` is removed"),
    ],
    ids=["image", "zero", "count", "other pod", "ingress", "removal"],
)
def test_a_remote_chart_is_judged_by_its_values(headline, after, code, expected):
    assert headline({"apps/a.yaml": template_values()}, {"apps/a.yaml": after}) == (code, expected)


@pytest.mark.parametrize(("values", "code"), [("# newer\nimage: {tag: v1}", 0), ("image: {tag: v2}", 4)])
def test_a_comment_in_a_remote_charts_values_changes_nothing(headline, values, code):
    helm = {"valueFiles": ["$values/envs/a.yaml"]}
    chat = application({"ref": "values"}, **REMOTE | {"chart": "ollama"}, targetRevision="1.0.0", helm=helm)
    result, line = headline({"apps/a.yaml": chat, "envs/a.yaml": "image: {tag: v1}"}, {"envs/a.yaml": values})
    assert (result, line.startswith("`chat` restarts" if code else ALL_CLEAR)) == (code, True)


def test_a_harmless_name_within_a_pods_field_is_a_change(headline):
    before, after = ({"a.yaml": remote("vllm", env={"strategy": value})} for value in "ab")
    assert headline(before, after)[0] == 4


def test_a_remote_charts_other_values_are_hidden(edit):
    def files(word):
        values = {"image": {"tag": word[-1], "login": word}}
        release = helm_release("1.0.0", values=values, valuesFrom=[{"kind": "Secret", "name": "login"}])
        login = document("v1", "Secret", "login", stringData={"version": word})
        return {"llm/a.yaml": release, "llm/b.yaml": login}

    repository = {"cluster/charts.yaml": source("HelmRepository", url=REMOTE["repoURL"])}
    edit(FLUX | repository | files("hunter1"), files("hunter2"))
    printed = run("diff", "-o", "markdown").out
    assert ("image/tag: 1 → 2" in printed, "hunter" in printed) == (True, False)


def test_reloader_may_restart_the_server_of_a_remote_chart(edit):
    values = {"annotations": {"reloader.stakater.com/auto": "true"}, "volume": {"name": "settings"}}
    before = {**FLUX, "llm/a.yaml": helm_release("1.0.0", values=values), "llm/b.yaml": config_map(a="1")}
    before["cluster/charts.yaml"] = source("HelmRepository", url=REMOTE["repoURL"])
    result = edit(before, {"llm/b.yaml": config_map(a="2")})
    assert (result.code, result.json["notCompared"]) == (4, ["llm/a.yaml"])


SETTINGS = {
    **CHART,
    **FLUX,
    "cluster/settings.yaml": flux("./settings").replace("name: apps", "name: settings"),
    "llm/chat.yaml": helm_release(valuesFrom=[{"kind": "ConfigMap", "name": "settings"}]),
}


@slow
def test_values_from_another_folder_are_rendered(edit):
    before, after = (
        {"settings/a.yaml": config_map(**{"values.yaml": f"tag: {tag}"})} for tag in ("v1", "v2")
    )
    result = edit(SETTINGS | before, after)
    assert (changes(result), result.json["notCompared"]) == ([("chat", "RESTART", 4, 8)], [])


@slow
def test_values_that_were_not_found_do_not_count_as_unchanged(edit):
    generator = {"name": "settings", "files": ["values.yaml"], "options": {"disableNameSuffixHash": True}}
    kustomization = yaml.safe_dump({"namespace": "ai", "configMapGenerator": [generator]})
    before = {**SETTINGS, "settings/kustomization.yaml": kustomization, "settings/values.yaml": "tag: v1"}
    result = edit(before, {"settings/values.yaml": "tag: v2"})
    assert (result.code, result.json["notCompared"]) == (4, ["llm/chat.yaml"])


APP_OF_APPS = {
    **CHART,
    "root/Chart.yaml": "{apiVersion: v2, name: root, version: 1.0.0}",
    "root/values.yaml": "{tag: v1, apps: [chat]}",
    "root/templates/apps.yaml": "{{- range .Values.apps }}\n---\n"
    + application(name="{{ . }}", path="chart", helm={"values": "tag: {{ $.Values.tag }}"})
    + "{{- end }}\n",
}


@slow
@pytest.mark.parametrize("root", [{}, {"root.yaml": application(name="root", path="root")}], ids=len)
@pytest.mark.parametrize(
    ("values", "expected"),
    [("{tag: v2, apps: [chat]}", ("chat", "RESTART", 4, 8)), ("{apps: []}", ("chat", "DELETED", 4, 8))],
)
def test_the_applications_of_a_local_chart_are_followed(edit, root, values, expected):
    result = edit(APP_OF_APPS | root, {"root/values.yaml": values})
    assert (changes(result), result.json["notCompared"]) == ([expected], [])


@slow
def test_a_remote_file_of_another_application_hides_no_server(edit):
    generator = {"name": "dashboard", "files": ["https://example.com/dashboard.json"]}
    kustomization = yaml.safe_dump({"resources": ["a.yaml"], "configMapGenerator": [generator]})
    result = edit({"a.yaml": server(), "kustomization.yaml": kustomization}, {"a.yaml": server("v2")})
    assert (changes(result), result.json["notCompared"]) == ([("chat", "RESTART", 4, 8)], [])


@slow
def test_a_repeated_key_in_a_chart_hides_no_server(edit):
    repeated = {"chart/templates/a.yaml": config_map(a="1") + "data: {a: '2'}\n"}
    before = {**CHART, **repeated, "a.yaml": application(path="chart")}
    result = edit(before, {"chart/values.yaml": "{tag: v1, tag: v2, login: none}"})
    assert (changes(result), result.json["notCompared"]) == ([("chat", "RESTART", 4, 8)], [])


@slow
def test_an_unchanged_chart_with_a_random_checksum_restarts_nothing(edit):
    template = server().replace(
        "      labels:", "      annotations: {sum: a{{ randAlpha 9 }} }\n      labels:"
    )
    before = {**CHART, "chart/templates/chat.yaml": template, "a.yaml": application(path="chart")}
    result = edit(before, {"README.md": "Our models"}, "--all")
    assert (result.code, [workload["verdict"] for workload in result.json["workloads"]]) == (0, ["NO_CHANGE"])


@pytest.mark.parametrize(
    ("revision", "code"), [("v1.2.3", 0), ("stable", 0), ("main", 4), ("release-1.2", 4)]
)
def test_an_edit_restarts_nothing_that_stays_at_a_tag(edit, revision, code):
    before = {"llm/a.yaml": server(), "apps/a.yaml": application(path="llm", targetRevision=revision)}
    edit(before, {"llm/a.yaml": server("v2")})
    gitrepo.git(Path.cwd(), "tag", "stable")
    result = run("diff", "--exit-code")
    assert (result.code, f"stays at {revision}" in " ".join(result.err.split())) == (code, not code)


@slow
@pytest.mark.parametrize(
    ("overlay", "expected"),
    [
        ("namePrefix: eu-", ("eu-chat", "NEW")),
        ("images: [{name: vllm/vllm-openai, newTag: v2}]", ("chat", "RESTART")),
    ],
)
def test_a_first_overlay_does_not_delete_its_base(edit, overlay, expected):
    base = {"base/a.yaml": server(), "base/kustomization.yaml": "resources: [a.yaml]"}
    result = edit(base, {"prod/kustomization.yaml": f"resources: [../base]\n{overlay}"})
    assert changes(result) == [(*expected, 4, 8)]


def test_the_headline_names_a_changed_example(headline):
    before = {"llm/a.yaml": server(), "demo/a.yaml": server()}
    expected = f"{ALL_CLEAR}, unless you deploy `demo/a.yaml`"
    assert headline(before, {"demo/a.yaml": server("v2")}) == (0, expected)


def test_the_first_policies_of_several_environments_are_no_error(headline):
    policy = document(
        "gitops-rollout.io/v1alpha1", "RevisionRollout", "chat", spec={"workload": "Deployment/chat"}
    )
    before = {"prod/a.yaml": server(), "staging/a.yaml": server(), "mkdocs.yml": "site_name: fleet"}
    assert headline(before, {"policies/prod/a.yaml": policy, "policies/staging/a.yaml": policy}) == (
        0,
        ALL_CLEAR,
    )
