"""Tests of changes in the source: deletion, policy changes, replica ownership and restarts."""
