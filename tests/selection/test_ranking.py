"""The ranking prefers what is new and cheap, and never drops a test that was added by name."""

from tests.selection.ci_list import RANKED, Entry
from tests.selection.measurements import Measurement
from tests.selection.ranking import Reach, choose_entries


def measured(test, seconds, lines):
    return Measurement(test, seconds, "passed", True, frozenset(map(str, lines)))


def choose(tests, budget, entries=(), fast=()):
    reach = Reach()
    reach.add(measured("fast", 0, fast))
    return choose_entries([*entries], {test.test: test for test in tests}, reach, budget)


def names(entries):
    return [entry.test for entry in entries]


def test_a_test_counts_only_for_what_the_tests_before_it_miss():
    tests = [
        measured("like_fast", 1, range(1000)),
        measured("wide", 1, range(1000, 1100)),
        measured("like_wide", 1, range(1000, 1090)),
        measured("narrow", 1, range(2000, 2020)),
    ]
    assert names(choose(tests, budget=2, fast=range(1000))) == ["wide", "narrow"]


def test_a_test_that_does_not_fit_leaves_its_room_to_cheaper_ones():
    tests = [measured("large", 10, range(1000)), measured("small", 1, range(10))]
    assert names(choose(tests, budget=5)) == ["small"]


def test_with_equal_reach_another_function_beats_another_case():
    tests = [measured("matrix[a]", 1, range(9)), measured("matrix[b]", 1, range(9)), measured("other", 1, [])]
    assert names(choose(tests, budget=2)) == ["matrix[a]", "other"]


def test_named_entries_stay_and_use_the_budget_and_ranked_ones_compete_again():
    entries = [Entry("seed", 3, "seed"), Entry("unmeasured", 2, "harm"), Entry("old", 1, RANKED)]
    tests = [measured("seed", 3, range(100)), measured("old", 1, range(100)), measured("new", 1, [100])]
    assert choose(tests, budget=6, entries=entries) == [
        Entry("seed", 3, "seed"),
        Entry("unmeasured", 2, "harm"),
        Entry("new", 1, RANKED),
    ]


def test_measurements_from_a_faster_machine_do_not_overfill_the_list():
    tests = [measured("seed", 1, []), measured("first", 1, range(20)), measured("second", 1, range(20, 30))]
    seed = Entry("seed", 2, "seed")
    assert choose(tests, budget=5, entries=[seed]) == [seed, Entry("first", 2, RANKED)]
