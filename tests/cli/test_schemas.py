"""Test `--crd`, `--relax-rule` and their settings, from the files that a user writes."""

import json

import pytest
import yaml

from tests import gitrepo
from tests.cli.shell import create_team, run
from tests.reconcile.support.specs import serving

OPEN = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
FANCY = "  fancy: fast\n"
NEW_RECOVERY = "  recoveryPolicy: PodRecreate\n"


def crd(*, version="v1alpha1", required=(), **fields):
    """Return a small CRD of ModelServing with these additional fields of `spec`."""
    properties = {"replicas": {"type": "integer"}, "template": OPEN, **fields}
    spec = {"type": "object", "properties": properties, "required": [*required]}
    root = {"type": "object", "properties": {"spec": spec}}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": "modelservings.workload.serving.volcano.sh"},
        "spec": {
            "group": "workload.serving.volcano.sh",
            "names": {"kind": "ModelServing"},
            "versions": [{"name": version, "served": True, "schema": {"openAPIV3Schema": root}}],
        },
    }


NEWER = crd(fancy={"type": "string", "enum": ["fast", "slow"]})
OTHER = {"kind": "CustomResourceDefinition", "spec": {"group": "example.com", "names": {"kind": "Scaler"}}}


@pytest.fixture
def validate(tmp_path):
    def validate_spec(extra, *options, definition=None):
        (tmp_path / "chat.yaml").write_text(serving(extra=extra))
        if definition is not None:
            (tmp_path / "crd.json").write_text(json.dumps(definition))
            options += ("--crd", tmp_path / "crd.json")
        return run("validate", tmp_path / "chat.yaml", "--kthena", "v1.1", "-o", "json", *options)

    return validate_spec


def found(ran, key="errors"):
    return [(problem["code"], problem["path"]) for problem in ran.json[key]]


@pytest.mark.parametrize(
    "files",
    [
        {"crd.yaml": yaml.safe_dump(NEWER)},
        {"crd.json": json.dumps(NEWER, indent="\t")},
        {"all.yaml": yaml.safe_dump_all([OTHER, None, NEWER])},
        {"list.yaml": yaml.safe_dump({"apiVersion": "v1", "kind": "List", "items": [OTHER, NEWER]})},
        {"a/crd.yml": yaml.safe_dump(NEWER), "b.yaml": "{{ if }}", "..data/c.yaml": yaml.safe_dump(crd())},
    ],
)
def test_field_of_a_named_crd_is_accepted_without_a_warning(validate, tmp_path, files):
    for name, content in files.items():
        (tmp_path / "crds" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "crds" / name).write_text(content)
    ran = validate(FANCY, "--crd", tmp_path / "crds" / (next(iter(files)) if len(files) == 1 else ""))
    assert (ran.code, ran.json["errors"], ran.json["warnings"]) == (0, [], [])


@pytest.mark.parametrize(
    ("extra", "definition", "errors"),
    [
        (FANCY, None, [("UNKNOWN_FIELD", "spec.fancy")]),
        ("  fancy: odd\n", NEWER, [("ENUM", "spec.fancy")]),
        ("  schedulerName: volcano\n", NEWER, [("UNKNOWN_FIELD", "spec.schedulerName")]),
        (NEW_RECOVERY, crd(recoveryPolicy={"type": "string", "enum": ["PodRecreate"]}), []),
        ("", crd(replicas={"type": "integer", "maximum": 3}), [("RANGE", "spec.replicas")]),
        ("", crd(required=["fancy"]), [("REQUIRED", "spec.fancy")]),
        ("", crd(version="v1"), [("KIND", "apiVersion")]),
        ("  fancy: null\n", crd(fancy={"type": "string", "nullable": True}), []),
        ("  fancy: {a: 1}\n", crd(fancy={"type": "object", "additionalProperties": True}), []),
        (FANCY, crd(fancy={"type": "string", "pattern": r"^\p{L}+$"}), []),
        (FANCY, crd(fancy={"type": "string", "pattern": "^[[:alpha:]]+$"}), []),
        (FANCY, crd(fancy={"type": "string", "pattern": "^[0-9]+$"}), [("FORMAT", "spec.fancy")]),
    ],
)
def test_named_crd_decides_on_fields_enums_and_limits(validate, extra, definition, errors):
    assert found(validate(extra, definition=definition)) == errors


@pytest.mark.parametrize(
    ("content", "cause"),
    [
        (None, "No such file"),
        ("a: [", "line"),
        (yaml.safe_dump(OTHER), "holds no CustomResourceDefinition of ModelServing"),
        (yaml.safe_dump({"spec": {**NEWER["spec"], "versions": "v1"}}), "serves no version with a schema"),
        (yaml.safe_dump_all([NEWER, crd()]), "differs from that in"),
    ],
)
def test_unusable_crd_file_is_one_error(validate, tmp_path, content, cause):
    if content is not None:
        (tmp_path / "crd.yaml").write_text(content)
    ran = validate("", "--crd", tmp_path / "crd.yaml")
    assert (ran.code, "crd.yaml" in ran.out + ran.err, cause in ran.out + ran.err) == (2, True, True)


def test_strategy_that_only_the_crd_has_is_accepted_with_a_warning(validate):
    ran = validate("  rolloutStrategy: {type: Surf}\n", definition=crd(rolloutStrategy=OPEN))
    assert (ran.code, found(ran, "warnings")) == (0, [("UNKNOWN_STRATEGY", "spec.rolloutStrategy.type")])


def test_refusal_names_the_entry_that_relaxes_it(validate):
    (error,) = validate(NEW_RECOVERY).json["errors"]
    assert "ENUM:spec.recoveryPolicy" in error["message"]
    for entry in ("ENUM:spec.recoveryPolicy", "enum", "ENUM:spec"):
        ran = validate(NEW_RECOVERY, "--relax-rule", entry)
        assert (ran.code, found(ran, "warnings")) == (0, [("ENUM", "spec.recoveryPolicy")])


@pytest.mark.parametrize(
    ("extra", "entry"),
    [
        (NEW_RECOVERY, "ENUM:spec.recovery"),
        (NEW_RECOVERY, "ENUMS"),
        (NEW_RECOVERY, "IMMUTABLE:spec.nothing"),
        ("  schedulerName: 5\n", "TYPE"),
        ("  revisionHistoryLimit: 1.5\n", "RANGE"),
    ],
)
def test_relaxation_that_matches_nothing_is_reported_and_changes_nothing(validate, extra, entry):
    ran = validate(extra, "--relax-rule", entry)
    assert (ran.code, ("SETTING_INEFFECTIVE", "--relax-rule") in found(ran, "warnings")) == (3, True)


def test_malformed_relaxation_is_bad_usage(validate):
    assert validate("", "--relax-rule", "spec.replicas").code == 2


def test_diff_and_simulate_take_both_options(tmp_path):
    old, new, definition = (tmp_path / name for name in ("old.yaml", "new.yaml", "crd.yaml"))
    old.write_text(serving(extra=FANCY))
    new.write_text(serving(extra="  fancy: odd\n"))
    definition.write_text(yaml.safe_dump(NEWER))
    for command in ("diff", "simulate"):
        words = (command, old, new, "--kthena", "v1.1", "--crd", definition)
        assert [run(*words).code, run(*words, "--relax-rule", "ENUM").code] == [3, 0]


def test_setting_relaxes_an_immutable_field(tmp_path):
    team = create_team(tmp_path)
    team.commit({"chat.yaml": serving()})
    team.settle()
    gang = "  template:\n    gangPolicy: {minRoleReplicas: {decode: 1}}\n"
    team.commit({"chat.yaml": serving().replace("  template:\n", gang)})
    team.settle()
    team.commit({"chat.yaml": serving(image="engine:2").replace("  template:\n", gang.replace("1", "0"))})
    assert "IMMUTABLE:spec.template.gangPolicy" in team("once").err
    team.configure("relaxedRules: ['IMMUTABLE:spec.template.gangPolicy', ROLE_SET]")
    ran = team("once")
    assert (ran.code, len(team.gates()), "ROLE_SET cannot be relaxed" in ran.err) == (0, 1, True)


def graph(framework, components="worker"):
    template = {"spec": {"containers": [{"name": "main", "image": "vllm-runtime:1.4.0"}]}}
    entries = [{"name": name, "type": "worker", "podTemplate": template} for name in components.split()]
    head = {"apiVersion": "nvidia.com/v1beta1", "kind": "DynamoGraphDeployment"}
    spec = {"backendFramework": framework, "components": entries}
    return yaml.safe_dump({**head, "metadata": {"name": "chat", "namespace": "serving"}, "spec": spec})


def test_gate_of_a_graph_warns_of_the_relaxed_update_rules(tmp_path):
    team = create_team(tmp_path)
    team.configure("relaxedRules: ['IMMUTABLE:spec.backendFramework', COMPONENT_SET]")
    team.commit({"chat.yaml": graph("vllm")})
    team.settle()
    team.commit({"chat.yaml": graph("sglang", "worker second")})
    team.settle()
    (gate,) = team.gates()
    assert gitrepo.git(team.output, "log", "-1", "--format=%B", gate).count("relaxed rule") == 2


def test_own_safety_rule_cannot_be_relaxed(tmp_path):
    old, new = tmp_path / "old.yaml", tmp_path / "new.yaml"
    old.write_text(serving(extra="  rolloutStrategy: {type: RoleRollingUpdate}\n"))
    new.write_text(old.read_text().replace("name: decode", "name: other"))
    ran = run("diff", old, new, "--kthena", "v1.1", "--relax-rule", "ROLE_SET")
    assert (ran.code, "ROLE_SET cannot be relaxed" in ran.err) == (3, True)


def test_pass_follows_the_crd_file_without_a_new_revision(tmp_path):
    team, file = create_team(tmp_path), tmp_path / "crd.yaml"
    team.configure(f"crds: [{file}]")
    file.write_text(yaml.safe_dump(crd()))
    team.commit({"chat.yaml": serving(extra=FANCY)})
    assert [team("once").code, team("once").code] == [3, 3]
    file.write_text(yaml.safe_dump(NEWER))
    team.settle()
    team.commit({"chat.yaml": serving(image="engine:2", extra=FANCY)})
    team.settle()
    before = gitrepo.git(team.output, "show-ref")
    assert len(team.gates()) == 1

    # A new default, a lost field, and a lost file.
    for definition, code in ((crd(fancy={"type": "string", "default": "fast"}), 0), (crd(), 3), (NEWER, 0)):
        file.write_text(yaml.safe_dump(definition))
        assert (team("once").code, gitrepo.git(team.output, "show-ref")) == (code, before)
    checks = {check["check"]: check["what"] for check in team.json("doctor")["checks"]}
    assert checks["schema: ModelServing"] == f"the CRD in {file}"
    file.unlink()
    ran = team("once")
    assert (ran.code, "CRD_UNREADABLE" in ran.err, "UNKNOWN_FIELD" in ran.err) == (3, True, False)
    assert gitrepo.git(team.output, "show-ref") == before
    assert (team("abort", "ms/chat", "-n", "serving").code, team.gates()) == (0, [])
