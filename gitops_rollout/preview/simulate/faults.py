"""The faults that can be injected into a simulation, and the parser for `--faults`.

Each field of `Faults` declares one fault with its rate and its description for users. The actor that a fault
affects reads the rate and draws against it.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, fields
from types import MappingProxyType

NONE, SOME, ALL = "none", "some", "all"


def _fault(rate: float, description: str, *, some: bool = False) -> float:
    """Declare a fault with its rate when enabled and its description. `some` adds it to `--faults some`."""
    metadata = MappingProxyType({"rate": rate, "what": description, "some": some})
    return field(default=0.0, metadata=metadata)


@dataclass(frozen=True, slots=True)
class Faults:
    """The rate of every fault, or 0 if it is off.

    Most rates apply per turn of the affected actor, and `Actors.pick_random` scales some down. Others, such
    as `bad_answers` and `pruned_field`, are drawn once per revision or run.
    """

    lag: float = _fault(0.5, "Argo CD or Flux syncs late", some=True)
    skip: float = _fault(0.5, "a late sync skips commits", some=True)
    reorder: float = _fault(0.5, "a sync applies objects in any order", some=True)
    retry_old: float = _fault(0.1, "a sync of an older commit is retried")
    partial: float = _fault(0.3, "a sync stops halfway", some=True)
    crash: float = _fault(0.1, "the service crashes between two pushes", some=True)
    two_services: float = _fault(0.5, "a second service writes, too", some=True)
    clock_jumps: float = _fault(0.02, "the clock jumps by up to three days")
    late_people: float = _fault(0.4, "reviewers merge days later", some=True)
    careless: float = _fault(0.2, "reviewers merge without checking")
    stale_merges: float = _fault(0.1, "a stale gate is merged by force")
    orders: float = _fault(0.1, "users abort, decline and retry", some=True)
    changes: float = _fault(0.1, "the source reverts or gets a third revision", some=True)
    scaling: float = _fault(0.1, "the source changes replicas", some=True)
    reverts: float = _fault(0.1, "a merged gate is reverted")
    edits: float = _fault(0.1, "the output is edited by hand")
    force_push: float = _fault(0.03, "the output branch is rewound")
    refuse_push: float = _fault(0.2, "the server refuses every push", some=True)
    scaler: float = _fault(0.1, "an autoscaler changes replicas", some=True)
    unknown_facts: float = _fault(0.3, "some facts are never known", some=True)
    stale_facts: float = _fault(0.3, "the service sees stale cluster state", some=True)
    flapping: float = _fault(0.1, "facts are briefly false or unknown")
    bad_answers: float = _fault(0.3, "the candidate fails its checks", some=True)
    router_restarts: float = _fault(0.1, "routers restart and lose their policy", some=True)
    paused_puts: float = _fault(0.5, "sending a router policy stalls", some=True)
    pruned_field: float = _fault(0.5, "the CRD prunes spec.rollout", some=True)
    controller_upgrade: float = _fault(0.05, "an upgrade changes Kthena's hashes (before v1.1)")
    pod_deaths: float = _fault(0.1, "pods die", some=True)
    obstacles: float = _fault(0.1, "a queue, an earlier environment, the source or a dry run holds the step")
    crash_loop: float = _fault(0.5, "candidate pods crash every few minutes")
    readiness_blip: float = _fault(0.1, "one candidate pod is briefly unready")
    broken_stable: float = _fault(0.3, "the stable pods to be replaced are down")
    stall: float = _fault(0.02, "the sync of one folder stops for up to an hour")
    stray_files: float = _fault(0.1, "the source gets an unrelated file that is broken or no manifest")
    suspends: float = _fault(0.1, "users suspend the rollout beside a broken file")
    typos: float = _fault(0.1, "the spec or the policy is invalid")
    restored_backup: float = _fault(0.05, "the output branch is rewound, and the cache is empty")
    lost_branch: float = _fault(0.02, "the output branch is deleted, and the cache is empty")
    slow_load: float = _fault(0.5, "new pods load their model for up to two hours")
    failing_requests: float = _fault(0.5, "the candidate's checks show that it fails most requests")
    low_traffic: float = _fault(0.5, "the candidate's checks pass on too few requests for a full verdict")
    no_verdicts: float = _fault(0.3, "the probe is refused, or Prometheus is down or lacks the pods")
    closing_windows: float = _fault(0.3, "the policy's window closes during the rollout")
    freezes: float = _fault(0.3, "a freeze begins")
    timed_suspends: float = _fault(0.3, "users suspend the rollout at any time")
    node_drains: float = _fault(0.2, "a node drain evicts up to three pods in turn")
    queued_pods: float = _fault(0.3, "other teams queue pods for the same GPUs")
    node_autoscaler: float = _fault(0.2, "a node autoscaler adds GPUs for pending pods")
    unmatched_selector: float = _fault(0.15, "no node matches the new spec until it is corrected")
    git_outage: float = _fault(0.5, "Git is down, and a user may run abort meanwhile")

    @property
    def pod_fault_rates(self) -> Mapping[str, float]:
        """Return the rates of the enabled pod faults. These stay on after the other faults have stopped."""
        names = ("crash_loop", "readiness_blip", "broken_stable")
        return {name: rate for name in names if (rate := getattr(self, name))}

    def __bool__(self) -> bool:
        return any(getattr(self, fault.name) for fault in fields(self))

    @property
    def names(self) -> tuple[str, ...]:
        """Return the command-line names of the enabled faults."""
        return tuple(fault_cli_name(fault.name) for fault in fields(self) if getattr(self, fault.name))

    @classmethod
    def parse(cls, option: str) -> Faults:
        """Parse `none`, `some`, `all` or a list such as `lag,crash`. Raise ValueError for an unknown name.

        A list may also name those groups, as in `some,careless`.
        """
        known = {fault_cli_name(fault.name): fault for fault in fields(cls)}
        groups = {
            NONE: [],
            SOME: [name for name, fault in known.items() if fault.metadata["some"]],
            ALL: list(known),
        }
        words = (word.strip().lower().replace("_", "-") for word in option.split(","))
        selected = [name for word in words for name in groups.get(word, [word])]
        unknown = [word for word in selected if word not in known]
        if unknown:
            raise ValueError(f"{unknown[0]!r} is not a fault; choose none, some, all, {', '.join(known)}")
        return cls(**{known[name].name: known[name].metadata["rate"] for name in selected})


def fault_descriptions() -> Mapping[str, str]:
    """Return the description of every fault by its command-line name."""
    return {fault_cli_name(fault.name): fault.metadata["what"] for fault in fields(Faults)}


def fault_cli_name(name: str) -> str:
    """Return the command-line spelling of a field name."""
    return name.replace("_", "-")
