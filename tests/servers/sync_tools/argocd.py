"""A stand-in for Argo CD's application and ApplicationSet controllers, as observed on v3.5.

It tracks objects by annotation, and knows the Git directory and list generators. It has no health checks
or hooks, and of Helm's options only `fileParameters`.
It notices drift only when it is refreshed, and takes every deny window for active.
"""

import json
import re
import time
from collections.abc import Iterator
from fnmatch import fnmatch
from typing import Any

import yaml

from tests.servers.sync_tools.objects import (
    Objects,
    SyncError,
    annotations_of,
    identity,
    reference,
    schemaless_crd,
    secret_data,
    with_metadata,
)
from tests.servers.sync_tools.repositories import Repositories

VERSION = "argoproj.io/v1alpha1"
APPLICATION, SET, PROJECT = ((VERSION, kind) for kind in ("Application", "ApplicationSet", "AppProject"))
REFRESH, REFRESH_SET = "argocd.argoproj.io/refresh", "argocd.argoproj.io/application-set-refresh"
TRACKING, FINALIZER = "argocd.argoproj.io/tracking-id", "resources-finalizer.argocd.argoproj.io"
SKIP_RECONCILE = "argocd.argoproj.io/skip-reconcile"
CRDS = (
    schemaless_crd(*APPLICATION, status=False),
    schemaless_crd(*SET),
    schemaless_crd(*PROJECT, status=False),
)
_PART_OF = {"app.kubernetes.io/part-of": "argocd"}
INSTALLED = (
    with_metadata(reference("v1", "ConfigMap", "argocd", "argocd-cm"), "labels", _PART_OF),
    with_metadata(reference("v1", "Secret", "argocd", "argocd-secret"), "labels", _PART_OF)
    | {"stringData": {"server.secretkey": "only-for-tests"}},
    reference(*PROJECT, "argocd", "default")
    | {
        "spec": {
            "sourceRepos": ["*"],
            "destinations": [
                {"server": "*", "namespace": name} for name in ("serving", "argocd", "default", "*-*")
            ],
            "clusterResourceWhitelist": [{"group": "*", "kind": "*"}],
        }
    },
)
_MANAGER, _SECRET_TYPE = "argocd-controller", "argocd.argoproj.io/secret-type"
_COMPARE_OPTIONS = "argocd.argoproj.io/compare-options"
_RETRY_SECONDS = 1


def is_handled(value: Any) -> bool:
    """Check that a refresh was served, and that any sync has ended or waits for its retry."""
    is_syncing = "operation" in value and not value.get("status", {}).get("operationState", {}).get(
        "retryCount"
    )
    is_skipped = annotations_of(value).get(SKIP_RECONCILE) == "true"
    return is_skipped or not (is_syncing or {REFRESH, REFRESH_SET} & annotations_of(value).keys())


class StandIn:
    def __init__(self, objects: Objects, repositories: Repositories) -> None:
        self._objects, self._repositories = objects, repositories
        self._done: dict[str, tuple[Any, float]] = {}
        """By uid: the spec that was last reconciled, and when to retry it."""
        self._generated: dict[str, list[Any]] = {}
        """The Applications of each ApplicationSet, by its uid."""
        self._commits: dict[tuple[str, str], str] = {}
        """The branches that were fetched in this tick."""
        self._last_applied: dict[str, Any] = {}
        """By tracking id: the last client-side apply. The next one removes the fields that it drops."""

    def tick(self) -> None:
        sets, applications = self._objects.list(*SET), self._objects.list(*APPLICATION)
        self._commits.clear()
        for application_set in sets:
            self._reconcile_set(application_set, applications)
        for application in applications:
            if annotations_of(application).get(SKIP_RECONCILE) == "true":
                continue
            if "deletionTimestamp" in application["metadata"] and "operation" not in application:
                self._finalize(application)
            elif self._is_due(application, REFRESH):
                self._reconcile(application)

    def _is_due(self, value: Any, annotation: str) -> bool:
        uid, inputs = value["metadata"]["uid"], (value["spec"], value.get("operation"))
        last_inputs, retry_at = self._done.get(uid, (None, 0))
        if inputs == last_inputs and time.monotonic() < retry_at and annotation not in annotations_of(value):
            return False
        self._done[uid] = inputs, float("inf")
        return True

    def _retry_later(self, value: Any) -> None:
        uid = value["metadata"]["uid"]
        self._done[uid] = self._done[uid][0], time.monotonic() + _RETRY_SECONDS

    def _fetch(self, url: str, branch: str) -> str:
        if (url, branch) not in self._commits:
            secrets = (
                secret_data(secret)
                for secret in self._objects.list("v1", "Secret")
                if secret["metadata"]["namespace"] == "argocd"
                and secret["metadata"].get("labels", {}).get(_SECRET_TYPE) in ("repository", "repo-creds")
            )
            secret = next((data for data in secrets if url.startswith(data["url"].removesuffix(".git"))), {})
            self._commits[url, branch] = self._repositories.fetch(url, branch, secret)
        return self._commits[url, branch]

    def _reconcile_set(self, application_set: Any, applications: list[Any]) -> None:
        """Create and delete a set's Applications, and revert every edit of them."""
        uid = application_set["metadata"]["uid"]
        is_due = self._is_due(application_set, REFRESH_SET)
        if is_due:
            try:
                self._generated[uid] = list(self._generate(application_set))
                condition = {
                    "status": "False",
                    "message": "All applications have been generated successfully",
                }
            except SyncError as error:
                self._retry_later(application_set)
                condition = {"status": "True", "message": f"error generating params from git: {error}"}
            status = {"conditions": [{"type": "ErrorOccurred", **condition}]}
            self._objects.patch(application_set, {"status": status}, _MANAGER, "/status")
        existing = {
            application["metadata"]["name"]: application
            for application in applications
            if any(owner["uid"] == uid for owner in application["metadata"].get("ownerReferences", ()))
        }
        kept = {REFRESH, *application_set["spec"].get("preservedFields", {}).get("annotations", ())}
        for wanted in self._generated.get(uid, ()):
            live = existing.pop(wanted["metadata"]["name"], None)
            if live is None:
                self._objects.create(wanted, "argocd-applicationset-controller")
            elif "deletionTimestamp" not in live["metadata"] and (
                change := _revert_edits(live, wanted, kept)
            ):
                self._objects.patch(live, change, "argocd-applicationset-controller")
        for application in existing.values() if uid in self._generated else ():
            self._objects.delete(application)
        if is_due:
            self._objects.patch(application_set, {"metadata": {"annotations": {REFRESH_SET: None}}}, _MANAGER)

    def _generate(self, application_set: Any) -> Iterator[Any]:
        spec, metadata = application_set["spec"], application_set["metadata"]
        owner = {"apiVersion": VERSION, "kind": SET[1], "name": metadata["name"], "uid": metadata["uid"]}
        preserves = spec.get("syncPolicy", {}).get("preserveResourcesOnDeletion")
        for generator in spec["generators"]:
            for parameters in (
                generator["list"]["elements"] if "list" in generator else self._folders(generator["git"])
            ):
                application = _render(spec["template"], parameters)
                application["metadata"].setdefault("finalizers", [] if preserves else [FINALIZER])
                application["metadata"] |= {"namespace": metadata["namespace"], "ownerReferences": [owner]}
                yield {"apiVersion": VERSION, "kind": APPLICATION[1], **application}

    def _folders(self, generator: Any) -> Iterator[Any]:
        checkout = self._repositories.checkout(self._fetch(generator["repoURL"], generator["revision"]))
        for entry in generator["directories"]:
            for folder in filter(lambda path: path.is_dir(), checkout.glob(entry["path"])):
                path = folder.relative_to(checkout)
                yield {"path.path": str(path), "path.basename": path.name, "path.segments": path.parts}

    def _reconcile(self, application: Any) -> None:
        """Compare an Application with the cluster, and sync it if that is requested or automated."""
        change: Any = {"metadata": {"annotations": {REFRESH: None}}}
        if why := self._why_invalid(application):
            self._retry_later(application)
            status = {
                "conditions": [{"type": "InvalidSpecError", "message": why}],
                "sync": {"status": "Unknown"},
            }
            self._objects.patch(application, change | {"status": status}, "argocd-application-controller")
            return
        stage = "load target state"
        try:
            commit, targets = self._read_targets(application)
            stage = "compare desired state to live state"
            self._dry_run_updates(application, targets)
            change |= self._sync_if_needed(application, commit, targets)
            change["status"] = change.get("status", {}) | self._compare(application, commit, targets)
        except SyncError as error:
            self._retry_later(application)
            conditions = [{"type": "ComparisonError", "message": f"Failed to {stage}: {error}"}]
            change |= {"operation": None, "status": {"conditions": conditions, "sync": {"status": "Unknown"}}}
        self._objects.patch(application, change, "argocd-application-controller")

    def _why_invalid(self, application: Any) -> str:
        project = self._objects.get(reference(*PROJECT, "argocd", application["spec"]["project"]))
        namespace = application["spec"]["destination"].get("namespace", "")
        if any(fnmatch(namespace, entry["namespace"]) for entry in project["spec"]["destinations"]):
            return ""
        return f"namespace '{namespace}' do not match any of the allowed destinations"

    def _read_targets(self, application: Any) -> tuple[str, list[Any]]:
        source, name = application["spec"]["source"], application["metadata"]["name"]
        default = application["spec"]["destination"].get("namespace", "")
        commit = self._fetch(source["repoURL"], source.get("targetRevision", "HEAD"))
        folder = self._repositories.checkout(commit) / source["path"]
        if not folder.is_dir():
            raise SyncError(f"{source['path']}: app path does not exist")
        targets = []
        directory = source.get("directory", {})
        if included := directory.get("include"):  # it knows only a list of files
            texts = ((folder / file).read_text() for file in included.strip("{}").split(","))
            values = [value for text in texts for value in yaml.safe_load_all(text)]
        elif (folder / "Chart.yaml").exists() and "fileParameters" in source.get("helm", {}):
            files = {each["name"]: each["path"] for each in source["helm"]["fileParameters"]}
            values = self._repositories.render_chart(folder, files)
        else:
            recurse = bool(directory.get("recurse"))
            values = self._repositories.build(
                folder, source.get("kustomize", {}), recurse=recurse, is_confined=True
            )
        for value in values:
            if self._objects.is_namespaced(value):
                value["metadata"].setdefault("namespace", default)
            else:  # kustomize gives one to the cluster-scoped kinds that it does not know
                value["metadata"].pop("namespace", None)
            namespace, own_name, group, kind = identity(value)
            tracking_id = f"{name}:{group}/{kind}:{namespace or default}/{own_name}"
            targets.append(with_metadata(value, "annotations", {TRACKING: tracking_id}))
        return commit, targets

    def _dry_run_updates(self, application: Any, targets: list[Any]) -> None:
        """A server-side diff fails if an update would be refused. Then nothing of the folder is synced."""
        if "ServerSideDiff=true" in annotations_of(application).get(_COMPARE_OPTIONS, ""):
            for target in targets:
                if (live := self._objects.get(target)) and not _is_applied(live, target):
                    answer = self._objects.apply(target, _MANAGER, dry=True)
                    if answer.status not in (200, 201):
                        raise SyncError(f"failed to calculate diff: {answer.message}")

    def _tracked(self, application: Any) -> list[Any]:
        """Return the live objects whose tracking id names the Application."""
        lives = (
            self._objects.get(
                reference(
                    f"{entry.get('group', '')}/{entry['version']}".lstrip("/"),
                    entry["kind"],
                    entry.get("namespace", ""),
                    entry["name"],
                )
            )
            for entry in application.get("status", {}).get("resources", ())
        )
        return [live for live in lives if live and _tracker(live) == application["metadata"]["name"]]

    def _extras(self, application: Any, targets: list[Any]) -> list[Any]:
        wanted = set(map(identity, targets))
        return [live for live in self._tracked(application) if identity(live) not in wanted]

    def _compare(self, application: Any, commit: str, targets: list[Any]) -> Any:
        # A client-side diff ignores the fields that another Application has left behind.
        is_server_side = "ServerSideApply=true" in application["spec"].get("syncPolicy", {}).get(
            "syncOptions", ()
        )
        matches = _is_applied if is_server_side else self._is_applied_client_side
        resources = [
            _resource(target, "")
            if _is_skipped(target)
            else _resource(target, "Synced" if matches(self._objects.get(target), target) else "OutOfSync")
            for target in targets
        ]
        resources += [
            _resource(live, "OutOfSync") | {"requiresPruning": True}
            for live in self._extras(application, targets)
        ]
        is_synced = all(resource["status"] != "OutOfSync" for resource in resources)
        sync = {"status": "Synced" if is_synced else "OutOfSync", "revision": commit}
        return {"resources": resources, "sync": sync, "conditions": None, "controllerNamespace": "argocd"}

    def _is_applied_client_side(self, live: Any, target: Any) -> bool:
        last = self._last_applied.get(annotations_of(target)[TRACKING], target)
        return _contains(live, target) and last == target

    def _is_denied(self, application: Any) -> bool:
        project = self._objects.get(reference(*PROJECT, "argocd", application["spec"]["project"]))
        return any(
            window["kind"] == "deny" and fnmatch(application["metadata"]["name"], pattern)
            for window in project["spec"].get("syncWindows") or ()
            for pattern in window.get("applications", ())
        )

    def _sync_if_needed(self, application: Any, commit: str, targets: list[Any]) -> Any:
        """Return the patch that records the sync, if there was one."""
        policy, last = (
            application["spec"].get("syncPolicy", {}),
            application.get("status", {}).get("operationState", {}),
        )
        operation, automated = application.get("operation"), policy.get("automated")
        if self._is_denied(application):
            self._retry_later(application)
            return {}
        if operation is None:
            is_enabled = automated is not None and automated.get("enabled") is not False
            if not is_enabled or not (targets or automated.get("allowEmpty")):
                return {}
            was_tried = last.get("syncResult", {}).get("revision") == commit
            if was_tried and (last["phase"] != "Succeeded" or not automated.get("selfHeal")):
                return {}
            if self._compare(application, commit, targets)["sync"]["status"] == "Synced":
                return {}
            sync = {"prune": automated.get("prune", False), "syncOptions": policy.get("syncOptions", [])}
            operation = {"sync": sync, "retry": policy.get("retry", {"limit": 5})}
        state = {"operation": operation, "syncResult": {"revision": commit}, "retryCount": None}
        history = application.get("status", {}).get("history", [])
        try:
            self._sync(application, targets, operation["sync"])
            state |= {"phase": "Succeeded", "message": "successfully synced (all tasks run)"}
            if not operation["sync"].get("resources"):
                history = [*history[-9:], {"revision": commit}]
        except SyncError as error:
            count = last.get("retryCount", 0) if last.get("phase") == "Running" else 0
            if count != operation.get("retry", {}).get("limit", 0):
                self._retry_later(application)
                state |= {
                    "phase": "Running",
                    "retryCount": count + 1,
                    "message": f"{error}. Retrying attempt",
                }
                return {"operation": operation, "status": {"operationState": state}}
            state |= {"phase": "Failed", "message": str(error)}
        return {"operation": None, "status": {"operationState": state, "history": history}}

    def _sync(self, application: Any, targets: list[Any], sync: Any) -> None:
        name, options = application["metadata"]["name"], sync.get("syncOptions") or ()
        lives = [self._objects.get(target) for target in targets]
        for live in filter(None, lives) if "FailOnSharedResource=true" in options else ():
            if _tracker(live) not in ("", name):
                raise SyncError(
                    f"Shared resource found: {live['kind']}/{live['metadata']['name']} "
                    f"is part of applications argocd/{name} and {_tracker(live)}"
                )
        for live in self._extras(application, targets) if sync.get("prune") else ():
            if not _has_option(live, "Prune=false"):
                self._objects.delete(live)
        for target, live in zip(targets, lives, strict=True):
            if _is_skipped(target):
                continue
            if "ServerSideApply=true" in options:
                answer = self._objects.apply(target, _MANAGER)
            else:
                tracking_id = annotations_of(target)[TRACKING]
                if live and (dropped := _merge_patch(self._last_applied.get(tracking_id, target), target)):
                    self._objects.patch(target, dropped, _MANAGER)
                self._last_applied[tracking_id] = target
                answer = (
                    self._objects.patch(target, target, _MANAGER)
                    if live
                    else self._objects.create(target, _MANAGER)
                )
            if answer.status not in (200, 201):
                raise SyncError(f"one or more objects failed to apply, reason: {answer.message}")

    def _finalize(self, application: Any) -> None:
        finalizers = application["metadata"].get("finalizers", [])
        if FINALIZER in finalizers:
            for live in self._tracked(application):
                if not _has_option(live, "Delete=false"):
                    self._objects.delete(live)
            rest = [finalizer for finalizer in finalizers if finalizer != FINALIZER]
            self._objects.patch(application, {"metadata": {"finalizers": rest}}, _MANAGER)


def _is_skipped(target: Any) -> bool:
    return bool(annotations_of(target).get("argocd.argoproj.io/hook") == "Skip")


def _tracker(live: Any) -> str:
    return str(annotations_of(live).get(TRACKING, "").partition(":")[0])


def _has_option(live: Any, option: str) -> bool:
    return option in annotations_of(live).get("argocd.argoproj.io/sync-options", "").split(",")


def _resource(value: Any, status: str) -> Any:
    fields = zip(("namespace", "name", "group", "kind"), identity(value), strict=True)
    return {key: part for key, part in fields if part} | {
        "version": value["apiVersion"].split("/")[-1],
        "status": status,
    }


def _is_applied(live: Any, target: Any) -> bool:
    """Check that the live object has every field of the target, and no protection that the target dropped."""
    options = "argocd.argoproj.io/sync-options"
    return _contains(live, target) and annotations_of(live).get(options) == annotations_of(target).get(
        options
    )


def _contains(live: Any, target: Any) -> bool:
    if isinstance(target, dict) and isinstance(live, dict):
        # The server-side diff applies a Service's selector as one value, so it notices a removed label.
        is_service = target.get("kind") == "Service" and "spec" in target
        if is_service and live["spec"].get("selector") != target["spec"].get("selector"):
            return False
        return all(_contains(live.get(key), part) for key, part in target.items())
    if isinstance(target, list) and isinstance(live, list):
        return len(live) == len(target) and all(map(_contains, live, target))
    return bool(live == target)


def _revert_edits(live: Any, wanted: Any, kept: set[str]) -> Any:
    """Return the patch that restores a generated Application's spec, annotations and finalizers."""

    def select(value: Any) -> Any:
        annotations = {key: part for key, part in annotations_of(value).items() if key not in kept}
        finalizers = value["metadata"].get("finalizers", [])
        return {"spec": value["spec"], "metadata": {"annotations": annotations, "finalizers": finalizers}}

    return _merge_patch(select(live), select(wanted))


def _merge_patch(before: Any, after: Any) -> Any:
    if not (isinstance(before, dict) and isinstance(after, dict)):
        return after
    changed = (key for key in before.keys() | after.keys() if before.get(key) != after.get(key))
    return {key: _merge_patch(before.get(key), after.get(key)) for key in changed}


def _render(template: Any, parameters: Any) -> Any:
    """Fill in a template. It knows `.name`, `index .list N`, `replace`, `trimPrefix`, and `eq` on a name."""

    def evaluate(action: re.Match[str]) -> str:
        if condition := re.fullmatch(r" eq \(print (.*)\) (.*) ", action[1].replace('\\"', "")):
            words = condition[1].split(" ")
            name = "".join(parameters[word[2:-1]] if word.startswith("(.") else word for word in words)
            return json.dumps(name in condition[2].split(" "))
        first, *filters = (part.replace('\\"', "").split(" ") for part in action[1].strip().split(" | "))
        value = (
            parameters[first[1][1:]][int(first[2])]
            if first[0] == "index"
            else parameters[first[0].lstrip(".")]
        )
        for function, *arguments in filters:
            value = {"replace": str.replace, "trimPrefix": str.removeprefix}[function](value, *arguments)  # type: ignore[operator]
        return str(value)

    return json.loads(re.sub(r"\{\{(.*?)\}\}", evaluate, json.dumps(template)))
