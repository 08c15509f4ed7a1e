"""Chooses between two types for a column, where releases have guessed differently and queries exist for both.

An object with many optional fields is a struct or a map, and a partition is text or a date, time or number.

1. The column has the type in `Schema.columns`, unless the query is valid only with that of its `Choice`.
2. If it is valid with both, and its results would show the difference, a warning names the other type.
3. A step's Decimal was once a double. It still is if a later step would fail on a Decimal; the job then warns.
"""

from __future__ import annotations

from itertools import chain, combinations, islice

from ...graph.nodes import Map
from ...graph.query import OPTIONS
from ...sql.api import SqlError, column_of_path, default_alias, sql_type
from .declarations import declared_types, guessed_columns
from .planning import compile_final
from .schema import Choice
from .usable_types import SampleNarrowing

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from ...graph.query import Query
    from ...sql.api import Plan
    from .later_queries import LaterQueries
    from .schema import Schema

    # The number of a table, and the name of a column.
    Column = tuple[int, str]

# An invalid query is compiled with so many mixtures of types at most.
_MIXTURES_MAX = 32
# A longer type is abbreviated in a warning.
_TYPE_CHARS_MAX = 400
_ABBREVIATION_CHARS = 60


def compile_choosing(
    node: Query, schemas: Sequence[Schema], compile_plan: Callable[[], Plan | None], later: LaterQueries
) -> Plan | None:
    """Leaves the chosen types in `schemas`, which `compile_plan` reads. Raises SqlError."""
    return SampleNarrowing(node, schemas, lambda: _choose(node, schemas, compile_plan)).compile(later)


def _choose(node: Query, schemas: Sequence[Schema], compile_plan: Callable[[], Plan | None]) -> Plan | None:
    columns: list[Column] = []
    for side, schema in enumerate(schemas):
        for name in schema.choices or ():
            if name not in declared_types(node, node.tables[side], schema):
                columns.append((side, name))
    plan, swapped = _first_valid(schemas, columns, compile_plan)
    if plan is None:
        return None  # the choice waits for the columns of another table
    for side, name in columns:
        if (side, name) not in swapped and name in plan.used[node.tables[side].name]:
            plan.warnings += _warnings(node, schemas, (side, name), plan, compile_plan)
    for schema in schemas:
        schema.choices = None
    return plan


def compile_sampled(node: Query, schemas: Sequence[Schema], later: LaterQueries) -> Plan:
    """Compiles a query whose tables were sampled while the job ran, with doubles where (3) asks. Raises SqlError."""
    plan = compile_choosing(node, schemas, lambda: compile_final(node, schemas), later)
    assert plan is not None
    decimals = []
    for table, schema in zip(node.tables, schemas):
        for name in guessed_columns(node, table, schema):
            if isinstance(table.origin, Map) and (schema.columns or {})[name].startswith('decimal'):
                decimals.append((schema, name))
    if not (decimals and node.result_readers and node.result_readers.need_floats(plan)):
        return plan
    for schema, name in decimals:
        schema.widen({name: 'double'})
    return compile_final(node, schemas)


def _first_valid(
    schemas: Sequence[Schema], columns: Sequence[Column], compile_plan: Callable[[], Plan | None]
) -> tuple[Plan | None, Sequence[Column]]:
    """Swaps as few columns as it takes to make the query valid (1). Returns the plan and those columns."""
    # The smallest subsets come first. Swapping all columns is always tried, even beyond the limit.
    mixtures = chain.from_iterable(combinations(columns, count) for count in range(len(columns)))
    errors = []
    for swapped in (*islice(mixtures, _MIXTURES_MAX), columns):
        _swap(schemas, swapped)
        try:
            return compile_plan(), swapped
        except SqlError as error:
            errors.append(error)
            _swap(schemas, swapped)
    raise errors[0]


def _warnings(
    node: Query, schemas: Sequence[Schema], column: Column, plan: Plan, compile_plan: Callable[[], Plan | None]
) -> list[str]:
    """A warning if the query is also valid with the column's other type, and the results would differ (2)."""
    side, name = column
    schema = schemas[side]
    assert schema.choices is not None and schema.columns is not None
    choice = schema.choices[name]
    if choice.shows == 'never':
        return []
    _swap(schemas, [column])
    try:
        other = compile_plan()
    except SqlError:
        return []  # the query can only have meant the chosen type
    finally:
        _swap(schemas, [column])
    if other is None or (choice.shows == 'in types' and other.columns == plan.columns):
        return []
    own = _shown(schema.columns[name])
    alternative = _shown(choice.kind)
    return [
        f'{name} of {default_alias(node.tables[side].name)} is read as {own}, but could be {alternative}; '
        f'choose by declaring one of these types for {name} with {OPTIONS["types"]}'
    ]


def _shown(kind: str) -> str:
    text = sql_type(kind)
    if len(text) <= _TYPE_CHARS_MAX:
        return text
    last_comma = text.rfind(',', 0, _ABBREVIATION_CHARS)
    return f'{text[: last_comma + 1]} ...)'


def _swap(schemas: Sequence[Schema], columns: Sequence[Column]) -> None:
    """Exchanges each column's type with its alternative. A second call undoes the first."""
    for side, name in columns:
        schema = schemas[side]
        assert schema.choices is not None and schema.columns is not None
        choice = schema.choices[name]
        own = {path: example for path, example in schema.doubts.items() if column_of_path(path) == name}
        schema.choices = {**schema.choices, name: Choice(schema.columns[name], own, choice.shows)}
        schema.columns = {**schema.columns, name: choice.kind}
        schema.doubts = {path: example for path, example in schema.doubts.items() if path not in own} | choice.doubts
        kept = [path for path in schema.empty if path not in own]
        schema.empty = kept + [path for path, example in choice.doubts.items() if not example]
