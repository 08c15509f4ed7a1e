"""The rules that exist only because releases have differed. Each keeps their programs or their stored jobs working.

| Policy | An earlier release | So |
|---|---|---|
| `money_as_text` | read PostgreSQL's `money` as text | it still is for a query that is valid only then |
| `partition_types` | read partitions as text | they still are if that changes no value, or the query needs it |
| `TIME_AS_COUNT` | read Avro's times as integers | those are their alternative |
| `decimals_as_doubles` | read a step's `Decimal` as a double | it still is if a later step would fail on a `Decimal` |
| `casts_freely` | took any spelling that DuckDB casts | its jobs still do, and are not checked for mixed values |
| `casts_quoted` | read JSON's "3.10" as 3.1 for a typed sink | its jobs reject that row if they cannot be rebuilt |
| `guessed_in_first_release` | did not store which types were guesses | all sampled ones count as such |
| `unchecked_numbers` | cast a folder's Parquet files to the types of the first | those numbers count as guesses |
| `unwatched_columns` | did not watch for spellings such as +7 | its state never becomes text |
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING

from ..._dataclass import replace
from ..._patterns import lazy_pattern
from ..duckdb.errors import BindError, SqlError
from ..meaning import Meaning
from ..plan import Input, Plan, Table
from .column_types import Alternative, Candidate, TableTypes
from .question import StandIn

if TYPE_CHECKING:
    from ..uses.column_uses import TextUses

NUMBER_TYPES = lazy_pattern(r'(list<)*(u?int\d+|float|double|decimal\(([12]?\d|3[0-8]),\d+\))>*')
TIME_AS_COUNT = Alternative('int64', doubts={})


def money_as_text(inputs: Mapping[str, Table], error: SqlError) -> Iterator[StandIn]:
    def helps(other: SqlError) -> bool:
        """Only if another column may be the cause. Otherwise the error to report is the first."""
        may_be_repaired = isinstance(other, BindError) and bool(other.suspects)
        return may_be_repaired and other.identity != error.identity

    if any(map(has_money, inputs.values())):
        yield StandIn({name: _without_money(table) for name, table in inputs.items()}, helps)


def has_money(table: Table) -> bool:
    return any(meaning.kind == 'money' for meaning in table.meanings.values())


def _without_money(table: Table) -> Table:
    meanings = {name: meaning for name, meaning in table.meanings.items() if meaning.kind != 'money'}
    texts = {name: Meaning('other', 'money') for name in table.meanings if name not in meanings}
    return replace(table, meanings={**meanings, **texts})


def partition_types(
    kind: str, values: Sequence[str], uses: TextUses, *, is_declared: bool, feeds_query: bool, writes_parquet: bool
) -> tuple[str, Alternative]:
    """The type and the alternative of a partition whose values are fractions, dates or timestamps."""
    # Dates and times that are all spelled alike compare as their text does.
    spellings = {re.sub(r'\d', '0', text) for text in (*values, *uses.strings)}
    sorts_alike = kind in ('date', 'timestamp') and len(spellings) == 1
    text_gives_same_values = sorts_alike or (uses.is_only_copied and not (uses.strings or feeds_query))
    is_stored_as_time = kind != 'double' and writes_parquet
    if uses.misfits or (text_gives_same_values and not (is_declared or is_stored_as_time)):
        return 'string', Alternative(kind, {})
    return kind, Alternative('string', {})


def decimals_as_doubles(types: TableTypes, guessed: Collection[str]) -> list[Candidate]:
    decimals = (name for name, kind in types.kinds.items() if kind.startswith('decimal'))
    return [Candidate(name, 'double') for name in decimals if name in guessed]


def casts_freely(types: TableTypes) -> bool:
    return not types.plain


def guessed_in_first_release(columns: Collection[str], is_sampled: bool) -> list[str]:
    return list(columns) if is_sampled else []


def unchecked_numbers(types: TableTypes, spec: Input) -> list[str]:
    own = [name for name, kind in spec.columns.items() if kind == types.kinds.get(name)]
    return [name for name in own if NUMBER_TYPES.fullmatch(spec.columns[name])]


def unwatched_columns(plan: Plan, has_state: bool) -> dict[str, list[str]]:
    """By table, the columns that may have had such a spelling, in a task that has no record of them."""
    return {spec.name: list(spec.columns) for spec in plan.inputs} if has_state else {}
