"""Converts a batch to the columns of a table.

A column that the table lacks is added. A value of another type is converted if that loses nothing. Otherwise its
column is widened, or else its row is rejected. Names are compared without case, as Spark does.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any
from uuid import UUID

import pyarrow as pa

from rainstorm.connectors import Batch, ConnectorError, RejectedRows, arrow_type

# Neither format has a type for JSON, so this comment marks a text column in which even a string has quotes.
JSON_COMMENT = b'JSON'
_MISFITS = (pa.ArrowException, ValueError, TypeError, OverflowError)


@dataclass(frozen=True)
class Changes:
    """A batch as Arrow tables.

    Attributes:
        rows: With all columns of the table.
        deletes: The key's columns of the rows to delete. None without a key.
        truncates: Whether to delete all rows first.
    """

    rows: Any
    deletes: Any
    truncates: bool


@dataclass(frozen=True)
class TypeRules:
    """What a format can store.

    Attributes:
        comment_key: The key of a column's comment in the metadata of an Arrow field.
        scalar: The type of a new column, given a type that is not nested.
        widens: Whether a column of the first type can be changed to the second.
    """

    comment_key: bytes
    scalar: Callable[[Any], Any]
    widens: Callable[[Any, Any], bool]


def changes_of(batch: Batch, key: Sequence[str], stored: Any, rules: TypeRules) -> Changes:
    """`stored` is the table's Arrow schema, which is empty for a new table."""
    given = batch.arrow()
    schema = _schema_for(batch, given, key, stored, rules)
    rows = _converted(batch, given, schema, rules)
    if not key:
        return Changes(rows, None, batch.truncates)
    names = [name.lower() for name in key]
    key_schema = pa.schema(field for field in schema if field.name.lower() in names)
    if len(key_schema) < len(key) and (batch.rows or batch.deletes):
        raise ConnectorError(f'the results lack a column of the key {", ".join(key)}')
    for field in key_schema:
        if pa.types.is_nested(field.type):
            raise ConnectorError(f'the key column {field.name} is a list, map or struct; choose a key of plain values')
    types = {name: text for name, text in batch.columns.items() if name in key}
    return Changes(rows, _deleted_keys(batch.deletes, types, key_schema, rules), batch.truncates)


def _deleted_keys(keys: Sequence[Any], types: dict[str, str], schema: Any, rules: TypeRules) -> Any:
    try:
        batch = Batch(0, keys, columns=types)
        return _converted(batch, batch.arrow(), schema, rules)
    except RejectedRows as error:
        # The table cannot have a row with a key that its columns cannot hold.
        fitting = [key for index, key in enumerate(keys) if index not in dict(error.reasons)]  # type: ignore[arg-type]
        return _deleted_keys(fitting, types, schema, rules)


def _schema_for(batch: Batch, given: Any, key: Sequence[str], stored: Any, rules: TypeRules) -> Any:
    fields = {field.name.lower(): field for field in stored}
    spellings: dict[str, str] = {}
    for name, text in batch.columns.items():
        if spellings.setdefault(name.lower(), name) != name:
            raise ConnectorError(f'the columns {spellings[name.lower()]} and {name} differ only in case; rename one')
        field = fields.get(name.lower())
        wanted = _stored_type(arrow_type(text), rules)
        if field is not None:
            narrow = _widened(field.type, wanted, lambda stored, wanted: False)
            wide = _widened(field.type, wanted, rules.widens)
            fields[name.lower()] = field.with_type(narrow if narrow == wide or _fits(given[name], narrow) else wide)
        elif text != 'null' or name in key:  # any other column waits for its first value
            comment = {rules.comment_key: JSON_COMMENT} if text == 'json' else None
            fields[name.lower()] = pa.field(name, wanted, metadata=comment)
    return pa.schema(fields.values())


def _stored_type(given: Any, rules: TypeRules) -> Any:
    if pa.types.is_struct(given):
        return pa.struct([(member.name, _stored_type(member.type, rules)) for member in given])
    if pa.types.is_map(given):
        return pa.map_(_stored_type(given.key_type, rules), _stored_type(given.item_type, rules))
    if _is_list(given):
        return pa.list_(_stored_type(given.value_type, rules))
    if pa.types.is_timestamp(given):
        return pa.timestamp('us', given.tz)
    if pa.types.is_decimal256(given):
        return pa.decimal128(38, min(given.scale, 18))
    if pa.types.is_duration(given):
        return pa.int64()
    return {pa.null(): pa.string(), pa.uint64(): pa.decimal128(20, 0)}.get(given) or rules.scalar(given)


def _fits(column: Any, target: Any) -> bool:
    try:
        _cast(column.combine_chunks(), target)
    except _MISFITS:
        return False
    return True


def _widened(stored: Any, wanted: Any, widens: Callable[[Any, Any], bool]) -> Any:
    """`stored`, with the further members and the wider types of `wanted` that the format allows."""
    if pa.types.is_struct(stored) and pa.types.is_struct(wanted):
        members = {member.name: member for member in stored}
        for member in wanted:
            old = members.get(member.name)
            members[member.name] = member if old is None else old.with_type(_widened(old.type, member.type, widens))
        return pa.struct(members.values())
    if pa.types.is_map(stored) and pa.types.is_map(wanted):
        item = stored.item_field.with_type(_widened(stored.item_type, wanted.item_type, widens))
        return pa.map_(stored.key_field, item)
    if _is_list(stored) and _is_list(wanted):
        item = stored.value_field.with_type(_widened(stored.value_type, wanted.value_type, widens))
        return pa.list_(item) if pa.types.is_list(stored) else pa.large_list(item)
    return wanted if widens(stored, wanted) else stored


def _converted(batch: Batch, given: Any, schema: Any, rules: TypeRules) -> Any:
    names = {name.lower(): name for name in batch.columns}
    columns = []
    reasons: dict[int, str] = {}
    for field in schema:
        name = names.get(field.name.lower())
        misfits: dict[int, str] = {}
        if name is None or batch.columns[name] == 'null':
            column = pa.nulls(len(batch.rows), field.type)
        else:
            holds_json = (field.metadata or {}).get(rules.comment_key) == JSON_COMMENT
            column, misfits = _column(batch, name, given[name].combine_chunks(), field, holds_json)
        if not field.nullable and not misfits and column.null_count:
            nulls = [index for index, is_null in enumerate(column.is_null().to_pylist()) if is_null]
            misfits = dict.fromkeys(nulls, f'the column {field.name} requires a value')
        reasons.update(misfits)
        columns.append(column)
    if not schema:
        reasons = dict.fromkeys(range(len(batch.rows)), 'the result has no values, and the table no columns yet')
    if reasons:
        raise RejectedRows(reasons)
    return pa.Table.from_arrays(columns, schema=schema)


def _column(batch: Batch, name: str, given: Any, field: Any, holds_json: bool) -> tuple[Any, dict[int, str]]:
    """The column in the type of `field`, or else the reasons for the rows that do not fit."""
    is_json = batch.columns[name] == 'json'
    if holds_json:
        return (given if is_json else _as_json(batch, name)).cast(field.type), {}
    # An undeclared column has the type of the values in its batch, which must not change their text.
    if _is_text(field.type) and (is_json or pa.types.is_floating(given.type)):
        values, texts = [row.get(name) for row in batch.rows], _as_json(batch, name).to_pylist()
        return pa.array(
            [value if isinstance(value, str) else text for value, text in zip(values, texts)], field.type
        ), {}
    if not is_json:
        try:
            return _cast(given, field.type), {}
        except _MISFITS:
            pass  # the loop finds the rows
    pieces, misfits = [], {}
    for index, row in enumerate(batch.rows):
        try:
            pieces.append(_cast(pa.array([row.get(name)]) if is_json else given.slice(index, 1), field.type))
        except _MISFITS:
            misfits[index] = f'the column {field.name} of type {field.type} cannot hold {row.get(name)!r:.100}'
    return (None if misfits else pa.concat_arrays([pa.nulls(0, field.type), *pieces])), misfits


def _as_json(batch: Batch, name: str) -> Any:
    rows = [{name: row.get(name)} for row in batch.rows]
    return Batch(batch.number, rows, columns={name: 'json'}).arrow()[name]


def _cast(values: Any, target: Any) -> Any:
    """Raises one of `_MISFITS` unless every value keeps its meaning. Arrow's own cast may round, or drop members."""
    given = values.type
    if given == target:
        return values
    if values.null_count == len(values):
        return pa.nulls(len(values), target)
    if pa.types.is_nested(given) or pa.types.is_nested(target):
        return _cast_nested(values, target)
    if _is_text(given) and target == pa.uuid():
        return pa.array([None if text is None else UUID(text).bytes for text in values.to_pylist()], target)
    is_parsed = _is_text(given) and (pa.types.is_temporal(target) or pa.types.is_decimal(target))
    if is_parsed or _is_text(target):
        if pa.types.is_duration(given) or pa.types.is_binary(given):
            raise TypeError(given)
        return values.cast(target)
    if _family(given) != _family(target):
        raise TypeError(given)
    if pa.types.is_decimal(target) and not pa.types.is_decimal(given):
        return values.cast(pa.string()).cast(target)
    result = values.cast(target)
    if pa.types.is_floating(target):
        # 0.1 fits a float, although the two differ in their binary digits.
        result_text, given_text = (each.cast(pa.string()).cast(pa.float64()) for each in (result, values))
        is_exact = pa.types.is_floating(given) and given.bit_width <= target.bit_width
        if not is_exact and not result_text.cast(pa.string()).equals(given_text.cast(pa.string())):
            raise ValueError(given)
    return result


def _cast_nested(values: Any, target: Any) -> Any:
    given, nulls = values.type, values.is_null()
    if pa.types.is_struct(given) and pa.types.is_struct(target):
        members = dict(zip(given.names, values.flatten()))
        if members.keys() - set(target.names):
            raise ValueError(given)
        absent = pa.nulls(len(values))
        children = [_cast(members.get(member.name, absent), member.type) for member in target]
        return pa.StructArray.from_arrays(children, fields=list(target), mask=nulls)
    # Of a slice, `offsets` and `values` are those of the whole array.
    values = pa.concat_arrays([values])
    if pa.types.is_map(given) and pa.types.is_map(target):
        keys, items = _cast(values.keys, target.key_type), _cast(values.items, target.item_type)
        return pa.MapArray.from_arrays(values.offsets, keys, items, type=target, mask=nulls)
    if _is_list(given) and _is_list(target):
        return pa.ListArray.from_arrays(values.offsets, _cast(values.values, target.value_type), mask=nulls).cast(
            target
        )
    raise TypeError(given)


def _family(arrow: Any) -> Any:
    """Values may be converted only between two types of the same family."""
    types = pa.types
    if types.is_integer(arrow) or types.is_floating(arrow) or types.is_decimal(arrow) or types.is_duration(arrow):
        return 'number'
    if types.is_timestamp(arrow):
        return 'timestamp' if arrow.tz is None else 'instant'
    if types.is_binary(arrow) or types.is_large_binary(arrow) or types.is_fixed_size_binary(arrow):
        return 'binary'
    return 'time' if types.is_time(arrow) else arrow


def _is_text(arrow: Any) -> bool:
    return bool(pa.types.is_string(arrow) or pa.types.is_large_string(arrow))


def _is_list(arrow: Any) -> bool:
    return bool(pa.types.is_list(arrow) or pa.types.is_large_list(arrow))
