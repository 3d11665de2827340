"""Find the port of a model server."""

import re

from gitops_rollout.api.json_values import Object, at, sequence, text
from gitops_rollout.api.metrics.engines import infer_engine
from gitops_rollout.workloads.observation.ports import USUAL_PORTS

_PORT_OPTION = re.compile(r"""(?<!\S)--port[=\s]+["']?(?:(\d{1,5})\b|\$[({]?(\w+))""")


def find_port(server: Object, *, for_metrics: bool = True) -> int | None:
    """Return the port of an engine's HTTP server, by the strongest sign that its container has."""
    command = " ".join(map(str, (*sequence(server.get("command")), *sequence(server.get("args")))))
    variables = {text(at(entry, "name")): at(entry, "value") for entry in sequence(server.get("env"))}
    declared = sequence(server.get("ports"))
    named = {text(at(entry, "name")): at(entry, "containerPort") for entry in declared if at(entry, "name")}
    probed = at(server, "readinessProbe", "httpGet", "port")
    candidates = [
        *(number or variables.get(name) for number, name in reversed(_PORT_OPTION.findall(command))),
        named.get("metrics") if for_metrics else None,
        named.get(text(probed), probed),
        named.get("http"),
        *(at(entry, "containerPort") for entry in declared),
        USUAL_PORTS.get(infer_engine(server)),
    ]
    return next((int(str(port)) for port in candidates if re.fullmatch("[0-9]{1,5}", str(port))), None)
