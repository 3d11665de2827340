"""Follow docs/guides/helm.md with the real helm.

Flux and a chart registry do not run here. The HelmRelease has a stand-in CRD, the test applies the output in
Flux's place, and `helm pull` unpacks a local archive.
"""

import pytest

from tests import gitrepo
from tests.cluster.support.applying import create_applying_pipeline
from tests.manual.clusters import connect, define_kind, get, sync_like_flux
from tests.manual.guide import follows, read_blocks
from tests.programs import program
from tests.project.checkout import ROOT
from tests.source.helm.charts import LABELLED_SERVING, SETTINGS, chart_file, labelled_chart, pack

PAGE = "guides/helm.md"
(DECLARATION,) = (
    block.text for block in read_blocks((ROOT / "docs" / PAGE).read_text("utf-8")) if block.language == "yaml"
)
CHART_FILE = "charts/llm/Chart.yaml"
FILES = labelled_chart(
    serving=LABELLED_SERVING, settings=SETTINGS + "  {{ if .Values.extra }}extra: here{{ end }}\n"
) | {CHART_FILE: chart_file().replace("app-0.1.0", '"1.0"')}
COMMIT = "git add . && git commit -m Change"


@pytest.mark.slow
@follows(PAGE, "Check a change")
def test_a_change_of_values_is_compared_and_validated(guide, team):
    files = {**FILES, "specs/chat.yaml": DECLARATION, "specs/chat-values.yaml": "tag: old"}
    gitrepo.commit_files(team.source, "main", files)
    guide.shell(f"git clone {team.source} . && echo 'tag: new' > specs/chat-values.yaml && {COMMIT}")

    compared = guide.step()

    assert "engine:old" in compared
    assert "engine:new" in compared
    for _ in ("chart", "standard input"):
        assert "1 workload" in guide.step()


def install_release(guide, pipeline, helm):
    """Install the chart with helm, and leave the labels and the HelmRelease that Flux would."""
    archive = pipeline.team.folder / "llm.tgz"
    archive.write_bytes(pack({path.removeprefix("charts/"): text for path, text in FILES.items()}))
    pull = f"mkdir charts && tar -xf {archive} -C charts"
    guide.stand_in("helm", f'if [ "$1" = pull ]; then {pull}; else exec {program(helm)} "$@"; fi')
    guide.shell(f"helm install chat {archive} -n {pipeline.namespace} --set tag=installed,extra=true")
    kind = {"apiVersion": "helm.toolkit.fluxcd.io/v2", "kind": "HelmRelease"}
    define_kind(pipeline.server, *kind.values())
    release = {
        **kind,
        "metadata": {"name": "chat", "namespace": pipeline.namespace},
        "spec": {"interval": "10m"},
        "status": {
            "storageNamespace": pipeline.namespace,
            "history": [{"name": "chat", "namespace": pipeline.namespace, "version": 1}],
        },
    }
    assert pipeline.server.apply(release, "helmreleases").status == 201
    labels = {"helm.toolkit.fluxcd.io/name": "chat", "helm.toolkit.fluxcd.io/namespace": pipeline.namespace}
    for name in (("ModelServing", "chat"), ("ConfigMap", "settings")):
        pipeline.edit(*name, {"metadata": {"labels": labels}}, manager="helm-controller")


@pytest.mark.parametrize(("helm", "applier"), [("helm3", "flux"), ("helm", "flux"), ("helm", "own")])
@follows(PAGE, "Migrate a running release")
def test_a_release_is_taken_over_and_bumped_without_a_change_to_its_pods(
    guide, server, tmp_path, helm, applier
):
    pipeline = create_applying_pipeline(server, tmp_path)
    pipeline.overrides["apply"] = False
    connect(guide, server)
    guide.replace("-n serving", f"-n {pipeline.namespace}")
    install_release(guide, pipeline, helm)
    installed = pipeline.get("ModelServing", "chat").body
    guide.shell(
        f"git clone {pipeline.team.source} . && mkdir specs && cp {pipeline.settings()} gitops-rollout.yaml"
    )

    guide.run(until="gitops-rollout adopt")
    (guide.folder / "specs/chat.yaml").write_text(pipeline.local(DECLARATION))
    guide.shell(f"{COMMIT} && git push origin HEAD:main")
    assert "HelmRelease/chat" in guide.run(until="gitops-rollout adopt --take")
    pipeline.overrides["apply"] = applier == "own"
    guide.shell(f"cp {pipeline.settings()} gitops-rollout.yaml")
    taken = guide.step()
    assert f"kubectl delete secret -n {pipeline.namespace} -l owner=helm,name=chat" in taken
    assert get(guide, f"helmrelease chat -n {pipeline.namespace}")["spec"]["suspend"]
    if applier == "flux":
        sync_like_flux(pipeline)
    guide.run()
    assert guide.shell(f"helm list -n {pipeline.namespace} --short") == ""

    def publish(files):
        gitrepo.commit_files(pipeline.team.source, "main", files)
        assert pipeline("once").code == 0
        if applier == "flux":
            sync_like_flux(pipeline)

    publish({CHART_FILE: chart_file(version="0.2.0")})
    running = pipeline.get("ModelServing", "chat").body
    assert (running["metadata"]["uid"], running["spec"]) == (installed["metadata"]["uid"], installed["spec"])
    assert set(gitrepo.branches(pipeline.team.output)) == {"main"}

    publish({"specs/chat-values.yaml": "tag: installed"})
    assert "extra" not in pipeline.get("ConfigMap", "settings").body["data"]
