"""Tests of Git access, using real git over local paths, HTTP, HTTPS and SSH."""
