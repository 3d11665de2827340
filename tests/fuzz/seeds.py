"""The seed corpus for each fuzz target: realistic inputs that reach deep into the code."""

import json
import time
from typing import Any

from tests.project.checkout import ROOT

VERSIONS = sorted((ROOT / "tests/golden/worked-example").glob("*/rollouts/*/*/rollout.yaml"))
SPECS = sorted((ROOT / "examples").glob("*/specs/*.yaml"))
REQUEST: dict[str, Any] = {
    "number": 1,
    "iid": 1,
    "id": 1,
    "title": "WIP: t",
    "body": "b",
    "state": "open",
    "merged": False,
    "draft": True,
    "head": {"label": "b", "ref": "b", "sha": "c" * 40, "repo": {"full_name": "a/b"}},
    "base": {"ref": "main"},
    "labels": [{"name": "l"}],
    "requested_reviewers": [{"login": "mel"}],
    "user": {"login": "ada", "type": "User"},
    "author": {"username": "ada"},
    "username": "ada",
    "closed_by": {"login": "ada", "username": "ada"},
    "source_branch": "b",
    "target_branch": "main",
    "sha": "c" * 40,
    "detailed_merge_status": "mergeable",
    "permission": "write",
    "access_level": 30,
    "node_id": "n",
    "data": {"repository": {"pullRequest": {"mergeable": "MERGEABLE"}}},
    "type": "close",
}
"""One object with the fields that all three forges use for pull requests, users and events."""
FORGE_RESPONSES: tuple[tuple[int, str, Any], ...] = (
    (200, "X-Total-Count: 1", [REQUEST]),
    (200, "ETag: x", REQUEST),
    (403, "Retry-After: 5", {"message": "secondary rate limit"}),
    (429, "X-RateLimit-Remaining: 0\nX-RateLimit-Reset: 99\nX-RateLimit-Limit: 9", {}),
    (422, "", {"message": "no", "errors": [{"message": "why"}]}),
)
POLICY = {
    "policyVersion": "7",
    "releaseGroup": "chat",
    "default": {"workerRevision": "r0123456789"},
    "routerRevisionBindings": [{"routerRevision": "r1123456789", "workerRevision": "r1123456789"}],
}
WORKER = {"revision": "r0123456789", "role": "worker", "url": "http://10.0.0.7:8000", "ttlSeconds": 5}
REVISION_STATUS = {"workers": {"worker": {"registered": 1, "routable": 1}}, "inFlight": 0}
STATUS = {"policyVersion": "7", "ready": True, "revisions": {"r0123456789": REVISION_STATUS}}
GENERATORS = [
    {"list": {"elements": [{"site": "east"}], "elementsYaml": "[{site: west}]"}},
    {"git": {"files": [{"path": "apps/*/app.yaml"}], "values": {"at": "{{.site}}"}, "pathParamPrefix": "p"}},
    {"git": {"directories": [{"path": "apps/*"}], "template": {"spec": {"project": "b"}}}},
]
SELECTOR = {"matchLabels": {"site": "east"}, "matchExpressions": [{"key": "a", "operator": "NotIn"}]}
APPLICATION_SET = {
    "generators": [{"matrix": {"generators": GENERATORS[:2]}, "selector": SELECTOR}, GENERATORS[2]],
    "template": {"metadata": {"name": "{{.site}}"}, "spec": {"project": "a"}},
    "templatePatch": "spec: {project: '{{.site}}'}",
}
PUSH_EVENT = b'{"ref": "refs/heads/main"}'


def seeds() -> dict[str, list[bytes]]:
    """Return the seed inputs by target name."""
    signed = f"webhook-id: 1\nwebhook-timestamp: {int(time.time())}\nwebhook-signature: v1,aGk=\n\n".encode()
    return {
        "documents": [
            b"a: &x {b: [1, 0x1f, 1e3, ~, yes]}\nc: *x\n---\n<<: {d: !!str 1}\ne: |\n  t\n",
            b"- !!binary aGk=\n- !!set {a}\n- 2026-01-01\n- 'it''s'\n",
        ],
        "specs": [path.read_bytes() for path in SPECS],
        "quantities": [b"500m", b"1.5Gi", b"-1e3", b"0.000000001"],
        "rollout-files": [path.read_bytes() for path in VERSIONS[::6]],
        "webhooks": [
            b"X-Hub-Signature-256: sha256=" + b"0a" * 32 + b"\n\n" + PUSH_EVENT,
            b"X-Gitlab-Token: no\n\n" + PUSH_EVENT,
            signed + PUSH_EVENT,
        ],
        "forges": [
            f"{code}\n{head}\n\n{json.dumps(value)}".encode() for code, head, value in FORGE_RESPONSES
        ],
        "routers": [json.dumps(message).encode() for message in (POLICY, WORKER, STATUS)],
        "variables": [b"a-b\n${A} $${A} ${B:=${A}} ${A:1:2} ${A//-/.} ${A^^} ${EMPTY:-x} ${SECRET}"],
        "templates": [
            b"{{ range $i, $n := .sizes }}{{- if eq $n 2 }}{{ $i }}{{ else }}{{ $.name }}{{ end }}{{ end }}",
            b'{{ $m := .model }}{{ with $m }}{{ toYaml . | nindent 2 }}{{ end }}{{ dig "a" "b" . | lower }}',
            b'{{ has (print .name "-") (list "a") }}{{ index .sizes 1 }}{{ .model.id | replace "/" "-" }}',
        ],
        "generators": [
            json.dumps({"spec": APPLICATION_SET | {"goTemplate": is_go}}).encode() for is_go in (True, False)
        ],
    }
