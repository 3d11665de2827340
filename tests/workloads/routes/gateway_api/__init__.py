"""Tests of HTTPRoute rendering, linting and rule precedence."""
