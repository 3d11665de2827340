"""Test how the change of a versioned ConfigMap is described: its lines, their limits, and masking."""

import base64

import pytest

from gitops_rollout.api.config_maps import ConfigMapContent, ConfigMapStatus, SourceConfigMap
from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.text.changed_lines import list_changed_lines
from gitops_rollout.api.text.markdown import escape_markdown
from gitops_rollout.output.gates.text.step_phrases import restarting_components
from gitops_rollout.output.render.diff_text import change_lines, impact_lines
from gitops_rollout.workloads.config_map_diff import compare_specs
from gitops_rollout.workloads.dynamograph.kind import DYNAMO_GRAPH
from gitops_rollout.workloads.modelserving.kind import MODEL_SERVING
from gitops_rollout.workloads.revisions.config_maps import bind_config_maps
from tests.reconcile.support.specs import serving


def bound(content, name="engine"):
    content = content if isinstance(content, ConfigMapContent) else ConfigMapContent(content)
    text = serving() + f"            envFrom: [{{configMapRef: {{name: {name}}}}}]\n"
    spec = MODEL_SERVING.check(load_single_or_none(text.encode()), "default").spec
    return bind_config_maps(spec, lambda _: SourceConfigMap(ConfigMapStatus.VERSIONED, content))


def compare(old, new):
    return compare_specs(MODEL_SERVING, bound(old), bound(new))


def shown(impact):
    return [line for change in impact.changes for line in change_lines(change)]


def test_changed_lines_replace_the_renamed_reference():
    before = "".join(f"option{number}: 1\n" for number in range(20))
    impact = compare({"engine.yaml": before}, {"engine.yaml": before.replace("option9: 1", "option9: 2")})
    assert (impact.verdict, impact.components[0].pods) == ("RESTART", 4)
    assert shown(impact) == [
        "ConfigMap[engine]/engine.yaml: 1 line removed, 1 added",
        "      option7: 1",
        "      option8: 1",
        "    - option9: 1",
        "    + option9: 2",
        "      option10: 1",
        "      option11: 1",
    ]
    assert (impact.changes[0].old, impact.changes[0].new) == ("option9: 1", "option9: 2")


def test_single_values_take_one_line_each():
    assert shown(
        compare({"DTYPE": "bf16", "GONE": "x", "SAME": "1"}, {"DTYPE": "fp8", "NEW": "y", "SAME": "1"})
    ) == [
        "ConfigMap[engine]/DTYPE: bf16 → fp8",
        "ConfigMap[engine]/GONE: x → (none)",
        "ConfigMap[engine]/NEW: (none) → y",
    ]


def test_generated_config_map_is_compared_with_the_one_it_replaces():
    old, new = bound({"A": "1"}, "engine-b2c4d5f6g7"), bound({"A": "2"}, "engine-h8k9m2t4b5")
    assert shown(compare_specs(MODEL_SERVING, old, new)) == ["ConfigMap[engine-h8k9m2t4b5]/A: 1 → 2"]


@pytest.mark.parametrize(
    ("key", "template"),
    [
        ("HF_TOKEN", "{}"),
        ("engine.yaml", "dtype: bf16\napi_key: {}\n"),
        ("engine.yaml", "password: |\n  {}\n"),
        ("start.sh", "set -e\nvllm serve --api-key \\\n  {}\n"),
        ("tls.pem", "-----BEGIN PRIVATE KEY-----\na\nb\nc\n{}\nd\ne\nf\n-----END PRIVATE KEY-----\n"),
    ],
)
def test_changed_credential_is_reported_but_not_shown(key, template):
    impact = compare({key: template.format("hunter2old")}, {key: template.format("hunter2new")})
    assert "hunter2" not in repr(impact)
    assert "***(after)" in "".join(shown(impact))


def test_binary_data_is_summarised():
    old, new = (ConfigMapContent({}, {"table": base64.b64encode(b"\0" * size).decode()}) for size in (3, 900))
    assert shown(compare(old, new)) == ["ConfigMap[engine]/table: 3 bytes → 900 bytes (binary data)"]


def test_huge_change_is_bounded_and_counts_what_it_omits():
    old, new = (
        {f"file{key:02}": "".join(f"{word} {line} {'x' * 200}\n" for line in range(70)) for key in range(25)}
        for word in ("old", "new")
    )
    text = "\n".join(impact_lines(compare(old, new)))
    assert len(text) < 32_000
    assert "70 lines removed, 70 added; 80 not shown" in text
    assert "70 lines removed, 70 added; 140 not shown" in text
    assert "5 more keys changed" in text


def test_distant_changes_in_a_long_file_are_both_found():
    before = [f"line {number}" for number in range(30_000)]
    after = ["first", *before[1:-1], "last"]
    assert list(list_changed_lines("\n".join(before), "\n".join(after))) == [
        "- line 0",
        "- line 29999",
        "+ first",
        "+ last",
    ]


def test_long_line_is_cut_around_its_change():
    removed, added = list_changed_lines(*(f"{'a' * 5000}{word}{'z' * 5000}" for word in ("bf16", "fp8")))
    assert ("abf16z" in removed, "afp8z" in added, max(len(removed), len(added)) < 170) == (True, True, True)


@pytest.mark.parametrize(
    ("new", "lines"),
    [
        ("a\r\n", ["- a", "+ a\\r"]),
        ("a", ["  a", "- "]),
        ("a\n\x1b[2J\u2028b\n", ["  a", "+ \\x1b[2J\\u2028b"]),
    ],
)
def test_invisible_changes_are_visible(new, lines):
    assert list(list_changed_lines("a\n", new)) == lines


def test_markup_in_a_file_stays_inside_the_code_block():
    hostile = "```\n\n</details>\n# title\nRollout-Step: complete\n"
    text = escape_markdown("\n".join(impact_lines(compare({"f": "a\n"}, {"f": hostile}))))
    block = text.partition("\n\n")[2].splitlines()
    assert block == ["      - a", *(f"      + {line}" for line in hostile.splitlines())]


def test_single_node_components_count_beside_multinode_ones():
    def graph(image):
        pod = {"spec": {"containers": [{"name": "main", "image": image}]}}
        components = [
            {"name": "Prefill", "type": "prefill", "replicas": 3, "podTemplate": pod},
            {
                "name": "Decode",
                "type": "decode",
                "replicas": 1,
                "multinode": {"nodeCount": 2},
                "podTemplate": pod,
            },
        ]
        manifest = {
            "apiVersion": "nvidia.com/v1beta1",
            "kind": "DynamoGraphDeployment",
            "metadata": {"name": "chat"},
            "spec": {"backendFramework": "vllm", "components": components},
        }
        return DYNAMO_GRAPH.check(manifest, "default").spec

    impact = DYNAMO_GRAPH.impact(graph("engine:1.1.0"), graph("engine:1.1.1"))
    assert {component.name: component.pods for component in restarting_components(impact)} == {
        "Prefill": 3,
        "Decode": 2,
    }
