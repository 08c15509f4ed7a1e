"""Converts a batch to the columns of a table, which follow its types by the rule of `ColumnTypes`.

A column that the table lacks is added. Names are compared without case, as Spark does. Only a column that RainStorm has
created, in a table of its own, is ever rewritten or dropped. One that partitions the table is neither.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

import pyarrow as pa
import pyarrow.compute as pc

from rainstorm.connectors import Batch, ColumnTypes, ConnectorError, Decision, RejectedRows, parse_type

from .arrow_types import ArrowTypes, DataType

_MISFITS = (pa.ArrowException, ValueError, TypeError, OverflowError)
_INTEGERS = {'int8', 'int16', 'int32', 'int64', 'integer'}


@dataclass(frozen=True)
class Changes:
    """A batch as Arrow tables.

    Attributes:
        rows: With all columns of the table.
        deletes: The key's columns of the rows to delete. None without a key.
        truncates: Whether to delete all rows first.
        replaced: The stored columns that must be dropped, or rewritten in the type that they have in `rows`.
        earlier: For a batch that does not fit into memory, yields its other chunks. They share no key.
    """

    rows: Any
    deletes: Any
    truncates: bool
    replaced: Sequence[str] = ()
    earlier: Callable[[], Iterator[Changes]] | None = None

    def chunks(self) -> Iterator[Changes]:
        if self.earlier is not None:
            yield from self.earlier()
        yield self

    def keys(self) -> Any:
        """Those of `rows` and `deletes`."""
        return pa.concat_tables([self.rows.select(self.deletes.column_names).cast(self.deletes.schema), self.deletes])


@dataclass(frozen=True)
class Stored:
    """The columns of a table.

    Attributes:
        schema: In Arrow's types. It is empty for a new table.
        own: The names of those that may be rewritten or dropped.
        read: Yields the values of one, in chunks.
    """

    schema: Any
    own: Collection[str]
    read: Callable[[str], Iterable[Any]]


class Conversion:
    """`comment_key` is the key of a column's comment in the metadata of an Arrow field."""

    def __init__(self, rule: ColumnTypes, comment_key: bytes) -> None:
        self._rule = rule
        self._arrow = ArrowTypes(comment_key)

    def changes_of(self, batch: Batch, key: Sequence[str], stored: Stored) -> Changes:
        """Raises RejectedRows."""
        names = by_lower_case(batch.columns)
        renewed = stored.own if batch.replaces_columns else ()
        fields = {field.name.lower(): field for field in stored.schema if field.name not in renewed}
        arrays, replaced, reasons = {}, set(), {}
        for lower, name in names.items():
            old, given = fields.get(lower), batch.columns[name]
            if old is None and given == 'null' and name not in key:
                continue  # it waits for its first value
            decide = partial(
                self._rule.decide,
                old and self._arrow.type_of(old, given),
                given,
                is_own=old is None or old.name in stored.own,
                is_key=name in key,
                stored=old and partial(_stored_values, stored, old.name),
            )
            decision = _decided(batch, name, decide)
            if decision.action in ('add', 'widen', 'rewrite'):
                fields[lower] = self._arrow.field_of(name, decision.type, old)
            if old is not None and decision.action == 'rewrite':
                replaced.add(old.name)
            arrays[lower], misfits = _array(decision.values, fields[lower].type)
            for index in (*decision.rejected, *misfits):
                value = batch.rows[index].get(name)
                reasons[index] = f'the column {name} of type {decision.type} cannot hold {value!r:.100}'
        for old in stored.schema:
            if old.name in renewed and not self._is_same(old, fields.get(old.name.lower())):
                replaced.add(old.name)
        order = [*names, *fields] if renewed else list(fields)
        schema = pa.schema(fields[lower] for lower in dict.fromkeys(order) if lower in fields)
        rows = _table(schema, arrays, len(batch.arrow() if batch.is_columnar else batch.rows), reasons)
        deletes = self._deleted_keys(batch, key, schema) if key else None
        return Changes(rows, deletes, batch.truncates, sorted(replaced))

    def changed_fields(self, changes: Changes, stored: Any) -> list[Any]:
        """The columns of `changes` that are new, or have another type than in the Arrow schema `stored`."""
        kept = {field.name: field for field in stored if field.name not in changes.replaced}
        return [field for field in changes.rows.schema if not self._is_same(field, kept.get(field.name))]

    def rewritten(self, rows: Any, changes: Changes) -> Any:
        """Stored `rows` with the columns of `changes`."""
        columns = []
        for field in changes.rows.schema:
            if field.name not in rows.column_names:
                columns.append(pa.nulls(len(rows), field.type))
            elif field.name in changes.replaced or rows[field.name].type != field.type:
                values = self._rule.convert(_values(rows[field.name]), self._arrow.type_of(field))
                columns.append(pa.array(values, field.type))
            else:
                columns.append(rows[field.name])
        return pa.Table.from_arrays(columns, schema=changes.rows.schema)

    def in_types(self, rows: Any, schema: Any) -> Any:
        """Converted `rows` with the columns of `schema`, which may have further ones and wider types."""
        wanted = Changes(schema.empty_table(), None, False)
        changed = [field.name for field in self.changed_fields(wanted, rows.schema)]
        same = set(schema.names) - set(changed)
        respelled = [schema.field(field.name) if field.name in same else field for field in rows.schema]
        return self.rewritten(rows.cast(pa.schema(respelled)), Changes(wanted.rows, None, False, changed))

    def _is_same(self, old: Any, new: Any) -> bool:
        """Whether two fields have the same name and type, however Arrow spells it."""
        return new is not None and (old.name, self._arrow.type_of(old)) == (new.name, self._arrow.type_of(new))

    def _deleted_keys(self, batch: Batch, key: Sequence[str], schema: Any) -> Any:
        names = by_lower_case(key)
        fields = [field for field in schema if field.name.lower() in names]
        if len(fields) < len(key) and (batch.rows or batch.deletes):
            raise ConnectorError(f'the results lack a column of the key {", ".join(key)}')
        arrays = []
        absent: set[int] = set()
        for field in fields:
            if pa.types.is_nested(field.type):
                problem = f'the key column {field.name} is a list, map or struct'
                raise ConnectorError(f'{problem}; choose a key of plain values')
            column = self._arrow.type_of(field)
            values = [deleted.get(names[field.name.lower()]) for deleted in batch.deletes]
            decision = self._rule.decide(column, column, values, is_own=False)
            array, misfits = _array(decision.values, field.type)
            arrays.append(array)
            absent.update(decision.rejected, misfits, () if field.nullable else _nulls(array))
        # The table cannot have a row with a key that its columns cannot hold.
        possible = pa.array([index not in absent for index in range(len(batch.deletes))], pa.bool_())
        return pa.Table.from_arrays([array.filter(possible) for array in arrays], schema=pa.schema(fields))


def by_lower_case(names: Iterable[str]) -> dict[str, str]:
    spellings: dict[str, str] = {}
    for name in names:
        if spellings.setdefault(name.lower(), name) != name:
            raise ConnectorError(f'the columns {spellings[name.lower()]} and {name} differ only in case; rename one')
    return spellings


def _decided(batch: Batch, name: str, decide: Callable[[Sequence[Any]], Decision]) -> Decision:
    """Its `values` stay an Arrow column if a cast is all that they need. Their extremes then decide for all."""
    if not batch.is_columnar:
        return decide([row.get(name) for row in batch.rows])
    column = batch.arrow()[name]
    if not pa.types.is_nested(column.type):
        decision = decide(_extremes(column))
        if not decision.rejected and _is_cast(parse_type(batch.columns[name]), parse_type(decision.type)):
            return decision._replace(values=column)
    return decide(_values(column))


def _is_cast(given: DataType, stored: DataType) -> bool:
    """Whether every value between two that fit `stored` fits it too, unchanged."""
    if given[0] == stored[0] == 'decimal':
        return bool(given[2] == stored[2])
    return given == stored or {given[0], stored[0]} <= _INTEGERS


def _array(values: Any, arrow: Any) -> tuple[Any, list[int]]:
    """With null for each value that Arrow refuses, such as half of a surrogate pair, and the indexes of those."""
    if isinstance(values, pa.ChunkedArray):
        return values.cast(arrow), []
    try:
        return pa.array(values, arrow), []
    except _MISFITS:
        misfits = {index: None for index, value in enumerate(values) if not _fits(value, arrow)}
        return pa.array([misfits.get(index, value) for index, value in enumerate(values)], arrow), list(misfits)


def _fits(value: Any, arrow: Any) -> bool:
    try:
        pa.array([value], arrow)
    except _MISFITS:
        return False
    return True


def _table(schema: Any, arrays: dict[str, Any], size: int, reasons: dict[int, str]) -> Any:
    """Raises RejectedRows for the rows with `reasons`, and for those that lack a required value."""
    columns = []
    for field in schema:
        name = field.name.lower()
        columns.append(arrays[name] if name in arrays else pa.nulls(size, field.type))
        if not field.nullable:
            reasons = {**dict.fromkeys(_nulls(columns[-1]), f'the column {field.name} requires a value'), **reasons}
    if not schema:
        reasons = dict.fromkeys(range(size), 'the result has no values, and the table no columns yet')
    if reasons:
        raise RejectedRows(reasons)
    return pa.Table.from_arrays(columns, schema=schema)


def _nulls(array: Any) -> list[int]:
    return list(pc.indices_nonzero(array.is_null()).to_pylist())


def _stored_values(stored: Stored, name: str) -> Iterator[Any]:
    for chunk in stored.read(name):
        yield from _values(chunk) if pa.types.is_nested(chunk.type) else _extremes(chunk)


def _extremes(array: Any) -> list[Any]:
    return list(pc.min_max(array).as_py().values())


def _values(array: Any) -> list[Any]:
    return list(array.to_pylist(maps_as_pydicts='strict'))
