"""Real engines and proxies on loopback, each with one thread.

Each server is a `Serve` that compares by value, so that cases with equal stable servers share one process.
"""

import json
import os
import secrets
import signal
import subprocess
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory

import requests
from huggingface_hub import snapshot_download

from tests.bench.probe_cases.case import Serve
from tests.bench.revision_servers import install_server, write_weights
from tests.bench.revisions import Revision
from tests.programs import cached, create_engine_environment
from tests.servers import llama, ollama, real_weights
from tests.servers.api_server import wait_until
from tests.servers.ports import reserve_port

DEFAULT_SYSTEM = "You are a helpful AI assistant named SmolLM, trained by Hugging Face"
LITELLM_KEY_VARIABLE = "PROBE_CASES_LITELLM_KEY"
_GO_TEMPLATE = (
    "{{ range .Messages }}<|im_start|>{{ .Role }}\n{{ .Content }}<|im_end|>\n{{ end }}<|im_start|>assistant\n"
)
_LITELLM_DOWNLOADS = (
    "MODEL_COST_MAP",
    "ANTHROPIC_BETA_HEADERS",
    "AUTOROUTER_PRESETS",
    "BLOG_POSTS",
    "POLICY_TEMPLATES",
)
"""Files that LiteLLM would download instead of reading its packaged copies."""


@dataclass(frozen=True)
class ChatWeights:
    """SmolLM2-135M-Instruct."""

    kind: str = "Q8_0"
    rope_factor: float = 1

    def write(self, folder):
        return write_weights("135M", Revision(weights=self.kind, rope_factor=self.rope_factor), folder)


@dataclass(frozen=True)
class BertWeights:
    """An embedder or a reranker. `damage` is applied to the tensors whose name contains `damaged`."""

    repository: str = real_weights.EMBEDDER
    kind: str = "F32"
    damaged: str = ""
    damage: Callable = real_weights.shuffle

    def write(self, folder):
        stem = self.repository.partition("/")[2]
        if self.damaged:
            stem += f"-{self.damage.__name__}-{self.damaged}"
        full = folder / f"{stem}-F32.gguf"
        if not full.exists():
            real_weights.write_model(self.repository, full, self.damaged, self.damage)
        path = folder / f"{stem}-{self.kind}.gguf"
        if not path.exists():
            real_weights.quantise(full, path, self.kind)
        return path


@dataclass(frozen=True)
class LlamaCpp:
    options: str = ""
    """Separated by spaces."""
    weights: ChatWeights | BertWeights = ChatWeights()
    name: str = "chat"
    context: int = 4096
    template: str = ""

    @contextmanager
    def __call__(self, folder):
        options = ["--alias", self.name, "--ctx-size", str(self.context), *self.options.split()]
        if self.template:
            options += ["--jinja", "--chat-template", self.template]
        with reserve_port() as port, llama.serve(self.weights.write(folder), "127.0.0.1", port, *options):
            yield f"http://127.0.0.1:{port}"


@dataclass(frozen=True)
class Ollama:
    """Serves the models `chat:latest` and `embedder:latest`, if it has their weights."""

    version: str = "0.24.0"
    chat: ChatWeights | None = None
    embedder: BertWeights | None = None
    is_chat_loaded: bool = True
    context: int | None = None

    @contextmanager
    def __call__(self, folder):
        executable = install_server(f"ollama={self.version}", "ollama")
        variables = {"OLLAMA_KEEP_ALIVE": "-1"}
        if self.context:
            variables["OLLAMA_CONTEXT_LENGTH"] = str(self.context)
        with TemporaryDirectory() as home, ollama.serve(home, executable=executable, **variables) as server:
            if self.chat:
                weights = self.chat.write(folder).read_bytes()
                server.add("chat", weights, template=_GO_TEMPLATE, system=DEFAULT_SYSTEM)
                if self.is_chat_loaded:
                    server.load("chat")
            if self.embedder:
                server.add("embedder", self.embedder.write(folder).read_bytes())
                server.call("POST", "/api/embed", json={"model": "embedder", "input": "Load the model."})
            yield f"http://127.0.0.1:{server.port}"


@dataclass(frozen=True)
class Transformers:
    """`transformers serve`, which names the model after its repository."""

    @contextmanager
    def __call__(self, folder):
        hub = folder / "hub"  # it lists every chat model in its cache
        snapshot_download(real_weights.CHAT, cache_dir=hub, allow_patterns=["*.json", "model.safetensors"])
        executable = _install_from_pypi("transformers", "serving", "5.20.2")
        variables = {"HF_HUB_CACHE": str(hub), "HF_HUB_OFFLINE": "1", "HF_HUB_DISABLE_UPDATE_CHECK": "1"}
        with reserve_port() as port:
            command = [executable, "serve", real_weights.CHAT, "--host", "127.0.0.1", "--port", str(port)]
            with _run_server(command, port, "/health", variables) as url:
                yield url


@dataclass(frozen=True)
class LiteLlm:
    """Serves the upstream server's model `chat`. The probe inherits its key in `LITELLM_KEY_VARIABLE`."""

    upstream: LlamaCpp | Ollama

    @contextmanager
    def __call__(self, folder):
        executable = _install_from_pypi("litellm", "proxy", "1.108.36")
        variables = {f"LITELLM_LOCAL_{name}": "True" for name in _LITELLM_DOWNLOADS}
        variables["LITELLM_MODE"] = "PRODUCTION"  # reads no .env file
        key = os.environ.setdefault(LITELLM_KEY_VARIABLE, f"sk-{secrets.token_hex(32)}")
        variables["LITELLM_MASTER_KEY"] = key  # it does not start without one
        with self.upstream(folder) as upstream, TemporaryDirectory() as home, reserve_port() as port:
            if isinstance(self.upstream, Ollama):
                route = {"model": "ollama_chat/chat", "api_base": upstream, "keep_alive": -1}
            else:
                route = {"model": "openai/chat", "api_base": f"{upstream}/v1", "api_key": "unused"}
            config = Path(home, "config.yaml")
            config.write_text(json.dumps({"model_list": [{"model_name": "chat", "litellm_params": route}]}))
            command = [executable, "--config", config, "--telemetry", "False"]
            command += ["--host", "127.0.0.1", "--port", str(port)]
            with _run_server(command, port, "/health/liveliness", variables) as url:
                yield url


@dataclass(frozen=True)
class Nginx:
    upstream: Serve
    directives: str
    prefix: str = ""

    @contextmanager
    def __call__(self, folder):
        with self.upstream(folder) as upstream, TemporaryDirectory() as home, reserve_port() as port:
            kinds = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
            temporary_paths = " ".join(f"{kind}_temp_path {kind};" for kind in kinds)
            config = Path(home, "nginx.conf")
            config.write_text(f"""
                daemon off; master_process off; pid nginx.pid; events {{}}
                http {{
                    access_log off; {temporary_paths}
                    proxy_http_version 1.1; proxy_read_timeout 5m; {self.directives}
                    server {{
                        listen 127.0.0.1:{port};
                        location {self.prefix}/ {{ proxy_pass {upstream}/; }}
                    }}
                }}
            """)
            command = ["/usr/sbin/nginx", "-p", home, "-c", config, "-e", "stderr"]
            with _run_server(command, port, f"{self.prefix}/health", {}) as url:
                yield url + self.prefix


@dataclass(frozen=True)
class WithClient:
    """Another client keeps one request in flight."""

    server: LlamaCpp

    @contextmanager
    def __call__(self, folder):
        stopped = threading.Event()
        body = {"messages": [{"role": "user", "content": "Tell me a long story."}], "max_tokens": 64}

        def send_requests(url):
            with requests.Session() as session:
                session.trust_env = False
                while not stopped.is_set():
                    session.post(f"{url}/v1/chat/completions", json=body, timeout=120).raise_for_status()

        with self.server(folder) as url, ThreadPoolExecutor(1) as pool:
            client = pool.submit(send_requests, url)
            try:
                yield url
            finally:
                stopped.set()
            client.result()


def _install_from_pypi(package, extra, version):
    """Install a package into its own environment in the user's cache, and return its command."""
    environment = cached(f"{package}-{version}")
    executable = environment / "bin" / package
    if not executable.exists():
        create_engine_environment(environment)
        pip = environment / "bin" / "pip"
        # The command of transformers imports requests without depending on it.
        subprocess.run([pip, "install", "--quiet", f"{package}[{extra}]=={version}", "requests"], check=True)
    return executable


@contextmanager
def _run_server(command, port, ready_path, variables):
    """Yield the server's URL once `ready_path` answers. It inherits no variables, and so no API keys."""
    url = f"http://127.0.0.1:{port}"

    def is_ready():
        assert process.poll() is None, f"{Path(command[0]).name} has ended"
        with suppress(requests.ConnectionError, requests.Timeout), requests.Session() as session:
            session.trust_env = False
            return session.get(url + ready_path, timeout=5).ok

    variables = {"PATH": os.defpath, "OMP_NUM_THREADS": "1", **variables}
    quiet = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
    with subprocess.Popen(command, env=variables, process_group=0, **quiet) as process:
        try:
            wait_until(is_ready)
            yield url
        finally:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
