"""Runs test modules and SQL cases. See ../README.md."""
