"""`init` names the selectors that the renaming in its policy would break."""

from gitops_rollout.api.documents.emit import emit
from tests.reconcile.support.selectors import BY_NAME, allow, manifest
from tests.reconcile.support.specs import serving


def test_init_names_each_selector_with_its_edit(user):
    template = "entryTemplate:\n        metadata: {labels: {app: chat}}\n"
    objects = [
        allow(BY_NAME),
        *(manifest(kind, selector=BY_NAME) for kind in ("PodDisruptionBudget", "PodMonitor")),
    ]
    user.has(
        {
            "specs/chat.yaml": serving("chat", "vllm:1", replicas=4).replace("entryTemplate:\n", template),
            "specs/others.yaml": "---\n".join(map(emit, objects)),
        }
    )
    printed = " ".join(user("init", "--kthena", "v1.0").out.split())
    assert all(f"{value['kind']} llm selects" in printed for value in objects)
    assert printed.count("replace modelserving.volcano.sh/name=chat with app=chat") == 3
    assert not any("Parallel" in file.read_text() for file in user.checkout.glob("specs/*-rollout.yaml"))
