"""Tests of the phases of one plan."""
