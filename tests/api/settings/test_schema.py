"""Test parsing and validation of the settings file."""

from contextlib import suppress

import pytest
from hypothesis import given
from hypothesis import strategies as st

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.documents.load import Limits
from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.json_values import Json
from gitops_rollout.api.settings.credentials import Secret
from gitops_rollout.api.settings.parsing import read_settings, settings_from_urls
from gitops_rollout.api.settings.settings import PassthroughMode, ReadingLimits
from tests.api.settings.files import parse_settings, pipeline_yaml

SMALLEST = "pipelines: [{source: {url: /git/specs.git}, output: {url: /git/output.git}}]"
FULL = """
pipelines:
- name: staging
  source: {url: https://git.example.test/specs.git, branch: release/1, paths: [./specs/, specs/team, more]}
  output: {url: 'git@git.example.test:team/output.git', branch: staging, root: rollouts/staging/}
  credentials:
    source: {usernameEnv: GIT_USER, passwordFile: /run/secrets/token}
    output: {sshKeyFile: /run/secrets/key, knownHostsFile: /etc/known_hosts}
  defaultNamespace: serving
  defaultPolicy: standard
  others: Ignore
  secrets: true
  kthena: v1.1
  confirmDeletion: [ms/chat -n serving]
identity: {name: Rollout Bot, mail: bot@example.test}
interval: 5m
jitter: 0s
cache: /var/cache/rollouts
limits: {fileBytes: 1000, nodes: 10}
kustomize: /usr/bin/kustomize
timeout: 2m
"""


def test_two_urls_are_enough() -> None:
    (parsed,) = parse_settings(SMALLEST).pipelines
    assert (parsed.name, parsed.source.branch, parsed.source.paths) == ("default", "main", ("specs",))
    assert (parsed.output.branch, parsed.output.root, parsed.default_namespace) == (
        "main",
        "rollouts",
        "default",
    )
    assert (parsed.others, parsed.secrets, parsed.kthena) == (PassthroughMode.PUBLISH, False, None)


def test_the_limits_are_those_of_the_loader() -> None:
    reading_limits, loader_limits = ReadingLimits(), Limits()
    assert [(name, getattr(reading_limits, name)) for name in ReadingLimits.model_fields] == [
        (name, getattr(loader_limits, name))
        for name in Limits.__slots__
        if name not in ("from_settings", "last_key_wins")
    ]


def test_full_settings_file_is_parsed() -> None:
    config = parse_settings(FULL)
    (parsed,) = config.pipelines
    assert (parsed.source.branch, parsed.source.paths, parsed.output.root) == (
        "release/1",
        ("more", "specs"),
        "rollouts/staging",
    )
    assert (parsed.others, parsed.secrets, parsed.kthena) == (PassthroughMode.IGNORE, True, Kthena.V1_1)
    assert (parsed.default_namespace, parsed.default_policy) == ("serving", "standard")
    assert parsed.confirm_deletion == ("ms/chat -n serving",)
    assert (config.identity.name, config.identity.mail) == ("Rollout Bot", "bot@example.test")
    assert (config.interval, config.jitter, config.timeout) == (300, 0, 120)
    assert (config.limits.file_bytes, config.limits.nodes, config.limits.depth) == (1000, 10, 64)
    assert (config.cache, config.kustomize) == ("/var/cache/rollouts", "/usr/bin/kustomize")


def test_credentials_refer_to_files_or_environment_variables() -> None:
    (parsed,) = parse_settings(FULL).pipelines
    assert parsed.source.credentials is not None
    assert parsed.output.credentials is not None
    assert parsed.source.credentials.username == Secret(env="GIT_USER")
    assert parsed.source.credentials.password == Secret(file="/run/secrets/token")
    assert parsed.output.credentials.ssh_key_file == "/run/secrets/key"


@pytest.mark.parametrize(
    ("text", "path"),
    [
        ("pipelines: []", "pipelines"),
        ("{}", "pipelines"),
        ("[]", ""),
        (f"{SMALLEST}\nintervall: 30s", "intervall"),
        (f"{SMALLEST}\ninterval: 30", "interval"),
        (f"{SMALLEST}\ninterval: 0s", ""),
        (f"{SMALLEST}\nlimits: {{nodes: 0}}", "limits.nodes"),
        (f'{SMALLEST}\nidentity: {{mail: "a\\nb"}}', "identity.mail"),
        (f"{SMALLEST}\nidentity: {{name: Bot <b@c>}}", "identity.name"),
        (pipeline_yaml(", name: A"), "pipelines[0].name"),
        (pipeline_yaml(", others: Delete"), "pipelines[0].others"),
        (pipeline_yaml(", secrets: maybe"), "pipelines[0].secrets"),
        (pipeline_yaml(", promoter: true"), "pipelines[0].promoter"),
        (pipeline_yaml(source="{url: /a, paths: []}"), "pipelines[0].source.paths"),
        (pipeline_yaml(source="{url: /a, paths: [../b]}"), "pipelines[0].source.paths"),
        (pipeline_yaml(source="{url: /a, branch: '-f'}"), "pipelines[0].source.branch"),
        (pipeline_yaml(source="{url: '--upload-pack=x'}"), "pipelines[0].source.url"),
        (pipeline_yaml(output="{url: /b, root: .}"), "pipelines[0].output.root"),
        (pipeline_yaml(output="{url: /b, root: a/../..}"), "pipelines[0].output.root"),
        (pipeline_yaml(output="{url: /a}"), "pipelines[0]"),
        (pipeline_yaml(output="{url: 'file:///a/'}"), "pipelines[0]"),
        (pipeline_yaml(", credentials: {source: {token: x}}"), "pipelines[0].credentials.source.token"),
        (pipeline_yaml(", credentials: {source: {sshKeyFile: /k}}"), "pipelines[0].credentials.source"),
        (
            pipeline_yaml(", credentials: {output: {passwordFile: a, passwordEnv: B}}"),
            "pipelines[0].credentials.output",
        ),
    ],
)
def test_invalid_setting_is_refused_with_its_path(text: str, path: str) -> None:
    with pytest.raises(BadSettings) as refused:
        parse_settings(text)
    assert str(refused.value).startswith(f"{path}: " if path else "")
    assert "\n" not in str(refused.value)


def test_every_fault_has_a_line_of_its_own() -> None:
    with pytest.raises(BadSettings) as refused:
        parse_settings(pipeline_yaml(", name: A", source="{}", output="{url: /b, rot: x}"))
    assert len(str(refused.value).splitlines()) == 3


def test_promoter_setting_is_refused_as_unimplemented() -> None:
    with pytest.raises(BadSettings, match=r"pipelines\[0\]\.promoter: promoter is not supported yet"):
        parse_settings(pipeline_yaml(", promoter: true"))


def test_applying_needs_a_cluster() -> None:
    (parsed,) = parse_settings(pipeline_yaml(", apply: true, cluster: {inCluster: true}")).pipelines
    assert (parsed.apply, parsed.cluster and parsed.cluster.namespace) == (True, "gitops-rollout")
    with pytest.raises(BadSettings, match="apply: true needs a cluster"):
        parse_settings(pipeline_yaml(", apply: true"))


def test_source_and_output_may_share_a_repository_on_two_branches() -> None:
    (parsed,) = parse_settings(pipeline_yaml(output="{url: /a, branch: deploy}")).pipelines
    assert parsed.output.branch == "deploy"


@pytest.mark.parametrize(("root", "fine"), [("rollouts", False), ("rollouts/b", False), ("rollouts-b", True)])
def test_two_pipelines_never_write_into_one_folder(root: str, fine: bool) -> None:
    text = f"""pipelines:
- {{name: a, source: {{url: /a}}, output: {{url: /out.git}}}}
- {{name: b, source: {{url: /b}}, output: {{url: 'file:///out', root: {root}}}}}"""
    if fine:
        assert len(parse_settings(text).pipelines) == 2
        return
    with pytest.raises(BadSettings, match="root"):
        parse_settings(text)


def test_pipeline_names_must_be_unique() -> None:
    entry = "{source: {url: /a}, output: {url: /b}}"
    with pytest.raises(BadSettings, match="names"):
        parse_settings(f"pipelines: [{entry}, {entry}]")


def test_a_command_line_gives_the_same_settings() -> None:
    assert settings_from_urls("/git/specs.git", "/git/output.git") == parse_settings(SMALLEST)
    rest: dict[str, Json] = {"source": {"paths": ["a"]}, "defaultNamespace": "serving"}
    (parsed,) = settings_from_urls("/a", "/b", rest).pipelines
    assert (parsed.source.url, parsed.source.paths, parsed.default_namespace) == ("/a", ("a",), "serving")


@pytest.mark.parametrize(
    "url", ["https://ada:hush@git.example.test/x", "ada:hush@git.example.test:x", "ftp://hush/x"]
)
def test_a_refused_url_is_never_repeated(url: str) -> None:
    with pytest.raises(BadSettings) as refused:
        settings_from_urls(url, "/b")
    assert "hush" not in str(refused.value)


fields = st.sampled_from(["pipelines", "source", "output", "url", "name", "limits", "interval"])
anything = st.recursive(
    st.none() | st.booleans() | st.integers() | st.text(max_size=6),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(fields, inner),
    max_leaves=10,
)


@given(anything)
def test_arbitrary_input_raises_only_bad_settings(value: Json) -> None:
    with suppress(BadSettings):
        assert read_settings(value).pipelines
