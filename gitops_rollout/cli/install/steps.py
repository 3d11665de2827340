"""The steps of an installation, in their order.

Each can be repeated, and the first three are left out once the forge and the cluster show them as done. So a
run continues where an earlier one has stopped, without a record of its own.
"""

import hashlib
import json
import os
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import cached_property, partial

from gitops_rollout.api.errors import Refused, RolloutError
from gitops_rollout.api.json_values import Object, at, mapping, name_of, sequence, text
from gitops_rollout.api.policy.policy import GateMode
from gitops_rollout.api.settings.credentials import GitHubApp
from gitops_rollout.api.settings.installed import NAMESPACE
from gitops_rollout.api.settings.settings import Settings
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.cli.exit_codes import ExitCode
from gitops_rollout.cli.fallback_cache import open_for_reading
from gitops_rollout.cli.install.hand_over import PlannedHandOver
from gitops_rollout.cli.install.logins import list_logins, list_other_logins, mark_logins_checked, save_logins
from gitops_rollout.cli.selected import SelectedPipeline
from gitops_rollout.cluster.apply.messages import sanitize_cluster_text
from gitops_rollout.forge.pull_requests.gate_status import GATE_STATUS_NAME
from gitops_rollout.planner.state.facts import Answer
from gitops_rollout.service.pipeline.connections import connect_forge
from gitops_rollout.setup.deploy.installation import SECRETS_SCRIPT
from gitops_rollout.setup.deploy.plan import SitePlan
from gitops_rollout.setup.deploy.remote_access import KUBECONFIG_SCRIPT
from gitops_rollout.setup.deploy.secrets_script import SKIP_LOGINS, kubectl_for
from gitops_rollout.setup.install.admin import ADMIN_TOKEN, as_administrator
from gitops_rollout.setup.install.folder import (
    FIELD_MANAGER,
    InstallFolder,
    describe_site,
    read_objects,
    run_kubectl,
    try_kubectl,
)
from gitops_rollout.setup.sync_secrets import Access
from gitops_rollout.workloads.registry import workload_ref

_SERVICE = (f"--namespace={NAMESPACE}", "deployment/gitops-rollout")
_SERVICE_ACCOUNT = "gitops-rollout"
"""The account that the manual has users create for the service."""
_POLL_SECONDS = 5
_SCRAPE_SECONDS = 180
"""Prometheus may take this long to follow a new PodMonitor."""


class CheckFailed(Exception):
    """`doctor` has found a fault. The argument is its output."""


@dataclass(frozen=True, slots=True)
class Step:
    title: str
    run: Callable[[], str]
    """Returns the lines to show. Raises RolloutError."""


def find_personal_account(selected: SelectedPipeline) -> str:
    """Return the login of the service's token if it is the installing administrator's own; else ""."""
    forge = selected.pipeline.forge
    if forge is None or isinstance(forge.token, GitHubApp) or not os.environ.get(ADMIN_TOKEN):
        return ""
    logins = set()
    for settings in (forge, as_administrator(forge)):
        try:
            with closing(
                connect_forge(settings, selected.pipeline.output.branch, selected.settings.timeout)
            ) as client:
                logins.add(client.own_login())
        except RolloutError:
            return ""
    return logins.pop() if len(logins) == 1 and _SERVICE_ACCOUNT not in logins else ""


@dataclass(frozen=True)
class Installer:
    folder: InstallFolder
    pipelines: Sequence[SelectedPipeline]
    hand_overs: Sequence[PlannedHandOver]
    """One for each pipeline that has a cluster."""
    timeout: int
    protects: bool

    def list_steps(self) -> Iterator[Step]:
        plan = self.folder.plan
        home = describe_site(plan.home)
        if self.protects and (branches := self._list_unprotected(is_installed=self._is_installed)):
            yield Step(f"Protect the branch {first_few(branches)}", self._protect)
        if due := [login for login in list_logins(self.folder, self._settings) if login.is_due]:
            title = f"Give {due[0].tool.display_name} a read-only login"
            yield Step(title, partial(save_logins, self.folder, self._settings))
        for hand_over in self.due_hand_overs:
            yield Step(hand_over.describe(), hand_over.run)
        for site in plan.remotes:
            yield Step(f"Create the service's account in {describe_site(site)}", partial(self._apply, site))
        yield Step(f"Save the service's settings and credentials in {home}", self._save_secrets)
        for site in (site for site in plan.remotes if site.sync_files):
            yield Step(f"Create the sync objects in {describe_site(site)}", partial(self._apply_syncs, site))
        yield Step(f"Apply {self.folder.path} in {home}", self._apply_service)
        yield Step("Wait for the service", self._await_service)
        if self.hand_overs:
            yield Step("Wait until the output is applied", self._await_output)
        if self.folder.self_sync:
            yield Step(f"Wait until {self.folder.path} follows the source", self._await_self_sync)
        yield Step("Run doctor in the service's pod", self._run_doctor)

    def list_unfinished(self) -> Iterator[str]:
        """Yield the work that the user's options have left undone, once all steps have run."""
        for hand_over in self.hand_overs:
            yield from hand_over.list_unfinished()
        yield from list_other_logins(self.folder, self._settings, Access.SERVICE)
        if not self.protects and (branches := self._list_unprotected(is_installed=True)):
            yield (
                f"The branch {first_few(branches)} is not protected, so any writer can bypass a gate. If "
                "your forge can protect it, export ADMIN_TOKEN and leave out --no-protect."
            )

    @property
    def _settings(self) -> Settings:
        return self.pipelines[0].settings

    @cached_property
    def due_hand_overs(self) -> list[PlannedHandOver]:
        return [each for each in self.hand_overs if not (self._is_installed and each.has_been_made)]

    @cached_property
    def _is_installed(self) -> bool:
        return bool(
            run_kubectl(self.folder.plan.home, "get", *_SERVICE, "--ignore-not-found", "--output=name")
        )

    def _list_unprotected(self, *, is_installed: bool) -> list[str]:
        branches = []
        for selected in self.pipelines:
            forge = selected.pipeline.forge
            branch = selected.pipeline.output.branch
            if forge is None or not self.folder.plan.protection_scripts:
                continue
            with (
                suppress(RolloutError),
                closing(connect_forge(forge, branch, selected.settings.timeout)) as client,
            ):
                rules = client.branch_rules()
                # An earlier rule, such as one for all branches, may not let the service push.
                if rules.protected and (is_installed or GATE_STATUS_NAME in rules.required_statuses):
                    continue
            branches.append(branch)
        return list(dict.fromkeys(branches))

    def _protect(self) -> str:
        states = (state for hand_over in self.hand_overs for state in hand_over.states)
        modes = {step.gate for state in states for step in state.accepted.parsed_policy.steps}
        owners = {find_personal_account(selected) for selected in self.pipelines if selected.pipeline.forge}
        # The owner of a personal token is the author of every gate, and could not review any.
        owner = owners.pop() if len(owners) == 1 else ""
        defaults = {"APPROVALS": "0" if owner or modes == {GateMode.AUTOMATIC} else "1", "ACCOUNT": owner}
        variables = {name: os.environ.get(name) or value for name, value in defaults.items()}
        scripts = self.folder.plan.protection_scripts
        try:
            return "\n".join(self.folder.run_script(name, variables) for name in scripts)
        except Refused as error:
            error.add_note("if your forge cannot protect the branch, add --no-protect")
            raise

    def _apply(self, site: SitePlan) -> str:
        for namespace in site.namespaces:
            if not run_kubectl(site, "get", "namespace", namespace, "--ignore-not-found", "--output=name"):
                run_kubectl(site, "create", "namespace", namespace)
        run_kubectl(site, "apply", "-k", str(self.folder.path / site.folder))
        return ""

    def _save_secrets(self) -> str:
        if self.folder.plan.remotes:
            self.folder.run_script(KUBECONFIG_SCRIPT)
        self.folder.run_script(SECRETS_SCRIPT, {SKIP_LOGINS: "1"})
        mark_logins_checked(self.folder)
        return "\n".join(list_other_logins(self.folder, self._settings, Access.PUSH))

    def _apply_syncs(self, site: SitePlan) -> str:
        for name in site.sync_files:
            run_kubectl(site, "apply", "-f", str(self.folder.path / name))
        return ""

    def _apply_service(self) -> str:
        """Replace the pod if its settings or Secret have changed: their mounts lag by a minute."""
        home = self.folder.plan.home
        self._apply(home)
        mounted = read_objects(home, _SERVICE[0], "secret/gitops-rollout-git", f"configmap/{NAMESPACE}")
        # Salted, because more people may read the Deployment than the Secret.
        content = json.dumps(
            [(at(each, "metadata", "uid"), each.get("data")) for each in mounted], sort_keys=True
        )
        annotations = {"gitops-rollout.io/settings": hashlib.sha256(content.encode()).hexdigest()[:12]}
        patch = {"spec": {"template": {"metadata": {"annotations": annotations}}}}
        run_kubectl(
            home, "patch", *_SERVICE, f"--field-manager={FIELD_MANAGER}", "--patch", json.dumps(patch)
        )
        return ""

    def _await_service(self) -> str:
        home = self.folder.plan.home
        try:
            run_kubectl(home, "rollout", "status", *_SERVICE, f"--timeout={self.timeout}s")
        except Refused as error:
            kubectl = f"{kubectl_for({**home.place})} -n {NAMESPACE}"
            error.add_note(f"see why with `{kubectl} describe pods` and `{kubectl} logs {_SERVICE[1]}`")
            raise
        return ""

    def _await_output(self) -> str:
        deadline = time.monotonic() + self.timeout
        while waiting := [line for hand_over in self.hand_overs for line in _list_unsynced(hand_over)]:
            if time.monotonic() > deadline:
                raise Refused("\n".join(["the output is not applied yet:", *waiting]))
            self._request_syncs()
            time.sleep(_POLL_SECONDS)
        return ""

    def _await_self_sync(self) -> str:
        home, file = self.folder.plan.home, str(self.folder.self_sync)
        deadline = time.monotonic() + self.timeout
        while waiting := [*filter(None, map(_describe_unsynced, read_objects(home, "--filename", file)))]:
            if time.monotonic() > deadline:
                remedy = f"Give them a project or account that may apply it, in {file}, and merge that"
                raise Refused("\n".join(["a merge would not reach the service yet:", *waiting, remedy]))
            time.sleep(1)
        return ""

    def _request_syncs(self) -> None:
        """A sync object that is older than the output branch would wait minutes before it tries again."""
        plan = self.folder.plan
        for site in (plan.home, *plan.remotes):
            for file in (self.folder.path / name for name in site.sync_files):
                is_argocd = "kind: ApplicationSet" in file.read_text(encoding="utf-8")
                request = (
                    "argocd.argoproj.io/application-set-refresh=true"
                    if is_argocd
                    else f"reconcile.fluxcd.io/requestedAt={datetime.now(UTC).isoformat()}"
                )
                try_kubectl(site, "annotate", "--overwrite", "-f", str(file), request)

    def _run_doctor(self) -> str:
        deadline = time.monotonic() + min(self.timeout, _SCRAPE_SECONDS)
        command = ("exec", *_SERVICE, "--", "gitops-rollout", "doctor")
        while (result := try_kubectl(self.folder.plan.home, *command)).returncode:
            if result.returncode != ExitCode.REFUSED or time.monotonic() > deadline:
                raise CheckFailed(result.stdout.strip())
            time.sleep(_POLL_SECONDS)
        return result.stdout.strip()


def _list_unsynced(hand_over: PlannedHandOver) -> Iterator[str]:
    with open_for_reading(hand_over.where) as runner:
        report = runner.with_sync_status(hand_over.preview.report)
    for workload in (workload for workload in report.workloads if workload.state):
        status = workload.sync_status
        # A new model may load for an hour, so its controller is not waited for.
        if status is None or not (status.answer is Answer.YES or status.reason == "NotTakenUp"):
            cause = status.message if status else "the service has not published it; see its log"
            yield f"{report.pipeline}: {workload_ref(workload.key)}: {cause}"


def _describe_unsynced(live: Object) -> str:
    """Return "" once an object of Flux or Argo CD has done its work."""
    conditions = [*map(mapping, sequence(at(live, "status", "conditions")))]
    is_ready = any((each.get("type"), each.get("status")) == ("Ready", "True") for each in conditions)
    if is_ready or at(live, "status", "sync", "status") == "Synced":
        return ""
    messages = (
        *(each.get("message") for each in conditions),
        at(live, "status", "operationState", "message"),
    )
    cause = sanitize_cluster_text(text(next(filter(None, messages), "it has not synced")))
    return f"{live['kind']} {name_of(live)}: {cause}"
