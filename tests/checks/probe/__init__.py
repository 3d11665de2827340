"""Tests of the probe: its policy, its verdicts against fake and real engines, and whole rollouts."""
