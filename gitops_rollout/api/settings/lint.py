"""Warn about settings that are accepted, but have no effect given the other settings. No I/O.

Each `Rule` names a field and the condition under which it does nothing. Only fields that the user wrote are
reported, so the rules read the file's content as well as the validated `Settings`. Settings that depend on
the source, such as `knownFields`, are checked in `source.ineffective`.
"""

import copy
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from operator import attrgetter

from gitops_rollout.api.json_values import Json, at, sequence
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.credentials import GitHubApp
from gitops_rollout.api.settings.integrations import ForgeSettings, NotificationFormat, NotifySettings
from gitops_rollout.api.settings.locations import repository_id
from gitops_rollout.api.settings.relaxed_rules import why_never_matches
from gitops_rollout.api.settings.settings import (
    OutputSettings,
    Pipeline,
    Settings,
    SettingsOrigin,
    SourceSettings,
)

SETTING_INEFFECTIVE, SETTING_CONFLICT = "SETTING_INEFFECTIVE", "SETTING_CONFLICT"


@dataclass(frozen=True, slots=True)
class Rule[Subject]:
    """Fields of a pipeline or a receiver, and when to warn about those that are written."""

    paths: tuple[str, ...]
    applies: Callable[[Subject], object]
    message: str
    code: str = SETTING_INEFFECTIVE


def _is_plain_http(url: str) -> bool:
    return url.lower().startswith("http://")


def _protocol(url: str) -> str:
    """Return `https`, `http`, `ssh` or `file` for a repository URL."""
    scheme, separator, _ = url.partition("://")
    if separator:
        return scheme.lower()
    return "ssh" if repository_id(url).partition("/")[0] else "file"


def _repository_rules(side: str, forge_field: str) -> Iterator[Rule[Pipeline]]:
    """Yield the rules for the `source` or `output` side, and for the forge that hosts it."""
    repository: Callable[[Pipeline], SourceSettings | OutputSettings] = attrgetter(side)
    forge: Callable[[Pipeline], ForgeSettings | None] = attrgetter(forge_field)

    def credentials(*names: str) -> tuple[str, ...]:
        return tuple(f"credentials.{side}.{name}" for name in names)

    def uses_protocol(pipeline: Pipeline, *protocols: str) -> bool:
        return _protocol(repository(pipeline).url) in protocols

    def password(pipeline: Pipeline) -> object:
        written = repository(pipeline).credentials
        return written and written.password

    def forge_uses_password(pipeline: Pipeline) -> bool:
        host = forge(pipeline)
        return host is not None and host.token == password(pipeline)

    over_http_only = (
        f"git uses it only over HTTP(S), and {side}.url uses another protocol; remove it, or change the URL"
    )
    yield Rule(
        credentials("usernameFile", "usernameEnv"),
        lambda pipeline: not uses_protocol(pipeline, "http", "https"),
        over_http_only,
    )
    yield Rule(
        credentials("passwordFile", "passwordEnv", "githubApp"),
        lambda pipeline: not uses_protocol(pipeline, "http", "https") and not forge_uses_password(pipeline),
        over_http_only,
    )
    yield Rule(
        credentials("usernameFile", "usernameEnv"),
        lambda pipeline: (
            uses_protocol(pipeline, "http", "https") and isinstance(password(pipeline), GitHubApp)
        ),
        "a githubApp signs in under its own name; remove it",
    )
    yield Rule(
        credentials("sshKeyFile", "knownHostsFile"),
        lambda pipeline: not uses_protocol(pipeline, "ssh"),
        f"git uses it only over SSH, and {side}.url uses another protocol; remove it, or change the URL",
    )
    yield Rule(
        (f"{side}.caFile",),
        lambda pipeline: not uses_protocol(pipeline, "https"),
        _NO_TLS,
    )
    yield Rule(
        (f"{forge_field}.caFile",),
        lambda pipeline: (host := forge(pipeline)) and _is_plain_http(host.url),
        _NO_TLS,
    )


_NO_TLS = "the connection does not use TLS, so no certificate is checked; write an https:// URL, or remove it"

PIPELINE_RULES: tuple[Rule[Pipeline], ...] = (
    Rule(
        ("output.flux",),
        lambda pipeline: pipeline.apply,
        "with apply: true, Flux and this service would both apply the branch, and fight over its fields; "
        "keep one of the two",
        SETTING_CONFLICT,
    ),
    Rule(
        ("secrets",),
        lambda pipeline: not pipeline.publishes_passthrough,
        "with others: Ignore, no Secret is published; write others: Publish, or remove it",
    ),
    Rule(
        ("gateGroup",),
        lambda pipeline: pipeline.max_concurrent == 1,
        "with maxConcurrent: 1, no two rollouts can share a gate; raise maxConcurrent, or remove it",
    ),
    Rule(
        ("cluster.routerCredentials",),
        lambda pipeline: not pipeline.observes,
        "with observe: false, no router is called; remove one of the two",
    ),
    Rule(
        ("cluster.probeKeys", "cluster.probeTls"),
        lambda pipeline: not pipeline.observes,
        "with observe: false, no pod is probed; remove one of the two",
    ),
    Rule(
        ("cluster.publishContainerOutput",),
        lambda pipeline: not pipeline.observes,
        "with observe: false, no pod is judged; remove one of the two",
    ),
    Rule(
        ("cluster.dryRun",),
        lambda pipeline: not pipeline.uses_cluster,
        "with observe: false and without apply, a pass does not contact the cluster; remove one of the two",
    ),
    Rule(
        ("cluster.namespace",),
        lambda pipeline: not pipeline.apply,
        "this namespace only stores the inventory of apply: true, and restricts nothing; remove it. For the "
        "workloads, write defaultNamespace or allowedNamespaces",
    ),
    Rule(
        ("syncCluster",),
        lambda pipeline: pipeline.separate_sync_cluster is None,
        "it needs a different `cluster`, in which the workloads run; add that, or remove it",
    ),
    Rule(
        ("syncCluster",),
        lambda pipeline: pipeline.apply,
        "with apply: true, no sync tool applies the output; remove it once `adopt --take` has stopped the "
        "old owners",
    ),
    Rule(
        ("syncCluster.namespace",),
        lambda _: True,
        "the objects of Flux and Argo CD are read in all namespaces; remove it",
    ),
    Rule(
        ("metrics.caFile",),
        lambda pipeline: pipeline.metrics and _is_plain_http(pipeline.metrics.url),
        _NO_TLS,
    ),
    Rule(
        ("previews.labels", "previews.reviewers", "previews.remindAfter"),
        lambda _: True,
        "it has no effect on previews, which only comment on source pull requests; for gates, write it "
        "under forge",
    ),
    *_repository_rules("source", "previews"),
    *_repository_rules("output", "forge"),
)

RECEIVER_RULES: tuple[Rule[NotifySettings], ...] = (
    Rule(("caFile",), lambda receiver: _is_plain_http(receiver.url), _NO_TLS),
    Rule(
        ("secretFile",),
        lambda receiver: receiver.form is not NotificationFormat.CLOUD_EVENTS,
        "Slack and Teams verify no signature: their URL is the secret. Write it as urlFile, and remove this",
    ),
)


def with_origins(settings: Settings, content: Json, file: str) -> Settings:
    """Attach to each pipeline its location in the settings file and its warnings.

    `content` is the parsed file from which `settings` were read.
    """
    receivers = zip(settings.notify, sequence(at(content, "notify")), strict=True)
    shared = [
        warning.under(f"notify[{index}]")
        for index, (receiver, written) in enumerate(receivers)
        for warning in _apply_rules(RECEIVER_RULES, receiver, written)
    ]
    pipelines = []
    for index, written in enumerate(sequence(at(content, "pipelines"))):
        pipeline, path = settings.pipelines[index], f"pipelines[{index}]"
        found = (*_apply_rules(PIPELINE_RULES, pipeline, written), *_lint_relaxed_rules(pipeline))
        own = (warning.under(path) for warning in found)
        warnings = tuple(warning.within(file, 0) for warning in (*own, *shared))
        pipelines.append(copy.replace(pipeline, origin=SettingsOrigin(file, path, warnings)))
    return copy.replace(settings, pipelines=tuple(pipelines))


def _lint_relaxed_rules(pipeline: Pipeline) -> Iterator[Problem]:
    for index, rule in enumerate(pipeline.relaxed_rules):
        if reason := why_never_matches(rule):
            yield Problem(path=f"relaxedRules[{index}]", code=SETTING_INEFFECTIVE, message=reason)


def lint_single_pass(settings: Settings, pipeline: Pipeline) -> Iterator[Problem]:
    """Warn that `once` sends no notifications. Other settings that only `run` uses need no warning."""
    if settings.notify:
        message = "`once` sends no notifications, only the service does; keep `gitops-rollout run` running"
        yield Problem(pipeline.origin.file, 0, "notify", SETTING_INEFFECTIVE, message)


def _apply_rules[Subject](
    rules: Iterable[Rule[Subject]], subject: Subject, written: Json
) -> Iterator[Problem]:
    for rule in rules:
        for path in rule.paths:
            if at(written, *path.split(".")) and rule.applies(subject):
                yield Problem(path=path, code=rule.code, message=rule.message)
