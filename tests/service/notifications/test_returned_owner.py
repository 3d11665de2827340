"""A receiver learns that an old owner has come back, and then of each second copy that it starts."""

import json
from copy import replace
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

from gitops_rollout.api.failures import Failure
from gitops_rollout.api.settings.integrations import NotificationFormat
from gitops_rollout.api.settings.settings import OutputSettings, Pipeline, SourceSettings
from gitops_rollout.cluster.sync_tools.owners import OldOwner, OwnerState
from gitops_rollout.cluster.sync_tools.syncers import SyncTools, tool_object
from gitops_rollout.output.object_names import ObjectName
from gitops_rollout.reconcile.report.failures import FAILURE_WARNINGS
from gitops_rollout.service.notifications.notifier import FileDeliveryRecord, Notifier
from gitops_rollout.service.pipeline import old_owners
from gitops_rollout.service.pipeline.old_owners import OldOwnerCheck
from gitops_rollout.source.retired_owners import RetiredOwner, RetirementRecord

PIPELINE = Pipeline(name="default", source=SourceSettings(url="specs"), output=OutputSettings(url="output"))
WORKLOADS = dict.fromkeys(ObjectName("apps", "Deployment", "serving", name) for name in ("chat", "coder"))
OWNER = OldOwner(tool_object("Application", "argocd", "old"), OwnerState.ACTIVE, tuple(WORKLOADS))
RECORD = RetirementRecord((RetiredOwner("default", "Application", "argocd", "old", "", "", rendered=False),))


def test_each_second_copy_is_notified_although_its_owners_return_already_was(tmp_path, monkeypatch):
    sizes, events = {}, []
    monkeypatch.setattr(OldOwnerCheck, "_measure_copy", lambda _, __, name, ___: sizes.get(name.name, ""))
    check = OldOwnerCheck(PIPELINE, None, None, {}, RECORD)
    receiver = SimpleNamespace(send=lambda _, raw, *__: events.append(json.loads(raw)))
    notifier = Notifier(receiver, NotificationFormat.CLOUD_EVENTS, FileDeliveryRecord(tmp_path / "sent"))

    for started in ({}, {}, {"chat": "2 pods and 2 GPUs"}, {}, {"coder": "1 pod and 8 GPUs"}):
        sizes |= started
        failures = [Failure(FAILURE_WARNINGS[found.code], found) for found in check._check(OWNER, WORKLOADS)]
        notifier.notify([], datetime.now(UTC), {"default": failures})

    returned, first, second = (event["data"]["failures"][-1]["message"] for event in events)
    assert "applies the workloads beside the output" in returned
    assert "Deployment/chat -n serving is a second copy, with 2 pods and 2 GPUs" in first
    assert "Deployment/coder -n serving is a second copy, with 1 pod and 8 GPUs" in second


def test_retired_owner_is_looked_for_each_minute_although_the_cluster_does_not_show_it(monkeypatch):
    monkeypatch.setattr(old_owners, "find_sync_tools", lambda _: SyncTools({}))
    now = datetime.now(UTC)
    check = OldOwnerCheck(replace(PIPELINE, apply=True), None, SimpleNamespace(workload_trees={}), {}, RECORD)

    assert check.run(now).valid_until == now + timedelta(minutes=1)
    assert replace(check, record=RetirementRecord()).run(now).valid_until == now + timedelta(minutes=30)
