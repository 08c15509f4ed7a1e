"""Finds the comparisons between the sides of a join, and the keys of its output.

A key is a set of column positions in which no two rows agree. In `orders JOIN users ON orders.user = users.id`, where
`id` is a key of `users`, an order has at most one match. So each key of `orders` is also a key of the join. A sink
needs such a key to update rows in place.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from itertools import product

from ..duckdb.syntax import Tree, column, column_index, columns_in, comparisons, conjuncts, substituted
from ..duckdb.types import INTEGERS
from .builder import Builder
from .relation import JoinedKey, Relation, smallest_keys

_MIRRORED = {'<': '>', '<=': '>=', '>': '<', '>=': '<='}


@dataclass(frozen=True)
class Comparison:
    """`left operator right`, where each expression numbers the columns of its own side from 0.

    The operator 'is' stands for IS NOT DISTINCT FROM.
    """

    left: Tree
    operator: str
    right: Tree

    def mirrored(self) -> Comparison:
        return Comparison(self.right, _MIRRORED.get(self.operator, self.operator), self.left)


def cross_comparisons(condition: Tree | None, left_width: int) -> list[Comparison]:
    """The comparisons in a join's condition that have one side's columns on the left, and the other's on the right."""
    found = []
    for left, operator, right in comparisons(condition):
        ours = columns_in(left)
        theirs = columns_in(right)
        if not (ours and theirs):  # a comparison with a constant does not link the sides
            continue
        if max(ours) < left_width <= min(theirs):
            renumbered = substituted(right, lambda n: column(n - left_width))
            found.append(Comparison(left, operator, renumbered))
    return found


def joined_keys(
    builder: Builder, left: Relation, right: Relation, kind: str, is_asof: bool, compared: list[Comparison]
) -> tuple[frozenset[int], ...]:
    """The sets of columns that identify a row of the join."""
    if kind in ('SEMI', 'ANTI', 'MARK', 'SINGLE') or is_asof:
        return left.keys
    pairs = []
    for comparison in compared:
        if comparison.operator in ('=', 'is'):
            ours = _distinct_column(builder, left, comparison.left)
            theirs = _distinct_column(builder, right, comparison.right)
            pairs.append((ours, theirs))
    right_keys = []
    for key in right.keys:
        right_keys.append(frozenset(left.width + n for n in key))
    # Two rows are paired at most once, so a key of each side together identify the result.
    keys = [left_key | right_key for left_key, right_key in product(left.keys, right_keys)]
    if kind == 'FULL':
        # An unmatched row of each side would both be all nulls, unless one of the keys cannot be.
        required = left.not_null | {left.width + n for n in right.not_null}
        return smallest_keys(key for key in keys if key & required)
    left_columns = {ours for ours, _ in pairs}
    right_columns = {theirs for _, theirs in pairs}
    if any(key <= right_columns for key in right.keys):  # a left row has at most one match
        keys += left.keys
    if kind == 'INNER':
        if any(key <= left_columns for key in left.keys):
            keys += right_keys
        for ours, theirs in pairs:
            if ours is None or theirs is None:
                continue
            # These columns agree in every row, so either can replace the other in a key.
            equal = frozenset({ours, left.width + theirs})
            for key in smallest_keys(keys):
                if key & equal:
                    keys += [key - equal | {n} for n in equal]
    return smallest_keys(keys)


def full_join_key(builder: Builder, left: Relation, right: Relation, condition: Tree | None) -> JoinedKey | None:
    """The key of a full join whose condition only equates the keys of both sides, and otherwise None.

    Under any further condition, two rows with the same key might not match, and would both be in the output.
    """
    compared = cross_comparisons(condition, left.width)
    pairs = []
    may_repeat_nulls = False
    for comparison in compared:
        ours = _distinct_column(builder, left, comparison.left)
        theirs = _distinct_column(builder, right, comparison.right)
        if comparison.operator not in ('=', 'is') or ours is None or theirs is None:
            return None
        if _is_cast_twice(comparison.left) or _is_cast_twice(comparison.right):
            return None  # the result could convert two values that do not match to the same one
        pairs.append((ours, theirs))
        are_both_nullable = ours not in left.not_null and theirs not in right.not_null
        if comparison.operator == '=' and are_both_nullable:  # nulls do not match, so each side keeps its own
            may_repeat_nulls = True
    if not pairs or len(pairs) != len(conjuncts(condition)):
        return None
    sides = (left, {ours for ours, _ in pairs}), (right, {theirs for _, theirs in pairs})
    for side, joined in sides:
        if not any(key <= joined for key in side.keys):
            return None
    types: set[str] = set()
    for side, joined in sides:
        types.update(builder.expression_types(side, [f'c{n}' for n in joined]))
    parts = tuple((ours, left.width + theirs) for ours, theirs in pairs)
    compared_as = tuple(_compared_type(builder, comparison) for comparison in compared)
    return JoinedKey(parts, may_repeat_nulls, types <= INTEGERS, compared_as)


def _is_cast_twice(expression: Tree) -> bool:
    return bool(expression['class'] == 'CAST' and expression['child']['class'] == 'CAST')


def _compared_type(builder: Builder, comparison: Comparison) -> str:
    """The type to which a comparison casts its columns, or '' if it has no cast."""
    for operand in (comparison.left, comparison.right):
        if cast := re.fullmatch(r'CAST\(c\d+ AS (.+)\)', builder.syntax.text(operand)):
            return cast[1]
    return ''


def is_on_key(builder: Builder, left: Relation, right: Relation, equalities: list[Comparison]) -> bool:
    """Whether the equalities cover a key of one side, so that the join has no more rows than the other side."""
    ours = [equality.left for equality in equalities]
    theirs = [equality.right for equality in equalities]
    return is_unique_on(builder, left, ours) or is_unique_on(builder, right, theirs)


def is_unique_on(builder: Builder, side: Relation, expressions: list[Tree]) -> bool:
    """Whether no two rows of a side agree in all these expressions."""
    covered = {_whole_column(builder, side, expression) for expression in expressions}
    return any(key <= covered for key in side.keys)


def is_never_null(builder: Builder, side: Relation, expression: Tree) -> bool:
    return _whole_column(builder, side, expression) in side.not_null


def _distinct_column(builder: Builder, side: Relation, expression: Tree) -> int | None:
    """Like `_whole_column`, but accepts any cast that keeps values distinct. Such keys are optional ones."""
    index = _whole_column(builder, side, expression)
    if index is None:
        index = builder.distinct_column(side, expression)
        builder.has_optional_keys |= index is not None
    return index


def _whole_column(builder: Builder, side: Relation, expression: Tree) -> int | None:
    """The column that an expression equals, perhaps as another integer type."""
    if expression['class'] == 'CAST' and not expression['try_cast'] and column_index(expression['child']) is not None:
        texts = [builder.syntax.text(part) for part in (expression, expression['child'])]
        if set(builder.expression_types(side, texts)) <= INTEGERS:
            return column_index(expression['child'])
    return column_index(expression)
