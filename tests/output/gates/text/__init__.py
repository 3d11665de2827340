"""Tests of the text of gates."""
