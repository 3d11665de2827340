"""Tests of Kthena's ModelServing: validation, revisions, controls, update impact and rendering."""
