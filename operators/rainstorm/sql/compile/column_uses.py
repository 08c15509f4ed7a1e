"""Finds out how a query uses a column, so that type inference can choose between two types for it.

A column may hold dates or text, for example. `WHERE day <> 'unknown'` only works with text, and `text_uses` reports
that string. Only the syntax is read, so columns are matched by name, whatever table or subquery they belong to.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from itertools import compress
from typing import NamedTuple

from ...formats.data_types import parse_type
from ..duckdb.database import Database
from ..duckdb.scratch import scratch_database
from ..duckdb.syntax import Syntax, Tree, arguments, case_results, constant_of, function_name, member_name, walk
from ..duckdb.text import commas, literal
from ..duckdb.types import DataType, to_duck
from ..script.script import read_script
from .dependent_nodes import row_names, uses_of
from .limits import deep_recursion
from .lists import only_copies

_COMPARING_CLASSES = ('COMPARISON', 'BETWEEN', 'OPERATOR')


class TextUses(NamedTuple):
    # The string constants that the query compares with the column, or chooses in its place.
    strings: list[str]
    # The strings that the column's other type cannot hold.
    misfits: list[str]
    # Whether the query does nothing with the column but pass it on.
    is_only_copied: bool


def column_names(query: Tree) -> list[str]:
    """The names of the columns that a query mentions, in lower case, and '*' if it may also read others."""
    nodes = list(walk(query))
    counted = _counted(nodes)
    rows = row_names(nodes)
    names: set[str] = set()
    for node in nodes:
        names.update(name.lower() for name in (*node.get('column_names', ()), *node.get('using_columns', ())))
        is_star = node.get('class') in ('STAR', 'POSITIONAL_REFERENCE') and id(node) not in counted
        is_row = node.get('class') == 'COLUMN_REF' and member_name(node) in rows
        is_implicit = node.get('type') == 'PIVOT' or node.get('ref_type') == 'NATURAL' or node.get('column_name_alias')
        if is_star or is_row or is_implicit:
            names.add('*')
    return sorted(names)


def _counted(nodes: Sequence[Tree]) -> set[int]:
    """The ids of the arguments of count(), which shows nothing of their values."""
    counted: set[int] = set()
    for node in nodes:
        if function_name(node).startswith('count'):
            counted.update(map(id, arguments(node)))
    return counted


@deep_recursion()
def text_uses(sql: str, column: str, kind: str, known: Collection[str]) -> TextUses:
    """How a query uses a column that is either text or of the type `kind`. `known` are the columns of its table."""
    name = column.lower()
    others = {other.lower() for other in known}
    with scratch_database() as database:
        query = read_script(Syntax(database), sql).node
        uses = list(uses_of(query, [name], others))
        dependent = set(map(id, uses))
        strings = []
        for use in uses:
            strings += _strings_beside(use, dependent)
        strings = list(dict.fromkeys(strings))
        misfits = _misfits(database, strings, to_duck(parse_type(kind)))
    return TextUses(strings, misfits, only_copies(query, name, others))


def _misfits(database: Database, strings: list[str], target: str) -> list[str]:
    """The strings that cannot be cast to the type `target`."""
    if not strings:
        return []
    tests = commas(f'(TRY_CAST({literal(text)} AS {target}) IS NULL)::BIGINT' for text in strings)
    failures = database.rows(f'SELECT {tests}')[0]
    return list(compress(strings, failures))


def _strings_beside(node: Tree, dependent: Collection[int]) -> list[str]:
    """The strings that a node compares with the column, or chooses instead of it.

    `dependent` has the ids of the nodes whose values come from the column.
    """
    if node.get('class') == 'CASE':
        operands = case_results(node)
    elif function_name(node) in ('nullif', 'ifnull', 'if', 'least', 'greatest'):
        operands = arguments(node)
    elif node.get('class') in _COMPARING_CLASSES:
        named = (node.get(part) for part in ('left', 'right', 'input', 'lower', 'upper'))
        operands = [*filter(None, named), *node.get('children', ())]
    else:
        return []
    # A function such as dayname() gives another type, so the strings beside it say nothing.
    if not any(id(operand) in dependent and _keeps_type(operand) for operand in operands):
        return []
    return [text for text in map(constant_of, operands) if isinstance(text, str)]


def _keeps_type(node: Tree) -> bool:
    if node.get('class') in ('FUNCTION', 'WINDOW'):
        return str(node['function_name']).lower() in ('min', 'max', 'first', 'last', 'any_value', 'lag', 'lead')
    return node.get('class') != 'CAST'


@deep_recursion()
def reads_only_members(sql: str, column: str, kind: str) -> bool:
    """Whether the query takes nothing but named members from the maps in a column of the type `kind`."""
    with scratch_database() as database:
        nodes = list(walk(read_script(Syntax(database), sql).node))
    holders = set(_map_holders(column, parse_type(kind)))
    extracted = {id(node['children'][0]) for node in nodes if node.get('type') in ('ARRAY_EXTRACT', 'STRUCT_EXTRACT')}
    wholes = holders | row_names(nodes)  # the names of the values that contain a whole map
    counted = _counted(nodes)
    for node in nodes:
        if id(node) in counted:
            continue
        is_whole = id(node) not in extracted and member_name(node) in wholes
        if is_whole or node.get('class') == 'STAR':
            return False
    return True


def _map_holders(name: str, kind: DataType) -> list[str]:
    """The names, in lower case, of the column and of its fields that are maps or hold maps."""
    if kind[0] == 'list':
        return _map_holders(name, kind[1])
    inner = []
    if kind[0] == 'struct':
        for field, member in kind[1].items():
            inner += _map_holders(field, member)
    return [name.lower(), *inner] if inner or kind[0] == 'map' else []
