"""An edit of a person's YAML changes only the lines that it must."""

import re

import pytest
import yaml
from hypothesis import given
from hypothesis import strategies as st

from gitops_rollout.api.documents.text_edits import edit_document
from gitops_rollout.api.json_values import with_at
from tests.drawn import drawn

WRITTEN = """\
---
# The model server.
metadata:
  name: &app chat  # short
spec:
  path: |
    two
    lines

  # The driver comes first.
  dependsOn:
    - name: gpu
      namespace: system
    - name: *app  # itself
  labels: {app: *app}
# The end.
"""
VALUE = yaml.safe_load(WRITTEN)


@pytest.mark.parametrize(
    ("path", "new", "old_text", "new_text"),
    [
        (("metadata", "annotations"), {"a": "true"}, "# short\n", '# short\n  annotations:\n    a: "true"\n'),
        (("spec", "path"), "two\nwords\n", "    lines", "    words"),
        (("spec", "suspend"), True, "# The end", "  suspend: true\n# The end"),
        (("spec", "dependsOn"), [{"name": "chat"}], "    - name: gpu\n      namespace: system\n", ""),
        (("spec", "dependsOn", 0), {"namespace": "system"}, "name: gpu\n      ", ""),
        (("spec", "dependsOn", 1, "name"), "embed", "name: *app", 'name: "embed"'),
        (("spec", "dependsOn"), [*VALUE["spec"]["dependsOn"], "b"], "# itself\n", "# itself\n    - b\n"),
        (("spec", "labels", "b"), "c", "{app: *app}", '{"app": "chat", "b": "c"}'),
    ],
)
@pytest.mark.parametrize("newline", ["\n", "\r\n"])
def test_other_lines_stay(path, new, old_text, new_text, newline):
    edited = edit_document(WRITTEN.replace("\n", newline), with_at(VALUE, path, new))
    assert edited == WRITTEN.replace(old_text, new_text).replace("\n", newline)


def test_removing_an_addition_restores_the_text():
    marked = with_at(with_at(VALUE, ("metadata", "annotations"), {"a": "b"}), ("spec", "suspend"), new=True)
    assert edit_document(edit_document(WRITTEN, marked), VALUE) == WRITTEN


ANCHORED = """\
metadata:
  name: &app chat  # short
  annotations: &notes
    # Who gets paged.
    team: serving
spec:
  dependsOn: &needs
    - name: gpu  # the driver
    - name: &store cache
  checks: *needs
  store: *store
  commonMetadata:
    annotations: *notes  # the same
  merged:
    <<: *notes
    tier: 1
  labels: {app: *app}
# The end.
"""


@pytest.mark.parametrize(
    ("path", "new", "untouched"),
    [
        (("metadata", "name"), "embed", "*notes"),
        (("metadata", "annotations", "skip"), "true", "*app"),
        (("spec", "dependsOn"), [{"name": "gpu"}], "*app"),
    ],
)
def test_edit_of_an_anchor_keeps_the_comments_and_the_values_of_its_aliases(path, new, untouched):
    wanted = with_at(yaml.safe_load(ANCHORED), path, new)
    edited = edit_document(ANCHORED, wanted)
    assert yaml.safe_load(edited) == wanted
    assert re.findall("#.*", edited) == re.findall("#.*", ANCHORED)
    assert edited.count(untouched) == ANCHORED.count(untouched)


KEYS = st.sampled_from("abc")
VALUES = st.dictionaries(
    KEYS,
    st.recursive(
        st.sampled_from([None, 2, "x", "- y", "two\nlines"]),
        lambda inner: st.lists(inner, max_size=3) | st.dictionaries(KEYS, inner),
        max_leaves=6,
    ),
    min_size=1,
)


@drawn(100)
@given(VALUES, VALUES, st.sampled_from([False, None, True]))
def test_any_edit_yields_the_wanted_value(old, new, style):
    assert yaml.safe_load(edit_document(yaml.safe_dump(old, default_flow_style=style), new)) == new
