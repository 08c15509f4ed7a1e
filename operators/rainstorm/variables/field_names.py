"""Finds the names by which a function, or the user's code that it calls, may read the fields of a record."""

from __future__ import annotations

import ast
from operator import attrgetter, itemgetter

from .code_digest import CodeDescriber, codes_in, definitions

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping
    from types import FunctionType
    from typing import Any

# A larger collection is data, and no list of fields.
_ITEMS_MAX = 8


def field_names(function: Any) -> set[str]:
    """The attributes that it reads and the strings that it has, other than the keys that it writes."""
    finder = _NameFinder(function, '')
    finder.value(function)
    return finder.found


def float_operands(function: Any) -> set[str]:
    """The names of the fields that it combines with a float, which fails for a Decimal."""
    finder = _NameFinder(function, '')
    finder.value(function)
    return finder.beside_floats


class _NameFinder(CodeDescriber):
    def __init__(self, root: Any, folder: str) -> None:
        super().__init__(root, folder)
        self.found: set[str] = set()
        self.beside_floats: set[str] = set()

    def value(self, value: Any, names: frozenset[str] = frozenset()) -> Any:
        if isinstance(value, (attrgetter, itemgetter)):
            value = value.__reduce__()[1]
        if isinstance(value, str):
            self.found.update(value.split('.'))
        is_data = isinstance(value, (list, tuple, set, frozenset, dict)) and len(value) > _ITEMS_MAX
        return None if is_data else super().value(value, names)

    def _function(self, function: FunctionType) -> Any:
        trees = definitions(function.__code__)
        for tree in trees:
            self.found.update(_names_read(tree))
            self.beside_floats.update(_beside_floats(tree, function.__globals__))
        for code in () if trees else codes_in(function.__code__):  # it has no source file
            self.found.update(code.co_names, (text for text in code.co_consts if isinstance(text, str)))
        return super()._function(function)


def _names_read(tree: ast.AST) -> Iterator[str]:
    written: set[ast.AST | None] = set()
    for node in ast.walk(tree):  # a parent comes before its children
        if isinstance(node, ast.Dict):
            written.update(node.keys)
        elif isinstance(node, ast.Subscript) and isinstance(node.ctx, ast.Store):
            written.add(node.slice)
        elif isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Load):
            yield node.attr
        elif isinstance(node, ast.Constant) and isinstance(node.value, str) and node not in written:
            yield node.value


def _beside_floats(tree: ast.AST, variables: Mapping[str, Any]) -> Iterator[str]:
    for node in ast.walk(tree):
        operands = list(_operands(node)) if isinstance(node, ast.BinOp) else []
        values = (variables.get(one.id) if isinstance(one, ast.Name) else getattr(one, 'value', 0) for one in operands)
        if any(isinstance(value, float) for value in values):
            yield from filter(None, map(_last_name, operands))


def _operands(node: ast.AST) -> Iterator[ast.AST]:
    if isinstance(node, ast.BinOp):
        yield from _operands(node.left)
        yield from _operands(node.right)
    else:
        yield from _operands(node.operand) if isinstance(node, ast.UnaryOp) else [node]


def _last_name(node: ast.AST) -> str | None:
    """The name in `row.total` or `row['total']`."""
    if isinstance(node, ast.Subscript) and isinstance(node.slice, ast.Constant):
        return str(node.slice.value)
    return node.attr if isinstance(node, ast.Attribute) else None
