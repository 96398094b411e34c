"""Finds the tests that a change can affect, for make check. See docs/internals/testing.md."""
