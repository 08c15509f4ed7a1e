"""Continues a running query with another plan, without reading its input again."""
