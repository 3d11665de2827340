"""Tests of pass-through objects: dependencies, removals, diffs and namespace restrictions."""
