"""Finds the parts of a query that may depend on some columns, from its text alone.

Names are matched in any scope, so the answer may include too much. In
`SELECT abs(x) FROM (SELECT price + 1 AS x, id FROM t)`, both `price + 1` and `abs(x)` depend on `price`.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Sequence

from ..duckdb.syntax import Tree, function_name, walk
from ..script.windows import HAS_SAME_NAMES


def uses_of(query: Tree | list[Tree], columns: Collection[str], others: Collection[str] = ()) -> Iterator[Tree]:
    """The nodes whose value may depend on the type of the columns.

    `others` are known to be columns, which DuckDB prefers to a table of the same name.
    """
    if not columns:
        return
    nodes = list(walk(query))
    names = set(columns) | row_names(nodes).difference(others)
    is_renamed = any(map(_renames_by_position, nodes))  # any name may then stand for one of the columns

    def depends(node: Tree) -> bool:
        for part in walk(node):
            if part.get('class') == 'STAR' and not function_name(node).startswith('count'):
                return True
            if part.get('class') == 'COLUMN_REF' and (is_renamed or part['column_names'][-1].lower() in names):
                return True
        return False

    # The alias of a dependent value is dependent too, and so on.
    while True:
        aliases = {node['alias'].lower() for node in nodes if node.get('alias') and depends(node)}
        if aliases <= names:
            break
        names |= aliases
    for node in nodes:
        is_use = 'class' in node or node.get('type') == 'ORDER_MODIFIER'
        if is_use and depends(node):
            yield node


def row_names(nodes: Sequence[Tree]) -> set[str]:
    """A row that is used as a value has the name of its table, which for 'data/orders.csv' is `orders`."""
    names = set()
    for node in nodes:
        if 'class' not in node:  # it is no expression
            table = str(node.get('alias') or node.get('table_name', ''))
            names.add(re.sub(r'.*/|\..*', '', table).lower())
    return names - {''}


def is_joined_by_name(query: Tree, column: str) -> bool:
    """Whether USING or a NATURAL join may compare a column, whose name is given in lower case."""
    for node in walk(query):
        if node.get('ref_type') == 'NATURAL' or column in map(str.lower, node.get('using_columns', ())):
            return True
    return False


def _renames_by_position(node: Tree) -> bool:
    if node.get('column_name_alias') or node.get('aliases'):
        return True
    if node.get('class') == 'STAR':
        return bool(node.get('columns') or node.get('rename_list'))
    is_positional = node.get('class') == 'POSITIONAL_REFERENCE' or node.get('type') in ('SET_OPERATION_NODE', 'PIVOT')
    return is_positional and not node.get(HAS_SAME_NAMES)
