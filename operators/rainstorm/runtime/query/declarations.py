"""Matches the types that the user has declared with the columns of a query's tables.

A declaration such as `price=DOUBLE` applies to every table with that column, and `orders.price=DOUBLE` to one. It
overrides the table's `Schema`. The other types may be *guessed* from the first rows, and only those ever widen.
"""

from __future__ import annotations

from ...sql.api import (
    DECLARED,
    column_of_path,
    default_alias,
    sql_type,
)
from .schema import DIGITS, Schema

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    from ...graph.query import Query, TableInput
    from .binding import Binding


def guessed_columns(node: Query, table: TableInput, schema: Schema) -> set[str]:
    """The columns that may widen. Those whose types the user has declared do not."""
    return set(schema.types.guessed).difference(declared_types(node, table, schema))


def type_rules(node: Query, table: TableInput, schema: Schema) -> dict[str, str]:
    """The name of the rule behind the type of each column."""
    rules = {name: column.rule for name, column in schema.types.columns.items()}
    return rules | dict.fromkeys(declared_types(node, table, schema), DECLARED)


def qualifiers(node: Query) -> list[str]:
    """How a declaration names each table: by its alias, unless another table has the same."""
    aliases = [default_alias(table.name) for table in node.tables]
    return [alias if aliases.count(alias) == 1 else table.name for table, alias in zip(node.tables, aliases)]


def guessed_types(node: Query, binding: Binding) -> dict[str, list[tuple[str, str]]]:
    """The `guessedTypes` as the user would declare them, as in `[('price', 'BIGINT')]`, and their `typeRules`."""
    declarations: dict[str, str] = {}
    rules: dict[str, str] = {}
    planned_types = {spec.name: spec.columns for spec in binding.plan.inputs} if binding.plan else {}
    for table, schema, qualifier in zip(node.tables, binding.schemas, qualifiers(node)):
        # An empty column takes the type of its first values, which a declaration would prevent.
        guessed = guessed_columns(node, table, schema).difference(schema.types.empty)
        # The query may need another type than text for a member without values.
        with_empty_members = {column_of_path(path) for path in schema.types.empty}
        planned = planned_types.get(table.name, {})
        prefix = f'{qualifier}.' if len(node.tables) > 1 else ''
        for column, kind in (schema.columns or {}).items():
            if column in guessed:
                shown = planned.get(column, kind) if column in with_empty_members else kind
                declarations[prefix + column] = sql_type(shown)
                rules[prefix + column] = schema.types.columns[column].rule
    return {'guessedTypes': list(declarations.items()), 'typeRules': list(rules.items())} if declarations else {}


def types_of_unguessed(node: Query, stored: Binding) -> dict[str, str]:
    """The shared declarations, without those for columns whose types the stored plan has guessed."""
    inferred = {table.name: table.inferred for table in stored.plan.inputs} if stored.plan else {}
    types = dict(node.types)
    for table, schema in zip(node.tables, stored.schemas):
        for name in node.types:
            if declared_column(name, table, schema) in inferred.get(table.name, ()):
                types.pop(name, None)
    return types


def table_columns(node: Query, table: TableInput, schema: Schema) -> dict[str, str]:
    columns = dict(schema.columns or {})
    for name, kind in declared_types(node, table, schema).items():
        columns[name] = _with_encoding(kind, columns.get(name, ''))
    return columns


def _with_encoding(declared: str, own: str) -> str:
    """INTERVAL and BLOB name neither the unit in which the source counts a duration, nor how it spells bytes."""
    is_encoded = 'duration(' in own or 'binary(' in own
    return own if is_encoded and sql_type(own) == sql_type(declared) else declared


def declared_types(node: Query, table: TableInput, schema: Schema) -> dict[str, str]:
    """The types that the user has declared for the table's columns, or for the sink's columns that copy them."""
    # The more specific declaration wins: a sink's column, then that for all tables, then the table's own.
    types = {name: 'string' if kind == DIGITS else kind for name, kind in schema.copied.items()}
    for name, kind in node.types.items():
        if column := declared_column(name, table, schema):
            types[column] = kind
    for name, kind in table.types.items():
        types[spelled_column(name, schema) or name] = kind
    return types


def decided_types(node: Query, table: TableInput, schema: Schema) -> dict[str, str]:
    """The types of the columns that are declared, or that have had a value in the sample. It keeps `DIGITS`."""
    empty = set(schema.types.empty)
    sampled = {name: kind for name, kind in schema.types.kinds.items() if name not in empty}
    digits = {name: kind for name, kind in schema.copied.items() if kind == DIGITS}
    return {**sampled, **declared_types(node, table, schema), **digits}


def columns_with_empty_strings(
    node: Query, table: TableInput, schema: Schema, types: Mapping[str, str]
) -> frozenset[str]:
    """The CSV columns in which a quoted empty field is an empty string instead of null.

    In a load, a column that has had no value so far is left out, because it may still turn out to hold numbers.
    """
    if table.allows_quoted_nulls is False:
        return frozenset(name for name, kind in types.items() if kind == 'string')
    if not schema.loaded:
        return frozenset()
    undecided = set(schema.types.empty).difference(declared_types(node, table, schema))
    return frozenset(name for name in schema.loaded if types.get(name) == 'string' and name not in undecided)


def declared_column(name: str, table: TableInput, schema: Schema) -> str | None:
    """The column that COLUMN or TABLE.COLUMN means in this table. The latter adds one that the sample lacks."""
    if table.is_of_view:  # another type would change what the view returns
        return None
    if found := spelled_column(name, schema):
        return found
    for prefix in (f'{table.name}.', f'{default_alias(table.name)}.'):
        if name.startswith(prefix):
            column = name.removeprefix(prefix)
            return spelled_column(column, schema) or column
    return name if schema.columns is None else None


def spelled_column(name: str, schema: Schema) -> str | None:
    """The column with this name, as the table spells it. As in SQL, the case need not match."""
    columns = schema.columns or {}
    if name in columns:
        return name
    return next((column for column in columns if column.lower() == name.lower()), None)
