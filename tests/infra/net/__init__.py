"""Tests of timeouts and Retry-After across the network clients."""
