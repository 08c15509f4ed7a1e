"""Builds the syntax trees of a translation, and finds their types."""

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
        self._database, self.syntax = database, syntax
        self._templates: dict[str, Tree] = {}
        self._definitions: list[Tree | str] = []
        self._written: list[Tree | str] = []  # the same, before their types took their place

    def query(self, sql: str) -> Tree:
        """Its nodes have no place, so that no error points into the user's query for them."""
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
        self._written.append(definition)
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
        while _DEFINITION in tree and not isinstance(written := self._written[tree[_DEFINITION]], str):
            tree = written
        return tree

    def parts_of(self, tree: Tree) -> Iterator[Tree]:
        """Its nodes, and those of the expressions that it refers to."""
        waiting, visited = [tree], set()
        while waiting:
            for node in walk(waiting.pop()):
                yield node
                number = node.get(_DEFINITION)
                if number is not None and number not in visited and not isinstance(self._written[number], str):
                    visited.add(number)
                    waiting.append(self.resolved(node))

    @staticmethod
    def is_among(tree: Tree, definitions: Collection[int]) -> bool:
        return tree.get(_DEFINITION) in definitions

    def _defined_type(self, number: int) -> str:
        definition = self._definitions[number]
        kind = self._definitions[number] = definition if isinstance(definition, str) else self.type_of(definition)
        return kind


def defined(node: Tree, definition: int) -> Tree:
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
