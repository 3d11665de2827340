"""Generated metrics and a canned HTTP server for the tests of metric checks."""
