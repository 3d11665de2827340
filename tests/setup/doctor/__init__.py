"""Tests of `doctor` and `doctor upgrade`."""
