"""Several pipelines with one source and one output branch. The test merges their gates."""

from copy import replace
from dataclasses import dataclass, field

from gitops_rollout.api.config_maps import ConfigMapMode
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.service.pipeline.runner import open_pipeline
from tests.reconcile.support.specs import policy, serving
from tests.reconcile.support.world import World, key

REGIONS = {"staging": [], "eu": ["staging"], "us": ["staging"]}
CHAIN = {"staging": [], "eu": ["staging"], "us": ["eu"], "asia": ["eu"]}
PAIR = {"staging": [], "eu": ["staging"]}
POLICIES = {
    "partition": "steps: [1, 50%, 100%]",
    "parallel": "strategy: Parallel, renames: Accepted, steps: [25%, 50%, 100%]",
}
PATCH = """\
patches:
- target: {name: chat}
  patch: |
    - {op: add, path: /spec/template/roles/0/entryTemplate/spec/containers/0/%s, value: %s}
"""


def with_args(*args):
    return lambda spec: f"{spec}            args: {list(args)}\n"


def two_roles(prefill, decode, prefill_replicas=1):
    spec = serving(image=f"engine:{decode}", policy="steps")
    role = spec[spec.index("    - name: decode") :].replace("decode", "prefill")
    role = role.replace(f"engine:{decode}", f"prefill:{prefill}")
    return spec + role.replace("replicas: 1", f"replicas: {prefill_replicas}")


@dataclass
class Fleet:
    world: World
    after: dict
    fields: str = POLICIES["partition"]
    settings: dict = field(default_factory=dict)

    def __post_init__(self):
        first = self.world.pipeline
        self.pipelines = {
            name: replace(
                first,
                name=name,
                after=tuple(earlier),
                source=replace(first.source, paths=(name,)),
                output=replace(first.output, root=name),
                config_maps=ConfigMapMode.VERSIONED,
                **self.settings,
            )
            for name, earlier in self.after.items()
        }

    def write_policies(self):
        self.world.commit({f"{name}/policy.yaml": policy(spec=f"{{{self.fields}}}") for name in self.after})

    def start(self):
        self.write_policies()
        self.commit(1)
        self.poll_all()
        return self

    def commit(self, version, *names, edit=lambda spec: spec):
        """Give the workload a new image, by default in all pipelines."""
        spec = edit(serving(image=f"engine:{version}", policy="steps"))
        return self.world.commit({f"{name}/chat.yaml": spec for name in names or self.after})

    def poll(self, name, command=None, workload="chat"):
        """Run a pass, and return the workload's status afterwards."""
        settings = replace(self.world.settings, pipelines=tuple(self.pipelines.values()))
        with open_pipeline(settings, self.pipelines[name]) as runner:
            reports = runner.run_pass(self.world.now, {key(workload): command} if command else None).workloads
            if key(workload) not in (report.key for report in reports):  # it is at rest
                reports = runner.status(self.world.now).workloads
        return next(report for report in reports if report.key.name == workload)

    def poll_all(self):
        for name in self.after:
            self.poll(name)

    def abort(self, name, reason=""):
        return self.poll(name, Command(CommandKind.ABORT, reason=reason))

    def step(self, name, workload="chat"):
        """Merge the open gate. Return whether there was one."""
        report = self.poll(name, workload=workload)
        if self.world.wait_for_routes(report):
            report = self.poll(name, workload=workload)
        branch = report.gate_branch
        if branch:
            self.world.merge(branch)
            self.poll(name, workload=workload)
        return bool(branch)

    def finish(self, name):
        """Merge gates until none opens."""
        for _ in range(30):
            report = self.poll(name)
            self.world.wait_for_routes(report)
            if not (branch := report.gate_branch or self.poll(name).gate_branch):
                return
            self.world.merge(branch)
        raise AssertionError("the gates come to no end")

    def versions(self, name, workload="chat"):
        """Return the versions of stable, the candidate and the offered revision."""
        with open_pipeline(self.world.settings, self.pipelines[name]) as runner:
            record = runner.earlier_environments.read_record(name).workload(key(workload))
            state = record.state
            revisions = (state.stable, state.candidate, state.offered)
            return tuple(_version(record.revision(revision)) if revision else None for revision in revisions)

    def hold(self, name):
        return self.poll(name).closed


def _version(revision):
    return int(str(revision.text).partition("engine:")[2].partition("'")[0])
