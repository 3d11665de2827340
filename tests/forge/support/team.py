"""A test pipeline whose output repository is on a forge, so that its gates are pull requests."""

from copy import replace
from dataclasses import dataclass
from pathlib import Path

from gitops_rollout.api.pull_request import PullRequest, PullRequestState
from gitops_rollout.api.settings.credentials import Credentials
from gitops_rollout.api.settings.integrations import ForgeKind
from gitops_rollout.api.settings.settings import OutputSettings
from gitops_rollout.infra.ports import NewCommit, RefUpdate
from gitops_rollout.reconcile.publisher import GATE_REF_PATTERN
from tests import gitrepo
from tests.forge.support.testbed import ForgeTestbed
from tests.gitrepo import make_bare
from tests.reconcile.support import specs
from tests.reconcile.support.world import World


@dataclass
class Team(World):
    """A pipeline whose users merge, close and comment on the forge. `bare` is the server's repository."""

    ground: ForgeTestbed | None = None
    bare: Path = Path()

    @property
    def output(self) -> Path:
        return self.bare

    @property
    def on(self) -> ForgeTestbed:
        """The forge testbed."""
        assert self.ground is not None
        return self.ground

    def requests(self, state: PullRequestState | None = PullRequestState.OPEN) -> list[PullRequest]:
        """Return the pull requests in `state`, or all of them for None, newest first."""
        newest_first = sorted(self.on.forge.latest(), key=lambda request: -request.number)
        return [request for request in newest_first if state in (None, request.state)]

    def request(self) -> PullRequest:
        """Return the only open pull request."""
        (request,) = self.requests()
        return request

    def link(self, number: int) -> str:
        """Return the text that links to a pull request."""
        return f"!{number}" if self.on.terms.kind is ForgeKind.GITLAB else f"#{number}"

    def offer(self, image: str) -> None:
        """Commit a new image for chat to the source, and run a pass."""
        self.commit({"specs/chat.yaml": specs.serving("chat", image, policy="steps")})
        self.poll()


def create_team(
    ground: ForgeTestbed, folder: Path, account: Credentials | None = None, first: str = ""
) -> Team:
    """Create a team with chat on `vllm:1` and a three-step policy.

    `account` overrides the service's credentials, and `first` the manifest.
    """
    make_bare(folder / "source.git")
    created = Team(folder, ground=ground, bare=ground.bare)
    account = account or Credentials(
        password_file=ground.terms.token.file, password_env=ground.terms.token.env
    )
    assert account.password is not None
    over_http = ground.url.startswith("http")
    created.configure(
        output=OutputSettings(
            url=ground.url, credentials=account if over_http else None, ca_file=ground.terms.ca_file
        ),
        forge=replace(ground.terms, token=account.password, labels=("gitops-rollout",)),
    )
    created.commit({"specs/policy.yaml": specs.policy()})
    created.commit({"specs/chat.yaml": first or specs.serving("chat", "vllm:1", policy="steps")})
    created.poll()
    return created


def results(forge):
    """Return the number of the pull request and the text of every result comment."""
    comments = ((request, comment) for request in forge.latest() for comment in forge.comments(request))
    return sorted(
        (request.number, comment.body)
        for request, comment in comments
        if "<!-- rollout-result" in comment.body
    )


def make_gate_automatic(team: Team) -> None:
    """Mark the open gate as Automatic, as if a cluster had proved the step, so that the service merges it."""
    with team.open() as pipeline:
        output = pipeline.output
        refs = output.refs(GATE_REF_PATTERN)
        output.fetch(refs)
        ((ref, commit),) = refs.items()
        info = output.info(commit)
        paths = gitrepo.git(team.output, "diff", "--name-only", info.parents[0], commit).split()
        message = info.message.replace("Rollout-Output:", "Rollout-Gate: Automatic\nRollout-Output:")
        changes = {path: output.read(commit, path) for path in paths}
        rewritten = output.write(NewCommit(info.parents, changes, message, info.committed))
        output.push([RefUpdate(ref, commit, rewritten, fast_forward=False)])
