"""Tests of merges, reverts and manual edits on the output branch."""
