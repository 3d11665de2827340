"""Symbolic links to files of the repository are followed; all others are refused."""

import pytest

from tests.source.source_repo import SourceRepo, codes, key, serving


def test_a_link_to_a_file_of_the_repository_is_read(repo: SourceRepo) -> None:
    repo.write({"shared/a.yaml": serving("a"), "specs/b.yaml": serving("b")})
    repo.link("specs/team/a.yaml", "../../shared/a.yaml")
    source = repo.read()
    assert (set(source.specs), source.problems) == ({key("a"), key("b")}, ())
    assert source.specs.file(key("a")) == "specs/team/a.yaml"


def test_a_link_to_a_file_that_is_read_anyway_is_no_second_object(repo: SourceRepo) -> None:
    repo.write({"specs/a.yaml": serving("a")})
    repo.link("specs/b.yaml", "a.yaml")
    repo.link("specs/c.yaml", "./b.yaml")
    source = repo.read()
    assert (set(source.specs), source.problems) == ({key("a")}, ())


@pytest.mark.parametrize(
    "target",
    [
        "/etc/hostname",
        "../../outside.yaml",
        "..",
        "../nowhere.yaml",
        "../specs",
        "",
        "a.yaml/../../../x",
        "\0",
        "x" * 5000,
    ],
)
def test_a_link_that_leads_elsewhere_is_refused_and_the_rest_goes_on(repo: SourceRepo, target: str) -> None:
    repo.write({"specs/a.yaml": serving("a"), "outside.yaml": serving("outside")})
    repo.link("specs/link.yaml", target)
    source = repo.read()
    assert (set(source.specs), codes(source)) == ({key("a")}, [("specs/link.yaml", "OUT_OF_BOUNDS")])
    assert source.partly_unreadable


def test_links_in_a_circle_end_in_a_refusal_of_each(repo: SourceRepo) -> None:
    repo.write({"specs/a.yaml": serving("a")})
    repo.link("specs/x.yaml", "y.yaml")
    repo.link("specs/y.yaml", "x.yaml")
    assert codes(repo.read()) == [("specs/x.yaml", "OUT_OF_BOUNDS"), ("specs/y.yaml", "OUT_OF_BOUNDS")]


def test_a_link_through_a_linked_folder_is_refused(repo: SourceRepo) -> None:
    repo.write({"shared/a.yaml": serving("a"), "specs/b.yaml": serving("b")})
    repo.link("specs/folder", "../shared")
    repo.link("specs/a.yaml", "folder/a.yaml")
    source = repo.read()
    assert (set(source.specs), codes(source)) == ({key("b")}, [("specs/a.yaml", "OUT_OF_BOUNDS")])


def test_links_outside_the_configured_folders_block_nobody(repo: SourceRepo) -> None:
    repo.write({"specs/a.yaml": serving("a")})
    repo.link("other/secret.yaml", "/etc/passwd")
    source = repo.read()
    assert (set(source.specs), source.problems) == ({key("a")}, ())
