"""Tests of the Parallel strategy, in which each revision is a separate object."""
