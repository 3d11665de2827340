"""Follow the guide to several clusters, with overlays of the base of example 03."""

import pytest

from tests import gitrepo
from tests.manual.guide import follows
from tests.manual.rollout_pages import example

pytestmark = pytest.mark.slow

IN_PLACE = """\
---
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {name: embed}
spec: {workload: ModelServing/embed, strategy: InPlace}
"""


def environments_with_gates(team):
    branches = (name for name in gitrepo.branches(team.output) if "/gate/" in name)
    changes = (gitrepo.git(team.output, "diff", "--name-only", f"main...{name}") for name in branches)
    return {path.partition("/")[0] for paths in changes for path in paths.split()}


@follows("guides/staging-and-production.md")
def test_production_opens_its_gate_once_staging_is_stable(guide, team):
    guide.replace("https://git.example.com/team/specs", team.source)
    guide.replace("https://git.example.com/team/rollouts", team.output)
    (guide.folder / "gitops-rollout.yaml").write_text(guide.block("pipelines"))
    base = example("03/base/embed.yaml")
    region = example("03/production/kustomization.yaml")
    team.commit(
        {
            "base/embed.yaml": base + IN_PLACE,
            "base/kustomization.yaml": example("03/base/kustomization.yaml"),
            "staging/kustomization.yaml": "namespace: staging\nresources: [../base]\n",
            **{f"prod-{name}/kustomization.yaml": region for name in ("eu", "us", "asia")},
        }
    )
    guide.shell("gitops-rollout once")
    team.commit({"base/embed.yaml": base.replace("gpu: 1", "gpu: 2") + IN_PLACE})

    guide.run(until="gate approve")
    assert environments_with_gates(team) == {"staging"}
    guide.run()
    assert environments_with_gates(team) == {"prod-eu"}
