"""Tests of gate branches, their text, group gates, drafts and independent approval."""
