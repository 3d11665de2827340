"""The index loses no selector that matches."""

from hypothesis import given
from hypothesis import strategies as st

from gitops_rollout.workloads.observation.pod_labels import ANY_VALUE, PodLabels
from gitops_rollout.workloads.observation.selector_index import SelectorIndex

NAMES = st.sampled_from(["app", "role", "team"])
LABELS = st.dictionaries(NAMES, st.sampled_from(["a", "b"]))
PODS = st.builds(PodLabels, LABELS, st.dictionaries(NAMES, st.just(ANY_VALUE), max_size=1))


@given(st.lists(LABELS, max_size=6), st.lists(PODS, max_size=2))
def test_index_finds_the_same_selectors_as_trying_each(selectors, pods):
    numbered = dict(enumerate(selectors))
    assert SelectorIndex(numbered).find(pods) == {
        number
        for number, selector in numbered.items()
        if any(pod.may_match({"matchLabels": selector}) for pod in pods)
    }
