"""A model server and its chart, and the means to see how `init` and a pass treat them."""

import yaml

from tests import gitrepo
from tests.setup.manifests import VLLM, deployment, service


def server(name="chat", **container):
    return "---\n" + yaml.safe_dump_all([deployment(name, VLLM | container), service(name)]).replace(
        "  namespace: serving\n", ""
    )


CHART = {
    "charts/llm/Chart.yaml": "apiVersion: v2\nname: llm\nversion: 0.1.0\n",
    "charts/llm/values.yaml": "image: vllm/vllm-openai:v1\n",
    "charts/llm/templates/all.yaml": server("{{ .Release.Name }}", image="{{ .Values.image }}"),
}


def publish(user, *options):
    """Run a pass, and return the output's Deployments by namespace and name."""
    user.git("push", "--quiet", "origin", "HEAD")
    user("once", *options)
    files = gitrepo.git(user.origin, "grep", "-l", "^kind: Deployment", "rollouts").split()
    values = [yaml.safe_load(gitrepo.git(user.origin, "show", file)) for file in files]
    return {
        "{namespace}/{name}".format(**value["metadata"]): value for value in values if "metadata" in value
    }


def image_of(value):
    return value["spec"]["template"]["spec"]["containers"][0]["image"]


def reasons(proposal):
    return {server["name"]: server["reason"] for server in proposal["leftOut"]}
