"""Rewrites comparisons and arithmetic for PostgreSQL's `numeric`, which may have more digits than DuckDB's 38.

Such a value is held as text, with one spelling for each number (`read/postgres_values.py`). Its *size* is the number of
decimal places that this text has at least. Comparisons work on the text, and are exact. Arithmetic casts it to the type
in `Meaning.arithmetic`. For a `price` of the size 2, `price = 1.5` becomes `price = '1.50'`.

In the SQL templates here, `c0` and `c1` stand for the operands.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from decimal import Decimal
from typing import NamedTuple

from ..._dataclass import replace
from ..._patterns import lazy_pattern
from ...formats.data_types import parse_type
from ..duckdb.errors import SqlError
from ..duckdb.syntax import Tree
from ..duckdb.text import literal
from ..duckdb.types import DECIMAL_DIGITS_MAX, INTEGERS, to_duck
from ..meaning import SCALE_MAX, Meaning
from ..read.postgres_values import as_numeric, sort_key
from .trees import Trees, literal_of
from .values import Findings, Value, meanings_of, origins_of, trees_of

_NUMBER = lazy_pattern(r'[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d{1,4})?', re.IGNORECASE)
_AMOUNT = lazy_pattern(r'-?\$?(\d+|\d{1,3}(,\d{3})+)(\.\d+)?')
_NOT_FINITE = {'nan': 'NaN', 'inf': 'Infinity', 'infinity': 'Infinity', '-inf': '-Infinity', '-infinity': '-Infinity'}
_FLOATS = ('DOUBLE', 'FLOAT')
_WIDE = f'DECIMAL({DECIMAL_DIGITS_MAX},{SCALE_MAX})'
# A product with more decimal places has too few digits left before the point.
_PRODUCT_SCALE_MAX = 27
# DuckDB keeps a product within these digits if both factors are.
_NARROW_DIGITS = 18


def _product() -> str:
    """SQL for the product of two wide decimals, in which no term overflows.

    With A and B as the nearest integers, `a * b = A * b + (a - A) * B + (a - A) * (b - B)`.
    """
    a = 'factors[1]'
    b = 'factors[2]'
    half = f'DECIMAL({DECIMAL_DIGITS_MAX},{DECIMAL_DIGITS_MAX // 2})'
    a_rest = f'({a} - round({a})::{_WIDE})'
    b_rest = f'({b} - round({b})::{_WIDE})'
    terms = f'round({a}) * {b} + {a_rest} * round({b}) + ({a_rest}::{half} * {b_rest}::{half})::{_WIDE}'
    return f'list_transform([[c0::{_WIDE}, c1::{_WIDE}]], lambda factors: {terms})[1]'


class DecimalShape(NamedTuple):
    precision: int
    scale: int


def decimal_of(kind: str) -> DecimalShape | None:
    """The shape of a DuckDB type, or None if it is no decimal."""
    found = re.fullmatch(r'DECIMAL\((\d+),(\d+)\)', kind)
    return DecimalShape(int(found[1]), int(found[2])) if found else None


class Numbers:
    def __init__(self, trees: Trees, findings: Findings) -> None:
        self._trees = trees
        self._findings = findings

    def _rewritten(self, sql: str, *operands: Tree) -> Tree:
        self._findings.is_rewritten = True
        return self._trees.expression(sql, *operands)

    def number(self, value: Value) -> Value:
        """A 'numeric' in the type of its arithmetic. Any other value stays as it is."""
        if value.meaning is None or value.kind != 'numeric':
            return value
        self._findings.limited |= value.origins
        kind = to_duck(parse_type(value.meaning.arithmetic)) + '[]' * value.depth
        tree = self._rewritten(f'c0::{kind}', value.tree)
        return Value(tree, replace(value.meaning, kind='decimal'), value.origins)

    def key(self, value: Value) -> Tree:
        """An expression that sorts a 'numeric' by its value."""
        return self.number(value).tree if value.depth else self._rewritten(sort_key('c0'), value.tree)

    def compared(self, values: Sequence[Value], is_order: bool) -> list[Tree]:
        """The operands of a comparison, of which at least one is a number from PostgreSQL."""
        numerics = _numeric_meanings(values)
        sizes = {meaning.size for meaning in numerics}
        are_spelled_alike = len(numerics) == len(values) and len(sizes) == 1
        if are_spelled_alike and not is_order:
            return trees_of(values)  # equal numbers already have equal text
        has_lists = any(value.depth for value in values)
        if not numerics or has_lists:
            return trees_of(self.aligned(values))

        # Text is preferred, because a cast could round a 'numeric' or overflow.
        texts = []
        for value in values:
            if text := self._spelled(value, numerics[0].size):
                texts.append(text)
        if len(texts) == len(values):
            return [self.key(Value(text)) for text in texts] if is_order else texts
        if any(self._trees.type_of(value.tree) in _FLOATS for value in values):
            return [self._rewritten('c0::DOUBLE', value.tree) for value in values]  # as PostgreSQL does
        return trees_of(self.aligned(values))

    def _spelled(self, value: Value, size: int) -> Tree | None:
        """An exact number as a 'numeric' of this size; None for one that may have been rounded."""
        if value.meaning is not None and value.kind == 'numeric':
            return value.tree if value.meaning.size == size else self._rewritten(as_numeric('c0', size), value.tree)
        if constant := self._constant(value, size):
            return constant
        kind = self._trees.type_of(value.tree)
        shape = decimal_of(kind)
        may_be_rounded = value.meaning is not None and value.meaning.arithmetic
        if may_be_rounded or not _is_exact(kind):
            return None
        is_fraction = shape and shape.precision == shape.scale  # DuckDB writes these as .5, without the zero.
        text = "regexp_replace(c0::VARCHAR, '^(-?)\\.', '\\10.')" if is_fraction else 'c0::VARCHAR'
        return self._rewritten(as_numeric(text, size), value.tree)

    def _constant(self, value: Value, size: int) -> Tree | None:
        """A literal as the text of a 'numeric' of this size. None for any other expression."""
        if value.is_null:
            return value.tree
        text = literal_of(value.tree)[1].strip()
        if text.lower() in _NOT_FINITE:
            return self._rewritten(literal(_NOT_FINITE[text.lower()]))
        if not _NUMBER.fullmatch(text):
            return None
        number = Decimal(text) or Decimal()  # zero has no sign
        whole, _, fraction = format(number, 'f').partition('.')
        fraction = fraction.rstrip('0').ljust(size, '0')
        return self._rewritten(literal(f'{whole}.{fraction}' if fraction else whole))

    def united(self, values: Sequence[Value]) -> list[Value]:
        """Gives one type to values of which one is chosen, as in CASE. They stay text if they all can."""
        numerics = set(_numeric_meanings(values))
        if len(numerics) != 1:
            return self.aligned(values)
        (meaning,) = numerics
        texts = []
        for value in values:
            if value.kind == 'numeric' or value.is_null:
                texts.append(value.tree)
                continue
            constant = self._constant(value, meaning.size)
            if constant and meaning.depth == 0:
                texts.append(constant)
        if len(texts) < len(values):
            return self.aligned(values)
        origins = origins_of(values)
        return [Value(text, meaning, origins) for text in texts]

    def aligned(self, values: Sequence[Value]) -> list[Value]:
        """Casts values to numbers with the largest of their scales.

        DuckDB would instead round them to make room for the most whole digits.
        """
        numbers = [self.number(value) for value in values]
        meaning = computed_meaning(numbers)
        trees = trees_of(numbers)
        if meaning is not None and meaning.type == 'money':
            trees = [self._amount(tree) for tree in trees]
        if meaning is not None and meaning.arithmetic:
            trees = self._with_largest_scale(trees)
        origins = origins_of(values)
        return [Value(tree, meaning, origins) for tree in trees]

    def _with_largest_scale(self, trees: list[Tree]) -> list[Tree]:
        kinds = [self._trees.type_of(tree) for tree in trees]
        scale = 0
        for kind in kinds:
            if kind in _FLOATS:
                return trees  # DuckDB converts them all to that type
            if shape := decimal_of(kind):
                scale = max(scale, shape.scale)
        wide = f'DECIMAL({DECIMAL_DIGITS_MAX},{scale})'
        scaled = []
        for tree, kind in zip(trees, kinds):
            needs_cast = kind != wide and _is_exact(kind)
            scaled.append(self._rewritten(f'c0::{wide}', tree) if needs_cast else tree)
        return scaled

    def _amount(self, tree: Tree) -> Tree:
        """A constant beside `money` may be written as in '$1,234.50'. Other locales would be misread."""
        kind, text = literal_of(tree)
        if kind != 'STRING':
            return tree
        if not _AMOUNT.fullmatch(text):
            problem = f'{literal(text)} is not an amount of money. Write it as a number.'
            raise SqlError(problem, near=re.escape(literal(text)))
        return self._rewritten(re.sub(r'[$,]', '', text))

    def product(self, left: Value, right: Value) -> Tree | None:
        """The product of two decimals. None unless DuckDB's own would overflow for ordinary values."""
        left_shape = decimal_of(self._trees.type_of(left.tree))
        right_shape = decimal_of(self._trees.type_of(right.tree))
        if left_shape is None or right_shape is None:
            return None
        precisions, scales = zip(left_shape, right_shape)
        has_too_many_places = max(scales) >= SCALE_MAX or sum(scales) > _PRODUCT_SCALE_MAX
        if min(scales) > 0 and has_too_many_places:
            return self._rewritten(_product(), left.tree, right.tree)
        if max(precisions) <= _NARROW_DIGITS < sum(precisions):
            # One wider factor makes DuckDB widen the product.
            return self._rewritten(f'c0::DECIMAL({_NARROW_DIGITS + 1},{scales[0]}) * c1', left.tree, right.tree)
        return None


def computed_meaning(operands: Sequence[Value]) -> Meaning | None:
    """The meaning of a number that is computed from these operands."""
    numbers = [meaning for meaning in meanings_of(operands) if meaning.is_number]
    if not numbers:
        return None
    # If any operand comes from a 'numeric', so does the result.
    for meaning in numbers:
        if meaning.arithmetic:
            return replace(meaning, kind='decimal')
    return replace(numbers[0], kind='decimal')


def _numeric_meanings(values: Sequence[Value]) -> list[Meaning]:
    return [meaning for meaning in meanings_of(values) if meaning.kind == 'numeric']


def _is_exact(kind: str) -> bool:
    return kind in INTEGERS or decimal_of(kind) is not None
