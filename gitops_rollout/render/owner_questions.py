"""Who owns the replicas? What the default would be, what goes with it, and how to see the owner."""

import json
from collections.abc import Collection

from gitops_rollout.api.values import Json, Object, mapping
from gitops_rollout.api.verdict import Verdict
from gitops_rollout.api.wording import plural
from gitops_rollout.api.workload import WHOLE, Spec, WorkloadKey
from gitops_rollout.render.question import Question
from gitops_rollout.rollout.phases import owners
from gitops_rollout.rollout.state.gate import Gate
from gitops_rollout.rollout.traffic import routing

_HANDOVER = "handover-to-autoscaler"


def owner_lines(key: WorkloadKey, question: Question, gate: Gate) -> list[str]:
    """Ask whether somebody in the cluster owns the counts that are still written."""
    adapted = question.kind.adapted(question.state.accepted.controls) & gate.counts.keys()
    managers = "(Flux: kustomize-controller, Argo CD: argocd-controller)"
    lines = [
        "By merging you confirm that another field manager owns these counts. They leave the output:",
        *(f"- {owners.path(name)}: {owners.falls(count)}" for name, count in sorted(gate.counts.items())),
        "",
        f"Without another owner, {_loss(key, question, gate)}. Check first: the list of field managers has",
        f"to name one besides your GitOps tool {managers}:",
        f"    kubectl -n {key.namespace} get {_resource(question)} {_name(key, question)} -o yaml "
        "--show-managed-fields",
    ]
    lines += ["", *(_adapter(adapted) if adapted else _AUTOSCALER)]
    lines += [
        f"    echo '{_partial(key, question, gate)}' |",
        f"        kubectl apply --server-side --field-manager={_HANDOVER} -f -",
    ]
    keeps = "take the scalingAdapter out of the source" if adapted else "write `replicasFrom: Source`"
    return [*lines, "", f"To keep the count in Git, {keeps}, or leave this open."]


_AUTOSCALER = (
    "An autoscaler owns the count only after it changes it, and the next sync reverts such a change.",
    "So hand the count over before you merge. This moves no pod:",
)


def _adapter(names: Collection[str]) -> tuple[str, ...]:
    return (
        f"{', '.join(sorted(names))}: a scaling adapter owns the count; Dynamo lets nobody else change it.",
        "Until the adapter scales once, only Git owns the field, and Dynamo refuses the graph",
        "without it. So hand the count over before you merge. This moves no pod:",
    )


def _loss(key: WorkloadKey, question: Question, gate: Gate) -> str:
    """Say how many pods and GPUs the default takes away, or adds."""
    text, controls = question.history[gate.revision].text, question.state.accepted.controls
    before, after = (
        question.kind.footprint(Spec(key, text, one), Verdict.SCALE_ONLY)
        for one in (controls, question.kind.without_counts(controls, gate.counts.keys()))
    )
    pods = sum(one.pods for one in before) - sum(one.pods for one in after)
    gpus = sum(one.gpus for one in before) - sum(one.gpus for one in after)
    word = "go" if pods > 0 else "are added"
    some = f"{plural(abs(pods), 'pod')} and {plural(abs(gpus), 'GPU')}"
    return f"{some} {word}"


def _resource(question: Question) -> str:
    group = question.kind.api_versions[0].partition("/")[0]
    return f"{question.kind.kind.lower()}.{group}"


def _name(key: WorkloadKey, question: Question) -> str:
    return routing.object_name(question.state, question.state.stable) or key.name


def _partial(key: WorkloadKey, question: Question, gate: Gate) -> str:
    """Give an object that says nothing but the counts."""
    names = gate.counts.keys()
    text = question.history[gate.revision].text
    components: list[Json] = [{"name": one, "replicas": gate.counts[one]} for one in sorted(names)]
    spec: Object = {"replicas": gate.counts[WHOLE]} if WHOLE in names else {"components": components}
    if WHOLE not in names and "services" in mapping(text.get("spec")):
        spec = {"services": {one: {"replicas": gate.counts[one]} for one in sorted(names)}}
    value: Object = {
        "apiVersion": text.get("apiVersion"),
        "kind": key.kind,
        "metadata": {"name": _name(key, question), "namespace": key.namespace},
        "spec": spec,
    }
    return json.dumps(value)
