"""The text of the `replicas` gate, which hands replica counts over to an autoscaler.

The gate removes the counts from the output. If no other field manager owns them, they fall back to their
default. The text shows what that would cost, how to check the owners, and how to hand the fields over.
"""

import json

from gitops_rollout.api.impact import Verdict
from gitops_rollout.api.json_values import Json, Object, mapping
from gitops_rollout.api.text.wording import plural
from gitops_rollout.api.workload import WHOLE, WorkloadKey
from gitops_rollout.output.gates.text.context import ChecklistHeading, GateContext
from gitops_rollout.planner.phases.source_spec import replica_ownership
from gitops_rollout.planner.state.gate import Gate
from gitops_rollout.planner.traffic import routing

_HANDOVER = "handover-to-autoscaler"


def replicas_gate_lines(key: WorkloadKey, context: GateContext, gate: Gate) -> list[str]:
    """Ask the reviewer to confirm that another field manager owns the replica counts."""
    adapted = context.kind.adapter_components(context.state.accepted.controls) & gate.counts.keys()
    if adapted:
        how_to_keep, names = "take the scalingAdapter out of the source", ", ".join(sorted(adapted))
        advice = [
            f"{names}: a scaling adapter owns the count; Dynamo rejects other changes to it.",
            "Until the adapter scales once, only Git owns the field, and Dynamo refuses the graph",
            "without it. So hand the count over before you merge. This changes no pod:",
        ]
    else:
        how_to_keep = "write `replicasFrom: Source`"
        advice = [
            "An autoscaler owns the count only after it changes it, and the next sync reverts such a change.",
            "So hand the count over before you merge. This changes no pod:",
        ]
    resource = f"{context.kind.kind.lower()}.{context.kind.api_versions[0].partition('/')[0]}"
    spec_text = context.history[gate.revision].text
    managers = "(Flux: kustomize-controller, Argo CD: argocd-controller)"
    lines = [
        ChecklistHeading("By merging you confirm that another field manager owns these counts:"),
        *(
            f"- {replica_ownership.replicas_path(name)}: {replica_ownership.describe_reset(count)}"
            for name, count in sorted(gate.counts.items())
        ),
        "",
        f"Without another owner, {describe_fallback_to_default(key, context, gate)}. Check first: "
        "the list of field managers has",
        f"to name one besides your GitOps tool {managers}:",
        f"    kubectl -n {key.namespace} get {resource} {_object_name(key, context)} -o yaml "
        "--show-managed-fields",
        "",
        *advice,
        f"    echo '{_handover_manifest(key, _object_name(key, context), spec_text, gate)}' |",
        f"        kubectl apply --server-side --field-manager={_HANDOVER} -f -",
    ]
    return [*lines, "", f"To keep the count in Git, {how_to_keep}, or leave this gate open."]


def describe_fallback_to_default(key: WorkloadKey, context: GateContext, gate: Gate) -> str:
    """Describe how many pods and GPUs would be removed or added if the counts fell back to their default."""
    spec_text, controls = context.history[gate.revision].text, context.state.accepted.controls
    before, after = (
        context.kind.footprint(context.history.spec(key, spec_text, variant), Verdict.SCALE_ONLY)
        for variant in (controls, context.kind.without_counts(controls, gate.counts.keys()))
    )
    pods = sum(component.pods for component in before) - sum(component.pods for component in after)
    gpus = sum(component.gpus for component in before) - sum(component.gpus for component in after)
    verb = "are removed" if pods > 0 else "are added"
    amounts = f"{plural(abs(pods), 'pod')} and {plural(abs(gpus), 'GPU')}"
    return f"{amounts} {verb}"


def _object_name(key: WorkloadKey, context: GateContext) -> str:
    return routing.object_name(context.state, context.state.stable) or key.name


def describe_handover_command(key: WorkloadKey, name: str, spec_text: Object, gate: Gate) -> str:
    manifest = _handover_manifest(key, name, spec_text, gate)
    return f"echo '{manifest}' | kubectl apply --server-side --field-manager={_HANDOVER} -f -"


def _handover_manifest(key: WorkloadKey, object_name: str, spec_text: Object, gate: Gate) -> str:
    """Return a JSON manifest with only the replica counts, to claim those fields by server-side apply."""
    names = gate.counts.keys()
    components: list[Json] = [{"name": name, "replicas": gate.counts[name]} for name in sorted(names)]
    spec: Object = {"replicas": gate.counts[WHOLE]} if WHOLE in names else {"components": components}
    if WHOLE not in names and "services" in mapping(spec_text.get("spec")):
        spec = {"services": {name: {"replicas": gate.counts[name]} for name in sorted(names)}}
    manifest: Object = {
        "apiVersion": spec_text.get("apiVersion"),
        "kind": key.kind,
        "metadata": {"name": object_name, "namespace": key.namespace},
        "spec": spec,
    }
    return json.dumps(manifest)
