"""Splits aggregates into partial results, which a store can merge, and final expressions over those.

`avg(x)`, for example, stores a sum and a count for each batch. Its final expression divides the sum of the sums by the
sum of the counts. `w` is the weight of a row, which is negative for a delete.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from ..duckdb.syntax import Syntax, Tree, arguments, function_name
from ..duckdb.text import literal
from ..duckdb.types import INTEGERS
from .picks import Pick

# Applying these to their own results gives the result for all rows, and a repeated value changes nothing.
_IDEMPOTENT = ('min', 'max', 'bool_and', 'bool_or', 'bit_and', 'bit_or')
_SUMS = ('sum', 'avg', 'mean')
_FLOATS = ('DOUBLE', 'FLOAT')


class Partial(NamedTuple):
    # The SQL that computes it from the rows of a batch.
    aggregate: str
    # The function that combines several such results. It is empty if a pick combines them.
    combiner: str


class Partials:
    """Collects what the calls of one aggregate must store.

    A stored row has the groups, further grouping `values`, and the `partials`. The final expressions call these
    `v0, v1, ...` and `p0, p1, ...`.

        Call            Stored without deletes      Stored with deletes               Final
        count(x)        p0 = count(x)               p0 = sum(w) where x is not null   sum(p0)
        sum(x)          p0 = sum(x), p1 = count     p0 = sum(x * w), p1 = count       sum(p0) if sum(p1) > 0
        avg(x)          as for sum                  as for sum                        sum(p0) / sum(p1); see `average`
        bool_or(x)      p0 = bool_or(x)             v0 = x, with its weight           bool_or(p0) or bool_or(v0)
        f(DISTINCT x)   v0 = x, with its weight     the same                          f(DISTINCT v0)
        arg_max(x, y)   the winning row             see `extremes.py`                 see `picks.py`

    `min` and `max` are like `bool_or`. They and DISTINCT store values only where `extremes.py` and `distinct_values.py`
    do not apply, as in a window.

    With deletes, a sum of floats is stored as an integer sum for each range of exponents; see `_float_total`.
    """

    def __init__(self, append_only: bool) -> None:
        self.append_only = append_only
        self.values: list[str] = []
        # For each argument of DISTINCT calls, its `values`: one for each FILTER with which it occurs.
        self.values_by_argument: dict[str, list[str]] = {}
        # Whether a group may have any number of stored rows.
        self.is_unlimited = False
        self.partials: list[Partial] = []
        # A pick, such as arg_max, takes its value from one row. For the number of each partial result that a pick
        # combines, this has the pick, and the numbers of its count and its sort keys.
        self.picks: dict[int, tuple[Pick, list[int]]] = {}

    @property
    def names(self) -> list[str]:
        """What the final expressions call the columns between the groups and the weight."""
        values = [f'v{n}' for n in range(len(self.values))]
        return values + [f'p{n}' for n in range(len(self.partials))]

    def picked(self, pick: Pick, operands: Sequence[str]) -> str:
        """The final expression for a pick, whose operands are in these columns.

        It stores how many rows pass its test, and the sort keys and the value of the winner among them.
        """
        test, value, *keys = operands
        passes = f'{test} IS NOT NULL'
        count_index = self._index_of(f'count({test})', 'sum')
        key_indexes = [self._index_of(pick.of(key, passes, keys), combiner='') for key in keys]
        value_index = self._index_of(pick.of(value, passes, keys), combiner='')
        for index in (*key_indexes, value_index):
            self.picks[index] = pick, [count_index, *key_indexes]
        names = [f'p{n}' for n in range(len(self.partials))]
        return self.combined(names)[value_index]

    def combined(self, names: Sequence[str]) -> list[str]:
        """For each partial result, the aggregate that combines it. `names` are their columns."""
        found = [f'{partial.combiner}({name})' for name, partial in zip(names, self.partials)]
        for n, (pick, (count, *keys)) in self.picks.items():
            found[n] = pick.of(names[n], f'{names[count]} > 0', [names[key] for key in keys])
        return found

    def final(self, call: Tree, value: str, kind: str) -> str | None:
        """The final expression for a call with the argument `value` of the type `kind`, if it can be split."""
        name = function_name(call)
        if name in _IDEMPOTENT and self.append_only:
            return self._partial(f'{name}({value})', name)
        if name in _IDEMPOTENT or call['distinct']:
            self.is_unlimited |= kind != 'BOOLEAN'  # each distinct value is stored, and only a boolean has few
            return f'{name}(DISTINCT {self.value(value)})' if name in (*_IDEMPOTENT, *_SUMS, 'count') else None
        if name in ('count', 'count_star'):
            return f'coalesce({self._count(value)}, 0)'
        total = self._total(value, kind) if name in _SUMS else None
        if total is None:
            return None
        count = self._count(value)
        result = total if name == 'sum' else average(total, count, kind)
        return f'CASE WHEN {count} > 0 THEN {result} END'

    def _count(self, value: str) -> str:
        if self.append_only:
            return self._partial(f'count({value})')
        return self._partial(f'sum(CASE WHEN {value} IS NULL THEN 0 ELSE w END)::BIGINT')

    def _total(self, value: str, kind: str) -> str | None:
        if not _has_total(kind):
            return None
        if self.append_only:
            return self._partial(f'sum({value})')
        if kind not in _FLOATS:
            return self._partial(f'sum({value}::{_widest(kind)} * w)')
        return self._float_total(value)

    def _float_total(self, value: str) -> str:
        """A sum of floats that allows deletes. A plain sum would not: 1e17 + 1.25 - 1e17 is 0.

        Each value is written as a whole number of a *unit*, a power of two that values of a similar size share:

            stored   SELECT unit, sum((x / unit)::HUGEINT * w) AS units GROUP BY unit
            final    sum(units::DOUBLE * unit)
        """
        # A double has 53 significant bits, so a unit 54 bits below it divides it exactly. Rounding the exponent down to
        # a multiple of 32 keeps the units few. 2^-1074 is the smallest double. An infinity or NaN is its own unit.
        exponent = f'greatest(floor((log2(abs({value}::DOUBLE)) - 54) / 32) * 32, -1074)'
        unit = f'CASE WHEN {value} = 0 THEN 1 WHEN isfinite({value}) THEN pow(2, {exponent}) ELSE {value} END::DOUBLE'
        units = f'CASE WHEN isfinite({value}) THEN ({value}::DOUBLE / {unit})::HUGEINT ELSE 1 END'
        index = self._index_of(f'sum({units} * w)', 'sum')
        return f'sum(p{index}::DOUBLE * {self.value(unit)})'

    def note_argument(self, argument: str, value: str) -> None:
        """Records that the column `value` has the DISTINCT argument with this text, or null where a FILTER fails."""
        if not any(value in values for values in self.values_by_argument.values()):
            self.values_by_argument.setdefault(argument, []).append(value)

    def value(self, expression: str) -> str:
        """Groups the stored rows by an expression too, and returns what the final expressions call it."""
        if expression not in self.values:
            self.values.append(expression)
        return f'v{self.values.index(expression)}'

    def _partial(self, aggregate: str, combiner: str = 'sum') -> str:
        """Stores a partial result, and returns an expression for its total."""
        return f'{combiner}(p{self._index_of(aggregate, combiner)})'

    def _index_of(self, aggregate: str, combiner: str) -> int:
        """The number of a partial result, which is added unless another call has it too."""
        partial = Partial(aggregate, combiner)
        if partial not in self.partials:
            self.partials.append(partial)
        return self.partials.index(partial)


def operand_of(syntax: Syntax, call: Tree) -> tuple[str, ...]:
    """The only argument of a call, or null for the rows that its FILTER excludes. Empty if it has several."""
    given = arguments(call)
    if call['class'] != 'FUNCTION' or len(given) > 1 or call['order_bys']['orders'] or call['export_state']:
        return ()
    value = syntax.text(given[0]) if given else '1'
    return (f'CASE WHEN {syntax.text(call["filter"])} THEN {value} END' if call['filter'] else value,)


def with_sum_for_count_if(syntax: Syntax, call: Tree) -> Tree:
    """Rewrites count_if(x) as a sum. Like a sum, DuckDB's count_if is null if no row has a value."""
    if function_name(call) not in ('count_if', 'countif') or call['export_state']:
        return call
    (condition,) = arguments(call)
    total = syntax.expression(f'sum(CAST(CAST({syntax.text(condition)} AS BOOLEAN) AS INTEGER))')
    return {**total, 'filter': call['filter'], 'distinct': call['distinct']}


def _has_total(kind: str) -> bool:
    return kind in INTEGERS or kind in _FLOATS or kind.startswith('DECIMAL')


def _widest(kind: str) -> str:
    """The widest integer type, or the widest decimal with the same scale."""
    if kind in INTEGERS:
        return 'HUGEINT'
    scale = kind.partition(',')[2].removesuffix(')')
    return f'DECIMAL(38,{scale})'


def is_additive(name: str, kind: str) -> bool:
    """Whether a deleted value of the type `kind` can be subtracted from the partial results of an aggregate."""
    return name == 'count' or (name in _SUMS and _has_total(kind))


def average(total: str, count: str, kind: str) -> str:
    """DuckDB's own last step of avg(), which divides an exact sum before it rounds.

    As doubles, 0.30 / 3 would be less than 0.1, and three prices of 0.10 would all be above their average.
    """
    if kind in _FLOATS:
        return f'{total}::DOUBLE / {count}'
    if kind not in INTEGERS:
        total = f"replace({total}::VARCHAR, '.', '')"  # DuckDB's state has the digits of a decimal as an integer.
    state = f'struct_pack(count := {count}::UBIGINT, value := {total}::HUGEINT)'
    return f"finalize(to_aggregate_state({state}, 'avg', [{literal(_widest(kind))}]))"
