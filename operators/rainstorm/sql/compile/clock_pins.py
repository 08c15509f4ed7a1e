"""Keeps a comparison with the clock after the lookup joins that it follows in the query.

DuckDB would move it before the join, so a row would be enriched when the clock lets it pass, and not when it arrives.
During planning, such a comparison is a *marker*, a call of `__clock` (`clock_calls.py`). DuckDB cannot move a marker
that reads a scalar subquery, because that is joined in the same SELECT. So each gets one, its *pin*:

    __clock(ts, '[...]')   becomes   __clock(ts, '[...]' || (SELECT '__clock_pin'))
"""

from __future__ import annotations

from ..duckdb.syntax import Syntax, Tree, arguments, constant_of, ctes_of, replaced, substituted, walk
from ..script.lookups import is_lookup
from .clock_calls import MARKER, is_marker

_PIN = '__clock_pin'
_CLAUSES = ('select_list', 'where_clause', 'group_expressions', 'having', 'qualify')


def with_pinned_markers(syntax: Syntax, query: Tree) -> Tree:
    """Pins the markers of each SELECT that reads a lookup, directly or through CTEs."""
    enriched = _enriched_ctes(query)
    template = syntax.expression(f"{MARKER}(c0, c1 || (SELECT '{_PIN}'))")

    def pin(node: Tree) -> Tree | None:
        if not is_marker(node):
            return pin_select(node)
        given = replaced(arguments(node), pin_select)
        return {**substituted(template, lambda n: given[n]), 'alias': node.get('alias', '')}

    def pin_select(node: Tree) -> Tree | None:
        if 'select_list' not in node:
            return None
        clauses = _CLAUSES if _reads_lookup(node['from_table'], enriched) else ()
        return {name: replaced(part, pin if name in clauses else pin_select) for name, part in node.items()}

    result: Tree = replaced(query, pin_select)
    return result


def is_pin(table: Tree) -> bool:
    """Whether a constant table in DuckDB's plan is such a subquery, and so has one row."""
    return _PIN in map(constant_of, walk(table))


def _enriched_ctes(query: Tree) -> set[str]:
    """The names of the CTEs whose rows have passed a lookup."""
    ctes = []
    for node in walk(query):
        ctes += ctes_of(node)
    found: set[str] = set()
    while True:  # until no further CTE reads an enriched one
        readers = {cte['key'].lower() for cte in ctes if _reads_lookup(cte['value'], found)}
        if readers <= found:
            return found
        found |= readers


def _reads_lookup(tree: Tree, enriched: set[str]) -> bool:
    tables = (node for node in walk(tree) if node.get('type') == 'BASE_TABLE')
    return any(is_lookup(table) or table['table_name'].lower() in enriched for table in tables)
