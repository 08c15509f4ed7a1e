"""Finds the comparisons between the sides of a join, and the keys of its output."""

from __future__ import annotations

import re
from dataclasses import dataclass

from ..duckdb.syntax import Tree, column, column_index, columns_in, comparisons, conjuncts, substituted
from ..duckdb.types import INTEGERS
from .builder import Builder
from .relation import JoinedKey, Relation, smallest_keys

_MIRRORED = {'<': '>', '<=': '>=', '>': '<', '>=': '<='}


@dataclass(frozen=True)
class Comparison:
    """`left operator right`, where each expression numbers the columns of its own side from 0."""

    left: Tree
    operator: str
    right: Tree

    def mirrored(self) -> Comparison:
        return Comparison(self.right, _MIRRORED.get(self.operator, self.operator), self.left)


def cross_comparisons(condition: Tree | None, left_width: int) -> list[Comparison]:
    return [
        Comparison(left, operator, substituted(right, lambda n: column(n - left_width)))
        for left, operator, right in comparisons(condition)
        if {n < left_width for n in columns_in(left)} == {True}
        and {n < left_width for n in columns_in(right)} == {False}
    ]


def joined_keys(
    builder: Builder, left: Relation, right: Relation, kind: str, is_asof: bool, compared: list[Comparison]
) -> tuple[frozenset[int], ...]:
    if kind in ('SEMI', 'ANTI', 'MARK', 'SINGLE') or is_asof:
        return left.keys
    pairs = [
        (_distinct_column(builder, left, one.left), _distinct_column(builder, right, one.right))
        for one in compared
        if one.operator in ('=', 'is')
    ]
    theirs = [frozenset(left.width + n for n in key) for key in right.keys]
    if kind == 'FULL':
        # An unmatched row of each side would both be all nulls, unless one of the keys cannot be.
        required = left.not_null | {left.width + n for n in right.not_null}
        return smallest_keys(a | b for a in left.keys for b in theirs if (a | b) & required)
    keys = [a | b for a in left.keys for b in theirs]
    if any(key <= {b for _, b in pairs} for key in right.keys):
        keys += left.keys
    if kind == 'INNER':
        if any(key <= {a for a, _ in pairs} for key in left.keys):
            keys += theirs
        for a, b in pairs:
            if a is not None and b is not None:
                equal = frozenset({a, left.width + b})
                keys += [key - equal | {n} for key in smallest_keys(keys) if key & equal for n in equal]
    return smallest_keys(keys)


def full_join_key(builder: Builder, left: Relation, right: Relation, condition: Tree | None) -> JoinedKey | None:
    """For a join on nothing but the keys of both sides. With another condition, two rows of a key might not match."""
    compared, pairs, may_repeat_nulls = cross_comparisons(condition, left.width), [], False
    for one in compared:
        ours, theirs = _distinct_column(builder, left, one.left), _distinct_column(builder, right, one.right)
        if one.operator not in ('=', 'is') or ours is None or theirs is None:
            return None
        if any(side['class'] == side.get('child', {}).get('class') == 'CAST' for side in (one.left, one.right)):
            return None  # the result could convert two values that do not match to the same one
        pairs.append((ours, theirs))
        may_repeat_nulls |= one.operator == '=' and ours not in left.not_null and theirs not in right.not_null
    if not pairs or len(pairs) != len(conjuncts(condition)):
        return None
    sides = (left, {ours for ours, _ in pairs}), (right, {theirs for _, theirs in pairs})
    if not all(any(key <= joined for key in side.keys) for side, joined in sides):
        return None
    types = {kind for side, joined in sides for kind in builder.expression_types(side, [f'c{n}' for n in joined])}
    parts = tuple((ours, left.width + theirs) for ours, theirs in pairs)
    compared_as = tuple(_compared_type(builder, one) for one in compared)
    return JoinedKey(parts, may_repeat_nulls, types <= INTEGERS, compared_as)


def _compared_type(builder: Builder, comparison: Comparison) -> str:
    """As in `JoinedKey.compared_as`."""
    texts = (builder.syntax.text(one) for one in (comparison.left, comparison.right))
    return next((found[1] for one in texts if (found := re.fullmatch(r'CAST\(c\d+ AS (.+)\)', one))), '')


def is_on_key(builder: Builder, left: Relation, right: Relation, equalities: list[Comparison]) -> bool:
    """Whether the equalities cover a key of one side, so that the join has no more rows than the other side."""
    ours, theirs = [equality.left for equality in equalities], [equality.right for equality in equalities]
    return is_unique_on(builder, left, ours) or is_unique_on(builder, right, theirs)


def is_unique_on(builder: Builder, side: Relation, expressions: list[Tree]) -> bool:
    """Whether no two rows of a side agree in all these expressions."""
    covered = {_whole_column(builder, side, expression) for expression in expressions}
    return any(key <= covered for key in side.keys)


def is_never_null(builder: Builder, side: Relation, expression: Tree) -> bool:
    return _whole_column(builder, side, expression) in side.not_null


def _distinct_column(builder: Builder, side: Relation, expression: Tree) -> int | None:
    """As `_whole_column`, with the further casts that give optional keys."""
    index = _whole_column(builder, side, expression)
    if index is None:
        index = builder.distinct_column(side, expression)
        builder.has_optional_keys |= index is not None
    return index


def _whole_column(builder: Builder, side: Relation, expression: Tree) -> int | None:
    """The column that an expression equals, perhaps as another integer type."""
    if expression['class'] == 'CAST' and not expression['try_cast'] and column_index(expression['child']) is not None:
        texts = [builder.syntax.text(one) for one in (expression, expression['child'])]
        if set(builder.expression_types(side, texts)) <= INTEGERS:
            return column_index(expression['child'])
    return column_index(expression)
