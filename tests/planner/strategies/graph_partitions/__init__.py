"""Tests of the InPlace strategy, in which one graph holds both revisions."""
