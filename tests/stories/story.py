"""A story as text: the pipelines, the options that differ from `Setup`'s defaults, and one event a line.

    pipelines staging, eu after staging
    with tags=overlay gate=Automatic
    commit image=2 in staging
    finish staging
    rollback staging --now, no pass

After each event the service runs passes until it has nothing to write, unless the line ends in `, no pass`.
`Player` has a method for each verb.
"""

from dataclasses import asdict, dataclass, field, replace

NO_PASS = ", no pass"


@dataclass(frozen=True)
class Setup:
    tags: str = "base"
    """Where the image's tag is set: `base` or `overlay`."""
    strategy: str = "Parallel"
    """`Parallel`, `Routed` (Parallel behind a Service), `InPlace` or `Recreate`."""
    gate: str = "Merge"
    proof: str = "Manual"
    """`Cluster` gives each pipeline an observed cluster. Gates other than `Merge` imply that."""
    newer: str = "Wait"
    """The policy's `onNewRevision`."""
    steps: str = "2"
    check: str = "none"
    """`external` adds a check to the first step."""
    policy: str = "written"
    """`short` leaves out the fields that are derived with the same value."""
    stamps: str = "no"
    """`yes` lets CI write the number of each commit that changes the workload into a pod annotation."""
    kustomize: str = "stand-in"
    """`real` runs the program."""

    @property
    def observes(self):
        return self.proof == "Cluster" or self.gate != "Merge"

    @property
    def options(self):
        return {name: value for name, value in asdict(self).items() if value != getattr(Setup, name)}


@dataclass(frozen=True)
class Story:
    after: dict
    """Each pipeline's predecessors. A pipeline is listed after them."""
    setup: Setup = field(default_factory=Setup)
    events: tuple = ()

    @classmethod
    def parse(cls, text):
        first, *lines = (line.strip() for line in text.strip().splitlines())
        after = {}
        for entry in first.removeprefix("pipelines ").split(", "):
            name, _, earlier = entry.partition(" after ")
            after[name] = tuple(earlier.split())
        options = lines.pop(0).split()[1:] if lines and lines[0].startswith("with ") else ()
        return cls(after, Setup(**dict(option.split("=") for option in options)), tuple(lines))

    def __str__(self):
        entries = (" after ".join([name, " ".join(earlier)]) for name, earlier in self.after.items())
        lines = ["pipelines " + ", ".join(entry.removesuffix(" after ") for entry in entries)]
        if options := self.setup.options:
            lines.append("with " + " ".join(f"{name}={value}" for name, value in options.items()))
        return "\n".join([*lines, *self.events])

    def with_setup(self, **options):
        return replace(self, setup=replace(self.setup, **options))
