"""The spellings of a Service's address, and the text that only looks like one."""

import base64

import pytest
import yaml

from gitops_rollout.source.passthrough.addresses import WordIndex, find_mention, searched_text
from gitops_rollout.source.passthrough.references import Ref

SERVICE = Ref("Service", "serving", "chat-frontend")


def is_mentioned(body, namespace):
    manifest = yaml.safe_load(body)
    is_indexed = WordIndex([(0, searched_text(manifest))]).containing(SERVICE.name)
    return bool(is_indexed and find_mention(manifest, namespace, SERVICE, is_unique=True))


@pytest.mark.parametrize(
    "body",
    [
        "data: {a: 'http://chat-frontend/v1'}",
        "data: {a: 'chat-frontend:8000'}",
        "data: {FRONTEND: chat-frontend}",
        "data: {a: 'other:80,chat-frontend:$(PORT)'}",
        "data: {a: '${UPSTREAM:-chat-frontend:8000}'}",
        "data: {a: 'chat-frontend.$(POD_NAMESPACE).svc'}",
        'data: {a: "upstream llm {\\n  server chat-frontend;\\n}"}',
        'data: {a: "hosts:\\n- chat-frontend\\n"}',
        "spec: {args: [--host, chat-frontend]}",
        "spec: {args: [--backend=chat-frontend]}",
        "spec: {args: ['until nc -z chat-frontend 8000; do sleep 1; done']}",
        "spec: {args: [port-forward, svc/chat-frontend]}",
        "spec: {env: [{name: LLM_HOST, value: chat-frontend}, {name: DYN_NAMESPACE, value: dynamo}]}",
        "spec: {services: [{name: chat-frontend, port: 8000}]}",
        "spec: {backend: {serviceName: chat-frontend}}",
        "spec: {ref: {kind: Service, name: chat-frontend}}",
    ],
)
def test_name_without_a_namespace_counts_only_nearby(body):
    assert (is_mentioned(body, "serving"), is_mentioned(body, "web")) == (True, False)


@pytest.mark.parametrize(
    "body",
    [
        "data: {a: chat-frontend.serving}",
        "data: {a: 'HTTP://Chat-Frontend.serving.svc:8000'}",
        "data: {a: chat-frontend.serving.svc.cluster.local.}",
        "data: {a: 'dns:///chat-frontend.serving:8000'}",
        "data: {a: _http._tcp.chat-frontend.serving.svc.cluster.local}",
        "data: {a: 'outbound|8000||chat-frontend.serving.svc.cluster.local'}",
        'data: {a: "first\\nchat-frontend.serving"}',
        'data: {a: "models:\\n- {host: chat-frontend, namespace: serving}\\n"}',
        """data: {a: '{"url": "http:\\/\\/chat-frontend.serving"}'}""",
        "spec: {weights: {'chat-frontend.serving:8000': 1}}",
        "spec: {service: serving/chat-frontend}",
        "spec: {targetNamespace: serving, values: {url: 'http://chat-frontend'}}",
        "spec: {env: [{name: HOST, value: chat-frontend}, {name: LLM_NAMESPACE, value: serving}]}",
        "metadata: {annotations: {example.com/auth-url: 'http://chat-frontend.serving'}}",
        f"{{kind: Secret, data: {{a: {base64.b64encode(b'http://chat-frontend.serving').decode()}, b: é}}}}",
    ],
)
def test_name_with_its_namespace_counts_anywhere(body):
    assert is_mentioned(body, "web")


@pytest.mark.parametrize(
    "body",
    [
        "data: {a: 'http://chat-frontend-v2:8000', b: 'http://my-chat-frontend.serving'}",
        "data: {a: 'http://chat-frontend.staging:8000', b: chat-frontend.serving-2.svc}",
        "data: {a: 'https://chat-frontend.serving.example.com', b: 'http://eu.chat-frontend'}",
        "data: {a: 'http://wiki/chat-frontend', chat-frontend.yaml: '', chat-frontend: 'on'}",
        "data: {a: 'Restart chat-frontend if it hangs', b: '-l app=chat-frontend'}",
        'data: {a: "# http://chat-frontend:8000\\nurl: http://gateway\\n"}',
        'data: {a: "labels:\\n  service: chat-frontend\\n"}',
        "metadata: {name: chat-frontend, labels: {service: chat-frontend}}",
        "spec: {host: chat-frontend, namespace: staging}",
        "spec: {selector: {service: chat-frontend}, serviceAccountName: chat-frontend}",
        "spec: {containers: [{name: chat-frontend, image: 'chat-frontend:1'}]}",
        "spec: {env: [{name: OTEL_SERVICE_NAME, value: chat-frontend}], configMapRef: {name: chat-frontend}}",
        "spec: {volumeMounts: [{subPath: chat-frontend}, {subPathExpr: chat-frontend}]}",
        "spec: {workingDir: chat-frontend, path: chat-frontend, args: [--log-file, chat-frontend]}",
        "spec: {backendRef: {kind: Backend, name: chat-frontend}}",
        "spec: {targetRefs: [{kind: Service, name: chat-frontend}]}",
        """spec: {expr: 'up{service="chat-frontend"}'}""",
    ],
)
def test_other_names_labels_and_prose_are_no_address(body):
    assert not is_mentioned(body, "serving")


def test_name_that_a_user_chose_needs_the_form_of_an_address():
    service = Ref("Service", "serving", "chat")
    assert find_mention({"data": {"DEFAULT": "chat"}}, "serving", service) is None
    assert find_mention({"data": {"HOST": "chat"}}, "serving", service) == "data.HOST"
