"""Finds the text columns that a query casts to a number. A decimal comma in them would fail the cast, or give null."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from functools import lru_cache

from ..duckdb.scratch import scratch_database
from ..duckdb.syntax import Syntax, Tree, arguments, case_results, walk
from ..plan import Table
from ..script.script import read_script

# These return a value of their first argument.
_PICKING = frozenset('first last any_value mode lag lead first_value last_value nullif ifnull trim ltrim rtrim'.split())
_NUMBER_TYPES = r'DOUBLE|FLOAT\d?|REAL|DEC(IMAL)?|NUMERIC|LONG|SHORT|SIGNED|U?(TINY|SMALL|BIG|HUGE)?INT(EGER|\d+)?'


def cast_texts(query: Tree, table: Table) -> list[str]:
    """The text columns of a table that the query casts to a number. Names are matched in any scope."""
    texts = [name for name, kind in table.columns.items() if kind == 'string']
    if not texts:
        return []
    nodes = list(walk(query))
    cast_names: set[str] = set()
    for node in nodes:
        if is_cast_to(node, _NUMBER_TYPES):
            cast_names.update(_origins(node['child']))
    # A name may be an alias for a value of other columns, whose names may be aliases in turn.
    known_count = 0
    while len(cast_names) > known_count:
        known_count = len(cast_names)
        for node in nodes:
            if str(node.get('alias')).lower() in cast_names:
                cast_names.update(_origins(node))
    return [name for name in texts if name.lower() in cast_names or '*' in cast_names]


@lru_cache(maxsize=16)
def cast_columns(sql: str, columns: tuple[str, ...]) -> tuple[str, ...]:
    """Like `cast_texts`, for a query that has not been parsed."""
    if '::' not in sql and 'cast' not in sql.lower():
        return ()
    with scratch_database() as database:
        return tuple(cast_texts(read_script(Syntax(database), sql).node, Table(dict.fromkeys(columns, 'string'))))


def is_cast_to(node: Tree, types: str) -> bool:
    """Whether a node casts to a type whose name, as the query spells it, matches the pattern `types`."""
    if node.get('class') != 'CAST':
        return False
    # Without the operand and the alias, the only names left in the node are those of the type and its members.
    target = json.dumps({**node, 'child': None, 'alias': ''})
    return bool(re.search(f'"({types})"', target, re.IGNORECASE))


def _origins(node: Tree) -> Iterator[str]:
    """The names of the columns whose values an expression passes on."""
    sources = []
    if node.get('class') == 'COLUMN_REF':
        yield node['column_names'][-1].lower()
    elif node.get('class') == 'STAR':
        yield '*'
    elif node.get('class') == 'CASE':
        sources = case_results(node)
    elif node.get('type') == 'OPERATOR_COALESCE':
        sources = node['children']
    elif str(node.get('function_name')).lower() in _PICKING:
        sources = arguments(node)[:1]
    for source in sources:
        yield from _origins(source)
