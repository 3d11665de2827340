"""Check that `explain` and docs/reference/codes.md have exactly the codes that the program can report."""

import ast
import re
from collections.abc import Iterator

from docs.generators.codes import PAGE, render_page
from gitops_rollout.api import errors
from gitops_rollout.api.codes import load_topics
from gitops_rollout.api.impact import Verdict
from tests.project.checkout import ROOT

PACKAGE = ROOT / "gitops_rollout"
CODE = re.compile(r"[A-Z]{2}[A-Z0-9]*(_[A-Z0-9]+)*")
CODES = [name for topic in load_topics()[1:] for name in topic.entries]  # the first topic has the states
# Upper-case strings that are not codes: YAML words, environment variables, headings, methods, engines.
NOT_CODES = {
    *("ADMIN_TOKEN", "DYN_KVBM_OBJECT_BUCKET"),
    *("GPU", "LPX", "LLAMACPP", "OLLAMA", "KUBERNETES_SERVICE_HOST"),
    *(verdict.value for verdict in Verdict),
    *("TRUE", "FALSE", "YES", "NO", "ON", "OFF", "NULL", "HEAD"),
    *("HOME", "PATH", "TMPDIR", "LC_ALL", "XDG_CACHE_HOME", "GITOPS_ROLLOUT_METRICS_LISTEN"),
    *("GITOPS_ROLLOUT_CONFIG", "GITOPS_ROLLOUT_USER_TOKEN", "ADDED", "CHANGED", "REMOVED"),
    *("HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY", "GOMAXPROCS", "TZ", "UTC", "GMT"),
    *("NO_PROXY", "SSL_CERT_DIR", "SSL_CERT_FILE", "ARGOCD_APP_NAME", "ARGOCD_APP_NAMESPACE"),
    *("GROUP_SIZE", "ENTRY_ADDRESS", "WORKER_INDEX", "DYN_KVBM_DISK_CACHE_DIR"),
    *("DYN_NAMESPACE", "DYN_NAMESPACE_PREFIX", "LLAMA_ARG_CTX_SIZE", "OLLAMA_CONTEXT_LENGTH", "DENY"),
    *("GITOPS_ROLLOUT", "SETTINGS_FILE", "GITOPS_ROLLOUT_INSTALLED"),
    *("READ_TOKEN_FILE", "READ_KEY_FILE", "READ_CA_FILE", "KNOWN_HOSTS_FILE"),
    *("WORKER", "POLICY", "URI", "DNS", "HTTP"),
    *("LLAMA_ARG_N_PARALLEL", "MAX_MODELS", "MIN_KEY_LENGTH"),
    *("GET", "POST", "PUT", "DELETE", "PATCH", "OPTIONS", "CONNECT", "TRACE", "CORS", "TCP", "UDP", "SCTP"),
    *("VLLM", "SGLANG", "TRTLLM", "DYNAMO", "CODEOWNERS"),
    *("LMCACHE_REMOTE_URL", "LMCACHE_CONFIG_FILE", "LMCACHE_LOCAL_DISK", "LMCACHE_GDS_PATH"),
    *("MOONCAKE_MASTER", "MOONCAKE_CONFIG_PATH", "SERVED", "JINJA", "LORA", "KV_UNIFIED", "REASONING"),
    *("SOURCE_TARGET_REVISION", "SOURCE_PATH", "SOURCE_REPO_URL", "NAMESPACE", "PROJECT_NAME", "TOOL"),
    *("SGLANG_HICACHE_MOONCAKE_CONFIG_PATH", "SGLANG_HICACHE_FILE_BACKEND_STORAGE_DIR"),
}  # fmt: skip
WITHOUT_CODES = (
    "infra/git/",
    "infra/net/",
    "forge/providers/",
    "cluster/client/",
    "setup/deploy/",
)
"""Packages whose upper-case strings are Python names, environment variables or words of a protocol."""


def string_constants() -> Iterator[str]:
    """Yield the string constants of the package, each of which might be a code.

    In the command line's modules, a single word is a heading or a metavar unless it is passed as `code`.
    """
    for path in PACKAGE.rglob("*.py"):
        name = path.relative_to(PACKAGE).as_posix()
        if name.startswith(WITHOUT_CODES):
            continue
        nodes = list(ast.walk(ast.parse(path.read_text(encoding="utf-8"))))
        passed_as_code = {
            node.value for node in nodes if isinstance(node, ast.keyword) and node.arg == "code"
        }
        for node in nodes:
            if not isinstance(node, ast.Constant) or not isinstance(node.value, str):
                continue
            if not name.startswith("cli/") or "_" in node.value or node in passed_as_code:
                yield node.value


def leaf_error_names(error: type[Exception]) -> Iterator[str]:
    """Yield the names under which the most specific errors are reported."""
    for subclass in error.__subclasses__():
        yield from leaf_error_names(subclass)
        if not subclass.__subclasses__():
            yield subclass.reason


def test_documented_codes_match_the_codes_in_the_source() -> None:
    reported = {text for text in string_constants() if CODE.fullmatch(text)} - NOT_CODES
    assert {code for code in CODES if CODE.fullmatch(code)} == reported
    # An unreachable cluster, Prometheus, forge or receiver does not end a command, so these are not listed.
    tolerated = (errors.ClusterUnavailable, errors.MetricsUnavailable)
    non_fatal = {name for error in tolerated for name in leaf_error_names(error)}
    non_fatal |= {
        error.__name__ for error in (errors.ForgeChanged, errors.ForgeRefused, errors.ForgeUnavailable)
    }
    non_fatal |= {errors.ReceiverUnavailable.__name__}
    fatal = {*leaf_error_names(errors.RolloutError)} - non_fatal
    assert {code for code in CODES if not CODE.fullmatch(code)} == fatal


def test_every_code_is_documented_once() -> None:
    assert len(set(CODES)) == len(CODES)


def test_page_is_up_to_date() -> None:
    assert PAGE.read_text(encoding="utf-8") == render_page(), "run make codes"
