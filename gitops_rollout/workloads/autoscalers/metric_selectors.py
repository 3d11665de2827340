"""Make an autoscaler's metrics follow a workload to the object of another revision.

Only labels whose values derive from the object's name are changed. Others may equal that name by
coincidence, such as `model_name` or `app`, and keep their value in every revision.

The name is the whole value of `modelserving.volcano.sh/name` and `nvidia.com/dynamo-graph-deployment-name`,
also in Prometheus's spelling. In `dynamo_namespace`, `pod`, `pod_name`, `exported_pod` and
`kubernetes_pod_name`, the name is replaced at the start of the value.
"""

import re
from collections.abc import Collection
from dataclasses import dataclass

from gitops_rollout.api.json_values import Json
from gitops_rollout.workloads.dynamograph.rendering.parallel import dynamo_namespace

_OBJECT_LABELS = ("modelserving_volcano_sh_name", "nvidia_com_dynamo_graph_deployment_name")
_SCOPE_LABEL = "dynamo_namespace"
_POD_LABELS = ("pod", "pod_name", "exported_pod", "kubernetes_pod_name")
_WORKLOAD_KINDS = ("ModelServing", "DynamoGraphDeployment")
_MATCHER = re.compile(r"""(?<![\w./-])([\w./-]+)("?\s*[=!][=~]?\s*["'`])([^"'`]*)""")
"""A PromQL label matcher: the label, the operator with the opening quote, and the value."""


@dataclass(frozen=True, slots=True)
class Rename:
    """The object name that the user wrote, and the one to publish."""

    namespace: str
    old: str
    new: str
    components: Collection[str]
    kind: str = ""
    """The workload's kind. kube-state-metrics has its name in a label that is called after it."""

    def apply(self, value: Json) -> Json:
        """Rename the object in all label selectors, object references and queries within `value`."""
        if isinstance(value, str):
            return _MATCHER.sub(lambda m: f"{m[1]}{m[2]}{self._label_value(m[1], m[3])}", value)
        if isinstance(value, list):
            return [self.apply(item) for item in value]
        if not isinstance(value, dict):
            return value
        label, values = value.get("key"), value.get("values")
        if isinstance(label, str) and isinstance(values, list):  # an entry of `matchExpressions`
            return {**value, "values": [self._member(label, item) for item in values]}
        if value.get("kind") in (*_WORKLOAD_KINDS, self.kind) and value.get("name") == self.old:
            return {**value, "name": self.new}
        return {name: self._member(name, member) for name, member in value.items()}

    def _member(self, name: str, member: Json) -> Json:
        return self.apply(self._label_value(name, member) if isinstance(member, str) else member)

    def _label_value(self, label: str, value: str) -> str:
        # Prometheus replaces punctuation in label names, and its exporters add prefixes such as `label_`.
        label = re.sub(r"\W", "_", label)
        if label.endswith(_OBJECT_LABELS) or label == self.kind.lower():
            return self.new if value == self.old else value
        if label.endswith(_SCOPE_LABEL):
            old, new = (dynamo_namespace(self.namespace, name) for name in (self.old, self.new))
            return self._replace_prefix(value, old, new)
        return self._replace_prefix(value, self.old, self.new) if label in _POD_LABELS else value

    def _replace_prefix(self, value: str, old: str, new: str) -> str:
        """Replace a leading name, unless it begins another workload's name, as `chat` does `chat-large`."""
        components = "".join(f"|-{re.escape(name.lower())}" for name in self.components if name)
        return re.sub(rf"^(\^?){re.escape(old)}(?=$|-?[^\w-]|-\d{components})", rf"\g<1>{new}", value)
