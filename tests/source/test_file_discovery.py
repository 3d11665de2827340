"""Which files of the source are read, which are skipped, and which are refused."""

import pytest

from gitops_rollout.api.documents.load import Limits
from gitops_rollout.api.errors import BadSettings
from gitops_rollout.source.reader import SourceReader
from tests.source.source_repo import SourceRepo, codes, key, serving, warning_codes


def test_specs_of_all_folders_are_read_and_other_files_are_not(repo: SourceRepo) -> None:
    repo.write(
        {"specs/a.yaml": serving("a"), "specs/team/b.yml": serving("b"), "specs/README.md": "# words {{"}
    )
    source = repo.read()
    assert set(source.specs) == {key("a"), key("b")}
    assert (source.problems, source.warnings, source.partly_unreadable) == ((), (), False)


def test_files_outside_the_configured_folders_are_not_looked_at(repo: SourceRepo) -> None:
    repo.write(
        {"specs/a.yaml": serving("a"), "specs-old/b.yaml": "\t- broken", ".github/ci.yaml": "on: push"}
    )
    assert set(repo.read().specs) == {key("a")}


def test_folders_whose_name_begins_with_a_dot_are_left_out(repo: SourceRepo) -> None:
    repo.write({"a.yaml": serving("a"), ".github/ci.yaml": "on: push", "x/.ci/pipeline.yaml": "stages: []"})
    source = repo.read(repo.reader(""))
    assert (set(source.specs), source.problems) == ({key("a")}, ())


def test_a_missing_folder_is_an_error_and_not_an_empty_source(repo: SourceRepo) -> None:
    repo.write({"spec/a.yaml": serving("a")})
    with pytest.raises(BadSettings, match="specs"):
        repo.read()


def test_an_empty_file_holds_no_spec_and_is_no_problem(repo: SourceRepo) -> None:
    repo.write({"specs/a.yaml": "# only words\n", "specs/b.yaml": "", "specs/c.yaml": "---\n---\n~\n"})
    source = repo.read()
    assert (len(source.specs), source.problems, source.partly_unreadable) == (0, (), False)


def test_a_chart_is_skipped_whole_with_one_warning(repo: SourceRepo) -> None:
    chart = {
        "Chart.yaml": "name: llm",
        "values.yaml": "a: 1",
        "templates/ms.yaml": "{{ .Values }}",
        "charts/sub/Chart.yaml": "x",
    }
    repo.write(
        {f"specs/llm/{path}": content for path, content in chart.items()} | {"specs/a.yaml": serving("a")}
    )
    source = repo.read()
    assert (set(source.specs), codes(source), source.partly_unreadable) == ({key("a")}, [], False)
    assert warning_codes(source) == [("specs/llm", "CHART_SKIPPED")]


@pytest.mark.parametrize("part", ["templates/ms.yaml", "charts/sub/Chart.yaml", "README.md"])
def test_a_chart_needs_no_values(repo: SourceRepo, part: str) -> None:
    repo.write(
        {"specs/llm/Chart.yaml": "name: llm", f"specs/llm/{part}": "{{ x }}", "specs/a.yaml": serving("a")}
    )
    assert (set(repo.read().specs), codes(repo.read())) == ({key("a")}, [])
    assert warning_codes(repo.read()) == [("specs/llm", "CHART_SKIPPED")]


def test_a_workload_beside_a_lone_chart_file_is_read_all_the_same(repo: SourceRepo) -> None:
    repo.write({"specs/Chart.yaml": "name: llm", "specs/a.yaml": serving("a")})
    assert (set(repo.read().specs), codes(repo.read())) == (
        {key("a")},
        [("specs/Chart.yaml", "NOT_AN_OBJECT")],
    )


def test_an_object_in_a_file_that_is_called_like_a_chart_is_read(repo: SourceRepo) -> None:
    repo.write({"specs/Chart.yaml": serving("a")})
    assert (set(repo.read().specs), warning_codes(repo.read())) == ({key("a")}, [])


def test_a_subchart_gets_no_second_warning(repo: SourceRepo) -> None:
    chart = {"Chart.yaml": "name: a", "values.yaml": "a: 1"}
    inner = {f"specs/llm/charts/sub/{path}": content for path, content in chart.items()}
    repo.write({f"specs/llm/{path}": content for path, content in chart.items()} | inner)
    assert warning_codes(repo.read()) == [("specs/llm", "CHART_SKIPPED")]


def test_a_templated_file_outside_a_chart_is_refused_alone(repo: SourceRepo) -> None:
    repo.write({"specs/a.yaml": serving("a"), "specs/loose.yaml": serving("{{ .name }}")})
    source = repo.read()
    assert (set(source.specs), codes(source)) == ({key("a")}, [("specs/loose.yaml", "TEMPLATED")])
    assert source.partly_unreadable


@pytest.mark.parametrize(
    ("content", "code"),
    [
        (b"\xff\xfe\x00plot", "NOT_TEXT"),
        (b"a: b\x00", "NOT_TEXT"),
        (b"a:\n\t- b: c", "UNREADABLE"),
        (b"a: 1\na: 2", "DUPLICATE_KEY"),
    ],
)
def test_an_unreadable_file_is_refused_alone_and_nothing_counts_as_deleted(
    repo: SourceRepo, content: bytes, code: str
) -> None:
    repo.write({"specs/a.yaml": serving("a"), "specs/bad.yaml": content})
    source = repo.read()
    assert (set(source.specs), codes(source)) == ({key("a")}, [("specs/bad.yaml", code)])
    assert source.partly_unreadable


def test_a_file_that_is_too_large_is_refused_before_it_is_read(repo: SourceRepo) -> None:
    repo.write({"specs/a.yaml": serving("a"), "specs/big.yaml": "#" * 5000})
    readings = repo.reader().parser
    small = SourceReader(
        type(readings)(repo.repository, readings.options, repo.cache, Limits(file_bytes=4000)), ("specs",)
    )
    source = repo.read(small)
    assert (codes(source), source.partly_unreadable) == ([("specs/big.yaml", "LIMIT")], True)
    assert "4000 (limits.fileBytes)" in source.problems[0].message


def test_a_submodule_is_skipped_with_a_warning(repo: SourceRepo) -> None:
    repo.write({"specs/a.yaml": serving("a")})
    repo.link("specs/other", "1" * 40, mode="160000")
    source = repo.read()
    assert (set(source.specs), warning_codes(source)) == ({key("a")}, [("specs/other", "SUBMODULE_SKIPPED")])


@pytest.mark.parametrize("name", ["a\nb.yaml", "a\x1b[31m.yaml", "\u202ea.yaml"])
def test_a_file_name_with_unprintable_characters_is_refused(repo: SourceRepo, name: str) -> None:
    repo.write({f"specs/{name}": serving("a"), "specs/b c \u00e9.yaml": serving("b")})
    source = repo.read()
    assert (set(source.specs), source.partly_unreadable) == ({key("b")}, True)
    assert [problem.code for problem in source.problems if problem.file.isprintable()] == ["NAME"]


def test_a_configured_path_is_a_folder_and_not_a_file(repo: SourceRepo) -> None:
    repo.write({"specs/a.yaml": serving("a")})
    with pytest.raises(BadSettings, match=r"nothing in folder specs/a.yaml"):
        repo.read(repo.reader("specs/a.yaml"))


def test_an_empty_tree_is_an_error_and_not_an_empty_source(repo: SourceRepo) -> None:
    repo.write({"specs/a.yaml": serving("a")})
    repo.write({"specs/a.yaml": None})
    with pytest.raises(BadSettings, match="nothing"):
        repo.read(repo.reader(""))
