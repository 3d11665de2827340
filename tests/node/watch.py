"""Collect every change of a namespace's pods and events."""

import json
import socket
import time
from contextlib import contextmanager, suppress
from http.client import HTTPException, HTTPSConnection
from threading import Thread

from tests.servers.api_server import TOKEN


@contextmanager
def watching(server, namespace, plural):
    """Yield a list that grows by each watch event, with its time of arrival under `at`."""
    changes = []
    connection = HTTPSConnection("127.0.0.1", server.port, context=server.trusted)
    path = f"/api/v1/namespaces/{namespace}/{plural}?watch=true&resourceVersion=0"
    connection.request("GET", path, headers={"Authorization": f"Bearer {TOKEN}"})
    response = connection.getresponse()

    def collect():
        with suppress(OSError, HTTPException, ValueError):  # the end of the block cuts the stream
            for line in response:
                changes.append({"at": time.time(), **json.loads(line)})

    thread = Thread(target=collect, daemon=True)
    thread.start()
    try:
        yield changes
    finally:
        connection.sock.shutdown(socket.SHUT_RDWR)
        thread.join()
        connection.close()
