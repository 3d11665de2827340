"""Tests of pass reports and their log output."""
