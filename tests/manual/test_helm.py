"""Follow docs/guides/helm.md with the real helm.

Flux and a chart registry do not run here. The HelmRelease has a stand-in CRD, the test applies the output in
Flux's place, and `helm pull` unpacks a local archive.
"""

import pytest

from tests import gitrepo
from tests.cluster.support.applying import create_applying_pipeline
from tests.manual.clusters import connect, define_kind, sync_like_flux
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
    """Install the chart with helm, and leave a suspended HelmRelease as Flux would."""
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
        "spec": {"suspend": True},
    }
    assert pipeline.server.apply(release, "helmreleases").status == 201


def remove_helm_as_manager(guide):
    """Run the page's last two commands for each object of the release."""
    commands, guide.remaining = guide.remaining, []
    for name in ("modelserving chat", "configmap settings"):
        guide.remaining += commands
        guide.replace("modelserving chat", name)
        guide.replace("managedFields/0", f"managedFields/{guide.step().split().index('helm')}")
        guide.run()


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
    guide.run(until="kubectl delete secret")
    if applier == "flux":
        sync_like_flux(pipeline)
        guide.step()
        remove_helm_as_manager(guide)
    else:
        pipeline.overrides["apply"] = True
        assert pipeline("adopt", "--take").code == 0
        guide.step()
        guide.remaining.clear()  # The page says to skip its last step after `adopt --take`.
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
