"""Find the parts of an installation that are still in a cluster, although no pipeline needs them there."""

import os
import posixpath
import shlex
from collections.abc import Collection, Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from gitops_rollout.api.settings.installed import NAMESPACE
from gitops_rollout.api.settings.integrations import ClusterSettings
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.cli.handlers.adopt import kubectl_for, open_editor
from gitops_rollout.cluster.sync_tools.syncers import read_sync_tools
from gitops_rollout.service.pipeline.runner import PipelineRunner
from gitops_rollout.setup.deploy.plan import PLAN_FILE, parse_plan
from gitops_rollout.setup.deploy.service import NAMESPACE_FILE
from gitops_rollout.source.survey.units import dns_label


@dataclass(frozen=True)
class InstalledAccounts:
    runner: PipelineRunner
    """That of the pipeline which is leaving."""
    root: Path
    files: Collection[str]
    """The manifests of the checkout at `root`."""

    def list_removals(self) -> Iterator[str]:
        """Yield a command for each account that is live. The service goes with the last pipeline."""
        pipeline = self.runner.pipeline
        pipelines = self.runner.settings.pipelines
        staying = [other for other in pipelines if other.name != pipeline.name and self._is_in_use(other)]
        needed = {kubectl_for(cluster) for other in staying for cluster in _list_clusters(other)}
        installation = self._find_folder("", NAMESPACE_FILE)
        clusters = _list_clusters(pipeline)
        if not staying:
            clusters += [cluster for other in pipelines for cluster in _list_clusters(other)]
            clusters += _read_home(installation)
        for kubectl, cluster in {kubectl_for(cluster): cluster for cluster in clusters}.items():
            folder = self._find_folder(f"clusters/{dns_label(cluster.context or '')}", "account/account.yaml")
            folder = folder or ("" if staying else installation)
            if folder and kubectl not in needed and self._has_account(cluster):
                yield f"{kubectl} delete --ignore-not-found --wait=false -k {shlex.quote(folder)}"

    def _find_folder(self, name: str, marker: str) -> str:
        """Return the path of an installation's subfolder that has the file `marker`; empty without one."""
        for file in self.files:
            if f"/{file}".endswith(f"/{posixpath.join(name, marker)}"):
                return os.path.relpath(self.root / file.removesuffix(marker))
        return ""

    def _has_account(self, cluster: ClusterSettings) -> bool:
        with open_editor(self.runner, cluster, _name_cache(cluster)) as editor:
            return editor.live("v1", "ServiceAccount", NAMESPACE, NAMESPACE) is not None

    def _is_in_use(self, pipeline: Pipeline) -> bool:
        """Only a pipeline whose sync objects are seen to be gone has left."""
        cluster = pipeline.separate_sync_cluster or pipeline.cluster
        if pipeline.apply or cluster is None:
            return True
        with open_editor(self.runner, cluster, _name_cache(cluster)) as editor:
            tools = read_sync_tools(editor)
        output = pipeline.output
        syncers = tools.syncers.values()
        return bool(tools.unreadable) or any(
            each.reads_output(output.root, output.branch, ()) for each in syncers
        )


def _list_clusters(pipeline: Pipeline) -> list[ClusterSettings]:
    return [cluster for cluster in (pipeline.cluster, pipeline.separate_sync_cluster) if cluster]


def _read_home(installation: str) -> list[ClusterSettings]:
    """The service may run in a cluster that no pipeline names."""
    with suppress(OSError, ValueError):
        place = parse_plan(Path(installation, PLAN_FILE).read_bytes()).home.place
        return [ClusterSettings.model_validate(place)]
    return []


def _name_cache(cluster: ClusterSettings) -> str:
    return f"cluster-{dns_label(cluster.context or '')}"
