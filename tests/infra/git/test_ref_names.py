"""Validation of the ref names and object IDs passed to git, which is at least as strict as git's own."""

import subprocess

import pytest
from hypothesis import given
from hypothesis import strategies as st

from gitops_rollout.infra.git.ref_names import checked_oid, checked_pattern, checked_ref, parse_ls_remote

MAIN = "a" * 40
TAG = "b" * 40
PEELED = "c" * 40


@given(st.text("ab/.*?[@{~^:\\- \tülock", max_size=12))
def test_every_accepted_ref_passes_git_check_ref_format(tail: str) -> None:
    try:
        checked_ref(f"refs/heads/{tail}")
    except ValueError:
        return
    assert subprocess.run(["git", "check-ref-format", f"refs/heads/{tail}"], check=False).returncode == 0


@pytest.mark.parametrize(
    "ref", ["main", "-main", "--upload-pack=x", "HEAD", "", "refs/heads/a b", "refs/heads/a..b"]
)
def test_ref_must_be_a_valid_full_name(ref: str) -> None:
    with pytest.raises(ValueError, match="not a ref"):
        checked_ref(ref)


@pytest.mark.parametrize("oid", ["", "abc", "A" * 40, "a" * 39 + "\n", "-" * 40, "a" * 64])
def test_object_id_must_be_a_full_lowercase_sha1(oid: str) -> None:
    with pytest.raises(ValueError, match="not an object id"):
        checked_oid(oid)


def test_pattern_matches_the_whole_ref_name_not_a_suffix() -> None:
    listing = f"{MAIN}\trefs/heads/main\n{TAG}\trefs/notes/refs/heads/main\n"
    assert parse_ls_remote(listing, (checked_pattern("refs/heads/main"),)) == {"refs/heads/main": MAIN}
    assert parse_ls_remote(listing, (checked_pattern("refs/n*"),)) == {"refs/notes/refs/heads/main": TAG}


def test_a_tag_is_listed_by_its_commit() -> None:
    listing = f"{MAIN}\tHEAD\n{TAG}\trefs/tags/v1\n{PEELED}\trefs/tags/v1^{{}}\n"
    assert parse_ls_remote(listing, ()) == {"refs/tags/v1": PEELED}
