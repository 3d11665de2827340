"""Tests of offline Gateway API validation against the CRDs."""
