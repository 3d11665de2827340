"""Change a workload, roll it out and read its status through the CLI."""

from tests.cli.shell import Team
from tests.prepared import committed_once
from tests.reconcile.support.specs import policy, serving

CHAT = ("ms/chat", "-n", "serving")


def commit_change(team: Team, image: str = "engine:2", **fields: object) -> None:
    """Commit a change to `chat` in the source."""
    team.commit({"chat.yaml": serving(image=image, policy="steps", **fields)})  # type: ignore[arg-type]


def reason_and_command(team: Team) -> tuple[str, str]:
    """Return the reason that `status` reports for `chat`, and the first two words of the suggested
    command.
    """
    (chat,) = team.json("status")["workloads"]
    waiting = chat["waiting"]
    return chat["reason"], " ".join(waiting["command"].split()[1:3]) if waiting else ""


LEGACY_HISTORY = """\
apiVersion: v1
kind: List
items:
- apiVersion: apps/v1
  kind: ControllerRevision
  metadata:
    name: chat-5f6
    namespace: serving
    labels: {modelserving.volcano.sh/name: chat, modelserving.volcano.sh/revision: 5f6}
    ownerReferences: [{kind: ModelServing, name: chat, uid: u-1, controller: true}]
  revision: 1
  data:
    data:
    - name: decode
      replicas: 1
      workerReplicas: 0
      entryTemplate: {spec: {containers: [{name: main, image: "engine:0"}]}}
- {apiVersion: v1, kind: Pod, metadata: {name: chat-0-decode-0-0, namespace: serving}}
"""


@committed_once
def _roll_out(team: Team) -> None:
    team.commit({"policy.yaml": policy(), "chat.yaml": serving(policy="steps")})
    team.settle()
    commit_change(team)
    team.settle()
    while team.gates():
        assert team("gate", "approve", *CHAT).code == 0
