"""Tests of RevisionRollout objects, and of the sync status in reports."""
