"""Finds the table that repeats an alias, for which DuckDB's error has no place."""

from __future__ import annotations

import re

from ..duckdb.syntax import Tree, walk
from ..script.event_columns import alias_of


def place_of_duplicate(query: Tree, message: str) -> int | None:
    """None if `message` is about something else."""
    if not (found := re.search(r'duplicate alias "(.*)", explicitly', message)):
        return None
    alias = found[1].lower()
    for node in walk(query):
        if node.get('type') != 'JOIN':
            continue
        named = [table for table in _tables_of(node) if alias_of(table).lower() == alias]
        if len(named) > 1:
            return named[1].get('query_location')
    return None


def _tables_of(item: Tree) -> list[Tree]:
    return [*_tables_of(item['left']), *_tables_of(item['right'])] if item['type'] == 'JOIN' else [item]
