"""The probe's connections."""

import socket
import ssl
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import trustme

from gitops_rollout.api.policy.probe import Api
from gitops_rollout.checks.probe.client import PodClient
from gitops_rollout.checks.probe.conversation import Call
from gitops_rollout.checks.probe.targets import Target
from gitops_rollout.infra.net.pod_proxy import PodProxy


def test_no_socket_stays_open_if_the_api_server_is_slow_to_end_tls():
    ca = trustme.CA()
    serving, calling = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH), ssl.create_default_context()
    ca.issue_cert("127.0.0.1").configure_cert(serving)
    ca.configure_trust(calling)

    def answer(listener):
        connection = serving.wrap_socket(listener.accept()[0], server_side=True)
        connection.recv(4096)
        connection.sendall(b'HTTP/1.1 200 OK\r\nContent-Length: 11\r\n\r\n{"data":[]}')
        return connection

    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor() as pool:
        answered = pool.submit(answer, listener)
        port = listener.getsockname()[1]
        proxy = PodProxy(f"https://127.0.0.1:{port}/pods", calling, {})
        client = PodClient(None, Target("chat", "uid", "127.0.0.1", port), 60, proxy=proxy)
        pair = client.send(Call(Api.MODELS), Call(Api.MODELS))
    with answered.result() as connection, socket.socket(fileno=connection.detach()) as raw:
        raw.settimeout(5)
        with suppress(ConnectionResetError):
            while raw.recv(4096):  # times out unless the client has closed its socket
                pass
    assert pair.candidate.status == 200
