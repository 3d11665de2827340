"""Tests of the commit that retires an old owner."""
