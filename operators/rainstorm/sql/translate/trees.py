"""Builds the syntax trees that `translation.py` puts into a query, and finds the types of expressions.

DuckDB reports only the types of a whole query's results. So each column reference is *marked* with the number of its
*definition*, which is a type or the expression that computes it. The type of `price * 2` is then found by asking for
that of `NULL::DECIMAL(9,2) * 2`. `unmarked` removes the marks at the end.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Iterator, Sequence
from typing import Any

from ..duckdb.database import Database
from ..duckdb.errors import DuckError, UnreadablePlan
from ..duckdb.syntax import Syntax, Tree, replaced, substituted, walk
from ..duckdb.text import columns, commas

# The `aggregate_handling` of a SELECT that has this clause.
GROUP_BY_ALL = 'FORCE_AGGREGATES'
# The member of a column reference, or of an expression of a known type, that has the number of its definition.
_DEFINITION = 'definition'
_PLACE = ('query_location', 'query_location_length')


class Untranslatable(Exception):
    """The query has a construct, such as COLUMNS(), through which its columns are not traced."""


class Trees:
    def __init__(self, database: Database, syntax: Syntax) -> None:
        self._database = database
        self.syntax = syntax
        self._templates: dict[str, Tree] = {}
        self._definitions: list[Tree | str] = []
        self._types: dict[int, str] = {}  # of the definitions, as far as they have been asked for

    def query(self, sql: str) -> Tree:
        """Parses generated SQL. Its nodes get no positions, which would point into the user's query."""
        if sql not in self._templates:
            self._templates[sql] = _without(self.syntax.parse(sql), _PLACE)
        return self._templates[sql]

    def expression(self, sql: str, *operands: Tree) -> Tree:
        """`sql` with the operands in place of `c0, c1, ...`."""
        tree: Tree = substituted(self.query(f'SELECT {sql}')['select_list'][0], lambda n: {**operands[n], 'alias': ''})
        return tree

    def of_common_type(self, expressions: Sequence[Tree]) -> Tree:
        """An expression with the type that a UNION or VALUES gives a column of these. It is never computed."""
        return self.expression(f'coalesce({commas(columns(len(expressions)))})', *expressions)

    def define(self, definition: Tree | str) -> int:
        """Registers a column by its expression or its type, which is '' if it is unknown."""
        self._definitions.append(definition)
        return len(self._definitions) - 1

    def type_of(self, tree: Tree) -> str:
        """DuckDB's type of an expression whose columns are marked with `defined`; '' if it does not bind."""

        def typed_null(node: Tree) -> Tree | None:
            if _DEFINITION not in node:
                return None
            kind = self._defined_type(node[_DEFINITION])
            return self.expression(f'NULL::{kind}' if kind else 'unknown')

        if _DEFINITION in tree:
            return self._defined_type(tree[_DEFINITION])
        try:
            return self._database.describe(f'SELECT {self.syntax.text(replaced(tree, typed_null))}')[0][1]
        except (DuckError, UnreadablePlan):
            return ''  # binding the whole query reports a real error

    def resolved(self, tree: Tree) -> Tree:
        """The expression, or the column of a table, that a reference stands for."""
        while _DEFINITION in tree:
            definition = self._definitions[tree[_DEFINITION]]
            if isinstance(definition, str):
                break
            tree = definition
        return tree

    def parts_of(self, tree: Tree) -> Iterator[Tree]:
        """The nodes of an expression, and of all expressions that its columns stand for."""
        waiting = [tree]
        visited = set()
        while waiting:
            for node in walk(waiting.pop()):
                yield node
                number = node.get(_DEFINITION)
                if number is not None and number not in visited and not isinstance(self._definitions[number], str):
                    visited.add(number)
                    waiting.append(self.resolved(node))

    @staticmethod
    def is_among(tree: Tree, definitions: Collection[int]) -> bool:
        return tree.get(_DEFINITION) in definitions

    def _defined_type(self, number: int) -> str:
        if number not in self._types:
            definition = self._definitions[number]
            self._types[number] = definition if isinstance(definition, str) else self.type_of(definition)
        return self._types[number]


def defined(node: Tree, definition: int) -> Tree:
    """A copy of a node that is marked with a number from `Trees.define`."""
    return {**node, _DEFINITION: definition}


def unmarked(tree: Tree) -> Tree:
    result: Tree = _without(tree, (_DEFINITION,))
    return result


def identity(tree: Tree) -> str:
    """Equal for two expressions that differ only in how they name their columns."""

    def numbered(node: Tree) -> Tree | None:
        return {'column': node[_DEFINITION]} if _DEFINITION in node and node['class'] == 'COLUMN_REF' else None

    return json.dumps(_without(replaced(tree, numbered), (*_PLACE, _DEFINITION, 'alias')), sort_keys=True)


def reference(*names: str) -> Tree:
    return {'class': 'COLUMN_REF', 'type': 'COLUMN_REF', 'alias': '', 'column_names': list(names)}


def reads_columns(tree: Tree) -> bool:
    return any(node.get('class') == 'COLUMN_REF' for node in walk(tree))


def literal_of(tree: Tree) -> tuple[str, str]:
    """The kind and text of a constant, such as ('STRING', 'a'). Both are empty for another expression."""
    found = tree.get('literal') or {}
    return found.get('kind', ''), found.get('text', '')


def _without(tree: Any, members: tuple[str, ...]) -> Any:
    if isinstance(tree, list):
        return [_without(child, members) for child in tree]
    if not isinstance(tree, dict):
        return tree
    return {name: _without(child, members) for name, child in tree.items() if name not in members}
