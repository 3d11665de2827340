"""An Application that a chart renders is retired in its template, or the refusal names the chart."""

import subprocess

import pytest
import yaml

from gitops_rollout.source.retired_owners import SKIP_RECONCILE
from tests.programs import program
from tests.setup.charts import TEMPLATE, app_of_apps, list_apps
from tests.setup.retirement.repository import SERVER, URL, Repository, applying, argo, make

pytestmark = [pytest.mark.usefixtures("tools"), pytest.mark.slow]
NAMES = ("chat", "coder", "web")
APPS = [{"name": name, "path": f"apps/{name}"} for name in NAMES]
OWNERS = {name: argo(name, f"apps/{name}") for name in NAMES}
ROOT = argo("root", "root")
LIVE_ROOT = applying(ROOT, *OWNERS.values())
NAME = "  name: {{ .name }}\n"
TEMPLATES = {
    "plain": TEMPLATE,
    "quoted": TEMPLATE.replace(NAME, '  name: "{{ .name }}"\n'),
    "piped": TEMPLATE.replace(NAME, "  name: {{ .name | quote }}\n"),
    "annotated": TEMPLATE.replace(NAME, f"  annotations:\n      wave: '1'\n{NAME}  labels:\n    name: x\n"),
    "optional annotations": TEMPLATE.replace(
        NAME, NAME + "  {{- with .annotations }}\n  annotations:\n    {{ toYaml . }}\n  {{- end }}\n"
    ),
    "windows": TEMPLATE.replace("\n", "\r\n"),
    "static": yaml.safe_dump_all(OWNERS.values()),
}


@pytest.fixture
def repository(tmp_path):
    repository = Repository(tmp_path)
    repository.write(app_of_apps(*APPS) | {f"apps/{name}/all.yaml": SERVER for name in NAMES})
    repository.write({"specs/chat.yaml": SERVER})
    return repository


def list_skipped(repository):
    output = subprocess.check_output([program("helm"), "template", repository.root / "root"])
    applications = [value["metadata"] for value in yaml.safe_load_all(output) if value]
    return [
        each["name"] for each in applications if each.get("annotations", {}).get(SKIP_RECONCILE) == "true"
    ]


@pytest.mark.parametrize("template", TEMPLATES.values(), ids=TEMPLATES)
def test_only_the_owners_are_stopped_and_the_template_is_restored(repository, template):
    repository.write({"root/templates/apps.yaml": template, "boot/root.yaml": ROOT})
    before = repository.snapshot()

    for name in ("chat", "coder"):
        assert repository.retire(OWNERS[name], LIVE_ROOT).holds == {}

    assert (list_skipped(repository), repository.list_warnings()) == (["chat", "coder"], [])
    repository.restore()
    assert repository.snapshot() == before


@pytest.mark.parametrize("live", [(), (LIVE_ROOT,)], ids=["installed by hand", "root in the cluster"])
def test_chart_needs_no_root_in_git_and_the_loss_of_its_block_is_noticed(repository, live):
    repository.retire(OWNERS["chat"], *live)
    assert list_skipped(repository) == ["chat"]

    repository.write({"root/templates/apps.yaml": TEMPLATE})

    assert "chat is no longer retired" in repository.list_warnings()[0]


SET = make("ApplicationSet", "models", generators=[{"clusters": {}}])
MEMBER = OWNERS["chat"] | {
    "metadata": OWNERS["chat"]["metadata"]
    | {"ownerReferences": [{"kind": "ApplicationSet", "name": "models"}]}
}
REFUSALS = {
    "two roots": ({"eu/root.yaml": ROOT, "us/root.yaml": ROOT}, "the chart root may render it for other"),
    "values of another cluster": (
        {"root/values-staging.yaml": list_apps(*APPS) + f"url: {URL}"},
        "the chart root may render it for other",
    ),
    "broken": ({"root/templates/apps.yaml": TEMPLATE + '{{ fail "no domain" }}'}, "no domain"),
    "condition in the name": (
        {"root/templates/apps.yaml": TEMPLATE.replace(NAME, "  name: {{ if true }}{{ .name }}{{ end }}\n")},
        "no edit to the templates of the chart root",
    ),
    "set": (
        {"root/templates/apps.yaml": "# {{ .Chart.Name }}\n" + yaml.safe_dump(SET)},
        "a template of the chart root makes ApplicationSet/models",
    ),
}


@pytest.mark.parametrize("case", REFUSALS)
def test_refusal_names_the_chart_and_a_remedy_without_a_restart(repository, case):
    files, cause = REFUSALS[case]
    repository.write(files)
    live = (MEMBER, SET, applying(ROOT, SET)) if case == "set" else (OWNERS["chat"], LIVE_ROOT)

    plan = repository.retire(*live)

    (hold,) = plan.holds.values()
    assert (cause in str(hold), "restarts no pod" in str(hold), plan.files) == (True, True, {}), str(hold)
