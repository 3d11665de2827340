"""Tests of the traffic backend for Kthena's router."""
