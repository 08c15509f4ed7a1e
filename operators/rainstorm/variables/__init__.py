"""Finds state that steps keep in their own variables."""
