"""Splits aggregates into partial results, which a store can merge, and final expressions over those."""

from __future__ import annotations

from collections.abc import Sequence

from ..duckdb.syntax import Syntax, Tree, arguments, function_name
from ..duckdb.text import literal
from ..duckdb.types import INTEGERS
from .picks import Pick

# Applying these to their own results gives the result for all rows, and a repeated value changes nothing.
_IDEMPOTENT = ('min', 'max', 'bool_and', 'bool_or', 'bit_and', 'bit_or')
_SUMS = ('sum', 'avg', 'mean')
_FLOATS = ('DOUBLE', 'FLOAT')


class Partials:
    """Splits aggregates in two: partial results for each batch, and final results from these.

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

    With deletes, a sum of floats is stored as an integer sum for each range of exponents; see `_total`.
    """

    def __init__(self, append_only: bool) -> None:
        self.append_only = append_only
        self.values: list[str] = []
        # Whether a group may have any number of stored rows.
        self.is_unlimited = False
        # The aggregate of a batch, and the function that combines such aggregates.
        self.partials: list[tuple[str, str]] = []
        # For a partial result that a pick combines, that pick and the numbers of its count and sort keys.
        self.picks: dict[int, tuple[Pick, list[int]]] = {}

    @property
    def names(self) -> list[str]:
        """What the final expressions call the columns between the groups and the weight."""
        return [*(f'v{n}' for n in range(len(self.values))), *(f'p{n}' for n in range(len(self.partials)))]

    def picked(self, pick: Pick, operands: Sequence[str]) -> str:
        """The final expression for a pick, whose operands are in these columns."""
        test, value, *keys = operands
        needed = [(f'count({test})', 'sum')]
        for operand in (*keys, value):
            needed.append((pick.of(operand, f'{test} IS NOT NULL', keys), ''))
        indexes = []
        for partial in needed:
            if partial not in self.partials:  # picks with the same order share their count and keys
                self.partials.append(partial)
            indexes.append(self.partials.index(partial))
        count_index, *key_indexes, value_index = indexes
        for index in (*key_indexes, value_index):
            self.picks[index] = pick, [count_index, *key_indexes]
        names = [f'p{n}' for n in range(len(self.partials))]
        return self.combined(names)[value_index]

    def combined(self, names: Sequence[str]) -> list[str]:
        """For each partial result, the aggregate that combines it. `names` are their columns."""
        found = [f'{how}({name})' for name, (_, how) in zip(names, self.partials)]
        for n, (pick, (count, *keys)) in self.picks.items():
            found[n] = pick.of(names[n], f'{names[count]} > 0', [names[key] for key in keys])
        return found

    def final(self, call: Tree, value: str, kind: str) -> str | None:
        """The final expression for a call with the argument `value` of the type `kind`, if it can be split."""
        name = function_name(call)
        if name in _IDEMPOTENT and self.append_only:
            return self._partial(f'{name}({value})', name)
        if name in _IDEMPOTENT or call['distinct']:
            self.is_unlimited |= kind != 'BOOLEAN'
            return f'{name}(DISTINCT {self.value(value)})' if name in (*_IDEMPOTENT, *_SUMS, 'count') else None
        if name in ('count', 'count_star'):
            return f'coalesce({self._count(value)}, 0)'
        total = self._total(value, kind) if name in _SUMS else None
        if total is None:
            return None
        count = self._count(value)
        return f'CASE WHEN {count} > 0 THEN {total if name == "sum" else average(total, count, kind)} END'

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
            wide = 'HUGEINT' if kind in INTEGERS else f'DECIMAL(38,{kind.partition(",")[2]}'
            return self._partial(f'sum({value}::{wide} * w)')
        # A float cannot be subtracted again: 1e17 + 1.25 - 1e17 is 0. So each range of 32 exponents has an exact
        # integer sum, in units of a power of two. An infinity or NaN is its own unit.
        exponent = f'greatest(floor((log2(abs({value}::DOUBLE)) - 54) / 32) * 32, -1074)'
        unit = f'CASE WHEN {value} = 0 THEN 1 WHEN isfinite({value}) THEN pow(2, {exponent}) ELSE {value} END::DOUBLE'
        units = f'CASE WHEN isfinite({value}) THEN ({value}::DOUBLE / {unit})::HUGEINT ELSE 1 END'
        self._partial(f'sum({units} * w)')
        index = self.partials.index((f'sum({units} * w)', 'sum'))
        return f'sum(p{index}::DOUBLE * {self.value(unit)})'

    def value(self, expression: str) -> str:
        """Groups the stored rows by an expression too, and returns what the final expressions call it."""
        if expression not in self.values:
            self.values.append(expression)
        return f'v{self.values.index(expression)}'

    def _partial(self, first: str, combine: str = 'sum') -> str:
        if (first, combine) not in self.partials:
            self.partials.append((first, combine))
        return f'{combine}(p{self.partials.index((first, combine))})'


def operand_of(syntax: Syntax, call: Tree) -> tuple[str, ...]:
    """The only argument of a call, or null for the rows that its FILTER excludes. Empty if it has several."""
    given = arguments(call)
    if call['class'] != 'FUNCTION' or len(given) > 1 or call['order_bys']['orders'] or call['export_state']:
        return ()
    value = syntax.text(given[0]) if given else '1'
    return (f'CASE WHEN {syntax.text(call["filter"])} THEN {value} END' if call['filter'] else value,)


def with_sum_for_count_if(syntax: Syntax, call: Tree) -> Tree:
    """DuckDB's count_if(x) is a sum: it is null if no row has a value."""
    if function_name(call) not in ('count_if', 'countif') or call['export_state']:
        return call
    (condition,) = arguments(call)
    total = syntax.parse(f'SELECT sum(CAST(CAST({syntax.text(condition)} AS BOOLEAN) AS INTEGER))')['select_list'][0]
    return {**total, 'filter': call['filter'], 'distinct': call['distinct']}


def _has_total(kind: str) -> bool:
    return kind in INTEGERS or kind in _FLOATS or kind.startswith('DECIMAL')


def is_additive(name: str, kind: str) -> bool:
    """Whether the partial results of an aggregate of this type can take a value back."""
    return name == 'count' or (name in _SUMS and _has_total(kind))


def average(total: str, count: str, kind: str) -> str:
    """DuckDB's own last step of avg(), which divides an exact sum before it rounds.

    As doubles, 0.30 / 3 would be less than 0.1, and three prices of 0.10 would all be above their average.
    """
    if kind in _FLOATS:
        return f'{total}::DOUBLE / {count}'
    if kind in INTEGERS:
        kind = 'HUGEINT'
    else:
        total, kind = f"replace({total}::VARCHAR, '.', '')", f'DECIMAL(38,{kind.partition(",")[2]}'
    state = f'struct_pack(count := {count}::UBIGINT, value := {total}::HUGEINT)'
    return f"finalize(to_aggregate_state({state}, 'avg', [{literal(kind)}]))"
