"""Tests of the commands abort, decline, retry and rollback."""
