"""Rewrites operands so that DuckDB sorts, compares and combines them as PostgreSQL would.

DuckDB holds several of PostgreSQL's types as plain text. The *meaning* of a `Value` says which type it really is, and a
*key* is an expression that is compared in its place:

    enum      sorts by the position of its label
    citext    is compared in lower case, unless the other operand is text
    char      ignores the trailing spaces of a constant; the source has removed its own
    numeric   see `numbers.py`

Whatever else depends on a type or a collation is noted in the `Findings`.
"""

from __future__ import annotations

import re
from collections.abc import Sequence

from ..._dataclass import replace
from ..duckdb.errors import SqlError
from ..duckdb.syntax import Tree
from ..duckdb.text import commas, literal
from ..meaning import Meaning
from .numbers import Numbers
from .trees import Trees, literal_of
from .values import COMPARES, SORTS, Findings, Value, meanings_of, origins_of, trees_of


class Comparisons:
    def __init__(self, trees: Trees, findings: Findings) -> None:
        self.trees = trees
        self.findings = findings
        self.numbers = Numbers(trees, findings)

    def rewritten(self, sql: str, *operands: Tree) -> Tree:
        """The expression `sql`, with the operands in place of `c0, c1, ...`. It notes that the query has changed."""
        self.findings.is_rewritten = True
        return self.trees.expression(sql, *operands)

    def _each(self, value: Value, function: str) -> Tree:
        """Applies SQL with `{}` for its operand to a value, or to the elements of a list."""
        sql = function.replace('{}', 'item1' if value.depth else 'c0', 1)
        for level in range(1, value.depth + 1):  # from the innermost list outwards
            items = 'c0' if level == value.depth else f'item{level + 1}'
            sql = f'list_transform({items}, lambda item{level}: {sql})'
        return self.rewritten(sql, value.tree)

    def order_key(self, value: Value) -> Tree:
        """An expression that DuckDB sorts as PostgreSQL sorts the value."""
        meaning = value.meaning
        if meaning is None:
            return value.tree
        if meaning.kind == 'numeric':
            return self.numbers.key(value)
        if meaning.kind == 'enum':
            self.findings.limited |= value.origins
            return self._each(value, f'"system".main.list_position({_labels(meaning)}, {{}})')
        if meaning.collation or meaning.kind in ('text', 'json', 'other'):
            self.findings.differs(value, SORTS)
        return self.equality_key(value)

    def equality_key(self, value: Value) -> Tree:
        """An expression that is equal in DuckDB where the values are equal in PostgreSQL."""
        if value.meaning is not None and value.meaning.is_inexact:
            self.findings.differs(value, COMPARES)
        return self._each(value, 'lower({})') if value.kind == 'citext' else value.tree

    def require_exact(self, value: Value) -> None:
        """For an operation that cannot be given a key: notes a difference if equal values may differ as text."""
        if value.meaning is not None and (value.meaning.is_inexact or value.kind == 'citext'):
            self.findings.differs(value, COMPARES)

    def compared(self, values: Sequence[Value], is_order: bool) -> list[Tree]:
        """The keys for the operands of a comparison. `is_order` is set for < and the like, and not for =."""
        if any(meaning.is_number for meaning in meanings_of(values)):
            return self.numbers.compared(values, is_order)
        for value in values:
            if _may_compare_differently(value, values):
                self.findings.differs(value, COMPARES)
        united = self.united(values)
        if is_order:
            if united[0].kind == 'enum':
                _check_labels(united)  # an unknown label has no position, so the result would be null
            return [self.order_key(value) for value in united]
        has_citext_list = any(value.kind == 'citext' and value.depth for value in values)
        if united[0].kind == 'text' and has_citext_list:
            self.findings.differs(united[0], COMPARES)
        return [self.equality_key(value) for value in united]

    def united(self, values: Sequence[Value]) -> list[Value]:
        """Converts values of which one is chosen, as in CASE or UNION, to their common meaning."""
        meanings = meanings_of(values)
        if not meanings:
            return list(values)
        if any(meaning.is_number for meaning in meanings):
            return self.numbers.united(values)
        are_alike = all(value.is_untyped or _is_alike(meanings[0], value.meaning) for value in values)
        common = _combined(meanings) if are_alike else _mixed(meanings)
        if common and common.kind == 'char':
            trees = [self._unpadded(value) for value in values]
        else:
            trees = trees_of(values)
        origins = origins_of(values)
        return [Value(tree, common, origins) for tree in trees]

    def _unpadded(self, value: Value) -> Tree:
        text = literal_of(value.tree)[1]
        return self.rewritten(literal(text.rstrip(' '))) if text.endswith(' ') else value.tree

    def extreme(self, value: Value) -> Tree | None:
        """An argument for min() or max(): a struct of the sort key and the value. None if the value needs no key."""
        key = self.order_key(value)
        return None if key is value.tree else self.keyed(key, value)

    def keyed(self, key: Tree, value: Value) -> Tree:
        return self.rewritten("CASE WHEN c1 IS NOT NULL THEN {'key': c0, 'value': c1} END", key, value.tree)


def _labels(meaning: Meaning) -> str:
    """The labels of an enum as an SQL list. A `{}` in one is split, because `_each` would take it for its operand."""
    labels = (literal(label).replace('{}', "{' || '}") for label in meaning.labels)
    return f'[{commas(labels)}]::VARCHAR[]'


def _may_compare_differently(value: Value, operands: Sequence[Value]) -> bool:
    if value.kind == 'other':
        # An operand of another type may spell the same value in another way.
        return not all(operand.is_null or _is_alike(value.meaning, operand.meaning) for operand in operands)
    if value.kind == 'char':
        # Beside a char, PostgreSQL ignores the trailing spaces of a varchar too.
        return not all(operand.is_untyped or operand.kind == 'char' for operand in operands)
    return False


def _is_alike(left: Meaning | None, right: Meaning | None) -> bool:
    if left is None or right is None:
        return False
    return (left.kind, left.type, left.labels) == (right.kind, right.type, right.labels)


def _combined(meanings: Sequence[Meaning]) -> Meaning:
    """The first meaning, with whatever may cause a difference in any of them."""
    sizes = {meaning.size for meaning in meanings}
    return replace(
        meanings[0],
        collation=max(meaning.collation for meaning in meanings),
        is_inexact=any(meaning.is_inexact for meaning in meanings),
        size=meanings[0].size if len(sizes) == 1 else 0,
    )


def _mixed(meanings: Sequence[Meaning]) -> Meaning | None:
    """The common meaning of different types.

    Beside text, PostgreSQL converts `citext` and `char` to text. An enum would keep its order there, which it loses
    here. A row that contains an enum keeps the labels.
    """
    for meaning in meanings:
        if meaning.kind in ('json', 'other'):
            return meaning
    combined = _combined(meanings)
    become_text = all(meaning.kind in ('citext', 'char') and not meaning.depth for meaning in meanings)
    if become_text and not combined.collation:
        return None
    return replace(combined, kind='text', labels=combined.labels if combined.kind == 'text' else ())


def _check_labels(values: Sequence[Value]) -> None:
    for value in values:
        kind, text = literal_of(value.tree)
        if value.meaning is not None and kind == 'STRING' and text not in value.meaning.labels:
            known = commas(value.meaning.labels)
            problem = f'{literal(text)} is not a value of the enum {value.meaning.type}. Its values are: {known}.'
            raise SqlError(problem, near=re.escape(literal(text)))
