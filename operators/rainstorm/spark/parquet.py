"""Translates between Spark's rows and types of a Parquet file, and the JSON and the types of the engine."""

from __future__ import annotations

import json
import re
from base64 import b64encode
from datetime import timezone

from ..formats.data_types import format_type, parse_type
from . import RefusedError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
    from typing import Any

    from ..formats.data_types import DataType

    # The name, start and step of an index that pandas stores only in the metadata.
    RangeIndex = tuple[str, int, int]

_UNITS = {'SECOND': 's', 'MILLISECOND': 'ms', 'MICROSECOND': 'us', 'NANOSECOND': 'ns'}
_TYPES: dict[str, DataType] = {
    **{name: (name,) for name in ('boolean', 'float', 'double', 'date', 'string')},
    'byte': ('int8',),
    'short': ('int16',),
    'integer': ('int32',),
    'long': ('int64',),
    'binary': ('binary', 'base64'),
    'timestamp': ('timestamptz',),
    'timestamp_ntz': ('timestamp',),
}
_SPARK_TYPES = {kind[0]: name for name, kind in _TYPES.items()} | {'integer': 'long', 'uint64': 'decimal(20,0)'}
_LONG_NUMBER = re.compile(rb'\d{19}')
# Parquet's logical types that Spark lacks, or takes for others.
FOREIGN_TYPES = re.compile(r'UUID|SON|TIME\(|NANOS|INTERVAL|FLOAT16|64,false|VARIANT|GEO|UNKNOWN')


def json_line(schema: Any, zone: timezone | None, record: Any, indexes: Mapping[str, int]) -> bytes:
    fields = _plain(record, schema, zone)
    fields.update({name: value for name, value in indexes.items() if name not in fields})
    return json.dumps(fields, ensure_ascii=False, separators=(',', ':')).encode()


def _plain(value: Any, kind: Any, zone: timezone | None) -> Any:
    """A Parquet value as the engine reads it (src/manual/formats.md)."""
    if value is None or type(value) in (str, int, float, bool):
        return value
    name = kind.typeName()
    if name == 'struct':
        return {field.name: _plain(one, field.dataType, zone) for field, one in zip(kind.fields, value)}
    if name == 'array':
        return [_plain(one, kind.elementType, zone) for one in value]
    if name == 'map':
        return {_plain(key, kind.keyType, zone): _plain(one, kind.valueType, zone) for key, one in value.items()}
    if name == 'binary':
        return b64encode(value).decode()
    if name == 'decimal':
        return f'{value:.{kind.scale}f}'
    return (value.astimezone(timezone.utc).replace(tzinfo=zone) if name == 'timestamp' else value).isoformat()


def range_indexes(pandas: str | None, rows: int) -> list[RangeIndex]:
    """Those with a name in a file's `pandas` metadata, unless the file no longer has the rows that they describe."""
    indexes = json.loads(pandas or '{}').get('index_columns', ())
    named = [one for one in indexes if isinstance(one, dict) and isinstance(one.get('name'), str)]
    fitting = [one for one in named if len(range(one['start'], one['stop'], one['step'])) == rows]
    return [(one['name'], one['start'], one['step']) for one in fitting]


def layout_of(schema: Any, arrow_fields: Sequence[Any], has_int96: bool) -> dict[str, Any]:
    """The types and zones of Spark's `schema`. `arrow_fields` are those of the file's Arrow schema, as JSON."""
    leaves = {field['name']: list(_leaves(field)) for field in arrow_fields}
    types = {one.name: format_type(_type_of(one.dataType, iter(leaves.get(one.name, ())))) for one in schema.fields}
    zones = {name: {leaf['timezone'] for leaf in found if leaf.get('timezone')} for name, found in leaves.items()}
    return {'types': types, 'zones': {name: min(own) for name, own in zones.items() if len(own) == 1 and not has_int96}}


def query_types(schema: Any, has_int96: bool) -> dict[str, str]:
    types = {**_TYPES, 'timestamp': ('timestamp_ns',)} if has_int96 else _TYPES
    return {field.name: format_type(_type_of(field.dataType, iter(()), types)) for field in schema.fields}


def spark_schema(columns: Mapping[str, str], path: str, wide: Collection[str] = ()) -> str:
    """The columns of a query's results in Spark's notation. `wide` are their `wide_columns`. Raises RefusedError."""

    def spelled(kind: DataType, column: str) -> str:
        if kind[0] == 'struct':
            return f'struct<{",".join(f"{quoted(name)}:{spelled(own, column)}" for name, own in kind[1].items())}>'
        if kind[0] == 'list':
            return f'array<{spelled(kind[1], column)}>'
        if kind[:2] == ('map', ('string',)):
            return f'map<string,{spelled(kind[2], column)}>'
        if kind[0] == 'decimal':
            return format_type(kind)
        if kind[0] == 'integer' and column in wide:
            return 'decimal(38,0)'
        if kind[0] not in _SPARK_TYPES:
            problem = f'Spark cannot write the type {format_type(kind)} to {path}'
            raise RefusedError(f'{problem}; cast the column {column} in the query, for example to VARCHAR')
        return _SPARK_TYPES[kind[0]]

    return ','.join(f'{quoted(name)} {spelled(parse_type(kind), name)}' for name, kind in columns.items())


def wide_columns(names: Sequence[str], blocks: Iterable[bytes]) -> set[str]:
    """Those in which these JSON Lines have an integer of more than 64 bits."""
    wide: set[str] = set()
    for block in blocks:
        for line in filter(_LONG_NUMBER.search, block.split(b'\n')):
            row = json.loads(line)
            wide.update(name for name in names if _is_wide(row[name]))
    return wide


def _is_wide(value: Any) -> bool:
    if isinstance(value, (list, dict)):
        return any(map(_is_wide, value.values() if isinstance(value, dict) else value))
    return isinstance(value, int) and not -(1 << 63) <= value < 1 << 63


def quoted(column: str) -> str:
    return '`' + column.replace('`', '``') + '`'


def duration_units(arrow_fields: Sequence[Any]) -> dict[str, list[str]]:
    """The units of the durations in each column that has any."""
    leaves = {field['name']: _leaves(field) for field in arrow_fields}
    units = {name: [one['unit'] for one in own if one.get('name') == 'duration'] for name, own in leaves.items()}
    return {name: own for name, own in units.items() if own}


def _leaves(field: Mapping[str, Any]) -> Iterator[Mapping[str, Any]]:
    if not field.get('children'):
        yield field['type']
    for child in field.get('children') or ():
        yield from _leaves(child)


def _type_of(kind: Any, leaves: Iterator[Mapping[str, Any]], types: Mapping[str, DataType] = _TYPES) -> DataType:
    name = kind.typeName()
    if name == 'struct':
        return name, {field.name: _type_of(field.dataType, leaves, types) for field in kind.fields}
    if name == 'array':
        return 'list', _type_of(kind.elementType, leaves, types)
    if name == 'map':
        return name, _type_of(kind.keyType, leaves, types), _type_of(kind.valueType, leaves, types)
    leaf = next(leaves, {})
    if name == 'long' and leaf.get('name') == 'duration':
        return 'duration', _UNITS[leaf['unit']]
    if name == 'decimal':
        return name, kind.precision, kind.scale
    return types.get(name, ('json',))
