"""Tests of the simulation's actors."""
