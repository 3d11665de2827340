"""The node's image registry and name server, with the faults that real ones have."""

import hashlib
import io
import json
import shutil
import socketserver
import ssl
import tarfile
from contextlib import ExitStack, contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread

import trustme

from tests.node.install import BASE_LAYER, SERVICE_CONFIG, SERVICE_LAYER

_OCI = "application/vnd.oci.image"
_ERRORS = {
    401: ("UNAUTHORIZED", "authentication required"),
    403: ("DENIED", "requested access to the resource is denied"),
    404: ("MANIFEST_UNKNOWN", "manifest unknown"),
    429: ("TOOMANYREQUESTS", "too many requests"),
    503: ("UNAVAILABLE", "service unavailable"),
}


class Registry(ThreadingHTTPServer):
    """Serves `registry.test`. Every image has the tag 1."""

    def __init__(self, folder):
        super().__init__(("127.0.0.1", 443), _Pull)
        self.folder, self.authority = folder, folder / "registry.pem"
        self.blobs, self.manifests = {}, {}
        self.refusals = {"unauthorized": 401, "forbidden": 403, "limited": 429, "unavailable": 503}
        """The status of every answer, by repository."""
        authority, context = trustme.CA(), ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        authority.cert_pem.write_to_path(self.authority)
        authority.issue_cert("registry.test").configure_cert(context)
        self.socket = context.wrap_socket(self.socket, server_side=True)

    def push(self, name, config, *layers):
        root = {"type": "layers", "diff_ids": [layer["digest"] for layer in layers]}
        image = {"architecture": "amd64", "os": "linux", "config": config, "rootfs": root}
        manifest = {
            "schemaVersion": 2,
            "mediaType": f"{_OCI}.manifest.v1+json",
            "config": self.add(self._write(image), "config.v1+json"),
            "layers": layers,
        }
        self.manifests[name] = self.add(self._write(manifest), "manifest.v1+json")["digest"]

    def add(self, file, kind="layer.v1.tar"):
        with file.open("rb") as content:
            digest = f"sha256:{hashlib.file_digest(content, 'sha256').hexdigest()}"
        self.blobs[digest] = file, f"{_OCI}.{kind}"
        return {"mediaType": f"{_OCI}.{kind}", "digest": digest, "size": file.stat().st_size}

    def _write(self, document):
        content = json.dumps(document).encode()
        file = self.folder / f"blob-{hashlib.sha256(content).hexdigest()}"
        file.write_bytes(content)
        return file


class _Pull(BaseHTTPRequestHandler):
    def do_GET(self):
        _, _, name, _, reference = self.path.partition("?")[0].split("/")
        digest = self.server.manifests.get(name) if reference == "1" else reference
        status = self.server.refusals.get(name, 200 if digest in self.server.blobs else 404)
        self.send_response(status)
        if status == 200:
            file, kind = self.server.blobs[digest]
            self.send_header("Docker-Content-Digest", digest)
            content, size = file.open("rb"), file.stat().st_size
        else:
            code, message = _ERRORS[status]
            body = json.dumps({"errors": [{"code": code, "message": message}]}).encode()
            content, size, kind = io.BytesIO(body), len(body), "application/json"
        self.send_header("Content-Type", kind)
        self.send_header("Content-Length", str(size))
        self.end_headers()
        with content:
            if self.command == "GET":
                shutil.copyfileobj(content, self.wfile)

    def do_HEAD(self):
        self.do_GET()

    def log_message(self, *_):
        """Keep the test's output clean."""


class _NoSuchName(socketserver.BaseRequestHandler):
    """Answers every DNS query with NXDOMAIN. The names that exist are in /etc/hosts."""

    def handle(self):
        query, connection = self.request
        connection.sendto(query[:2] + b"\x81\x83" + query[4:], self.client_address)


@contextmanager
def in_background(server):
    with server:
        Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()


@contextmanager
def serve_registry(folder):
    """Serve the images `pause`, `engine` and `gitops-rollout`."""
    with ExitStack() as stack:
        stack.enter_context(in_background(socketserver.UDPServer(("127.0.0.1", 53), _NoSuchName)))
        registry = stack.enter_context(in_background(Registry(folder)))
        with tarfile.open(folder / "engine.tar", "w") as archive:
            archive.add(Path(__file__).with_name("engine.py"), "engine.py")
        base, engine = registry.add(BASE_LAYER), registry.add(folder / "engine.tar")
        registry.push("pause", {"Entrypoint": ["/bin/sleep", "infinity"]}, base)
        for name in ("engine", *registry.refusals):
            registry.push(name, {"Entrypoint": ["/usr/local/bin/python3", "-u", "/engine.py"]}, base, engine)
        registry.push("gitops-rollout", json.loads(SERVICE_CONFIG.read_bytes()), registry.add(SERVICE_LAYER))
        yield registry
