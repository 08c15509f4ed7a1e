"""Finds queries whose values depend on every field of an object or a row, although their columns do not show it.

A field that the sample lacks changes `to_json(t)` and `count(DISTINCT address)`, but not `max(address.zip)`.
Names are matched in any scope, so a query may be reported although it would not read such a field.
"""

from __future__ import annotations

from collections.abc import Iterable

from ...formats.data_types import parse_type
from ..duckdb.syntax import Tree, walk
from ..plan import Table
from ..read.members import object_names
from .dependent_nodes import row_names
from .value_flow import EXTRACTIONS, LENGTH_FUNCTIONS, ValueFlow, called_name


def reads_whole_values(query: Tree, table: Table, tables: Iterable[Table]) -> bool:
    """Whether the query prints or compares a row, or an inferred object of `table`, which is one of its `tables`."""
    in_maps: set[str] = set()
    others = _row_values(query, tables)
    for column in table.inferred:
        kind = table.columns[column]
        names = in_maps if 'map<' in kind else others
        names.update(object_names(column, parse_type(kind)))

    readers = list(ValueFlow(query, others, has_maps=False).readers())
    if in_maps:
        readers += ValueFlow(query, in_maps, has_maps=True).readers()
    return not all(map(_reads_only_a_part, readers))


def _reads_only_a_part(reader: Tree) -> bool:
    return reader.get('type') in EXTRACTIONS or called_name(reader) in LENGTH_FUNCTIONS


def _row_values(query: Tree, tables: Iterable[Table]) -> set[str]:
    """The names that stand for whole rows. A column hides the row of a table with the same name."""
    nodes = list(walk(query))
    names = row_names(nodes)
    for node in nodes:
        if 'class' in node:
            names.discard(node.get('alias', '').lower())
    for table in tables:
        names.difference_update(map(str.lower, table.columns))
    return names
