"""Tests of the endpoint pickers that are published with InferencePools."""
