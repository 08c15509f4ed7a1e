"""Gives the columns of a Parquet file the types that they have on the engine (`src/connectors/parquet/row-writer.ts`).

Spark's own types would lose nanoseconds, UUIDs, JSON and the order of a map, and its times depend on the local zone.
So it is asked only for the stored numbers and bytes, which `parquet_rows.py` interprets.

A `Stored` describes a column as the file has it. For example, `('list', Leaf('INT32', ['DATE'], {}))` has our type
`list<date>`, and Spark reads it as `array<int>`.
"""

from __future__ import annotations

import re
from typing import NamedTuple

from . import RefusedError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence
    from typing import Any

    from ..formats.data_types import DataType

    # Like a DataType, with a Leaf in place of each scalar.
    Stored = tuple[Any, ...]

_UNITS = {'SECOND': 's', 'MILLISECOND': 'ms', 'MICROSECOND': 'us', 'NANOSECOND': 'ns'}
# Our types, by Parquet's logical or physical type.
_SAME_NAMES = 'STRING', 'JSON', 'DATE', 'UUID', 'INTERVAL', 'BOOLEAN', 'INT32', 'INT64', 'FLOAT', 'DOUBLE'
_KINDS = {'ENUM': 'string', 'UNKNOWN': 'null', 'FLOAT16': 'float', 'INT96': 'timestamp_ns'}
_KINDS.update({name: name.lower() for name in _SAME_NAMES})
_SPARK_TYPES = {'BOOLEAN': 'boolean', 'INT32': 'int', 'INT64': 'long', 'FLOAT': 'float', 'DOUBLE': 'double'}


class Leaf(NamedTuple):
    """A scalar column or member."""

    physical: str  # such as INT64
    logical: Sequence[str]  # the words of its annotation, such as TIME, MILLIS, true; 'true' means UTC, or signed
    arrow: Mapping[str, Any]  # its type in Arrow's JSON, if the file has an Arrow schema


def stored_columns(schema: Any, arrow_fields: Sequence[Any]) -> dict[str, Stored]:
    """`schema` is parquet-java's. An Arrow schema that no longer fits the file is ignored."""
    arrow = list(_arrow_types(arrow_fields))
    leaves = iter(arrow if len(arrow) == len(schema.getColumns()) else ())
    return {field.getName(): _field(field, leaves) for field in schema.getFields()}


def _arrow_types(fields: Sequence[Any]) -> Iterator[Any]:
    """The types of all scalars, in the order in which Parquet stores them."""
    for field in fields:
        if field.get('children'):
            yield from _arrow_types(field['children'])
        else:
            yield field['type']


def _is_repeated(field: Any) -> bool:
    return str(field.getRepetition()) == 'REPEATED'


def _field(field: Any, arrow: Iterator[Any]) -> Stored:
    content = _content(field, arrow)
    return ('list', content) if _is_repeated(field) else content


def _content(field: Any, arrow: Iterator[Any]) -> Stored:
    """Describes one value of a field, whether or not it is repeated. Each scalar takes the next type of `arrow`."""
    logical = re.findall(r'\w+', str(field.getLogicalTypeAnnotation()))
    if field.isPrimitive():
        return Leaf(field.getPrimitiveTypeName().name(), logical, next(arrow, {}))
    if logical[0] not in ('LIST', 'MAP', 'MAP_KEY_VALUE'):
        members = {member.getName(): _field(member, arrow) for member in field.getFields()}
        return Leaf('GROUP', logical, {}) if logical[0] == 'VARIANT' else ('struct', members)
    entry = field.getType(0)
    parts = [] if entry.isPrimitive() else list(entry.getFields())
    if logical[0] != 'LIST' and len(parts) == 2:
        return 'map', _field(parts[0], arrow), _field(parts[1], arrow)
    # Older writers repeat the element itself, without a wrapper.
    is_element = len(parts) != 1 or _is_repeated(parts[0]) or entry.getName() in ('array', f'{field.getName()}_tuple')
    return 'list', _content(entry, arrow) if is_element else _field(parts[0], arrow)


def leaves_of(stored: Stored) -> Iterator[Leaf]:
    if isinstance(stored, Leaf):
        yield stored
        return
    parts = stored[1].values() if stored[0] == 'struct' else stored[1:]
    for part in parts:
        yield from leaves_of(part)


def type_of(stored: Stored) -> DataType:
    if stored[0] == 'struct':
        return 'struct', {name: type_of(member) for name, member in stored[1].items()}
    if not isinstance(stored, Leaf):
        return stored[0], *map(type_of, stored[1:])
    name, *details = stored.logical
    if stored.physical == 'INT64' and stored.arrow.get('name') == 'duration':
        return 'duration', _UNITS[stored.arrow['unit']]
    if name == 'DECIMAL':
        return 'decimal', *map(int, details)
    if name in ('TIME', 'TIMESTAMP'):
        zone = 'tz' if name == 'TIMESTAMP' and 'true' in details else ''
        return (name.lower() + zone + ('_ns' if 'NANOS' in details else ''),)
    if name == 'INTEGER':
        bits = int(details[0])
        if 'true' not in details:  # an unsigned integer needs the next larger signed type
            bits *= 2
        return ('uint64' if bits > 64 else f'int{bits}',)
    kind = _KINDS.get(name) or _KINDS.get(stored.physical)
    return (kind,) if kind else ('binary', 'base64')


def extended(first: DataType, later: DataType) -> DataType:
    """The type `first`, with the members that only the type in a later file has."""
    if first[0] == later[0] == 'struct':
        members = {name: extended(first[1].get(name, kind), kind) for name, kind in later[1].items()}
        return 'struct', {**first[1], **members}
    if first[0] == later[0] and first[0] in ('list', 'map'):
        return first[0], *map(extended, first[1:], later[1:])
    return later if first[0] == 'null' else first


def quoted(column: str) -> str:
    if re.search(r'\$\{\S+\.\S+\}', column):  # such as ${user.name}
        raise RefusedError(f'Hadoop would replace the name of the column {column} with a property; rename it')
    return '`' + column.replace('`', '``') + '`'


def physical_type(stored: Stored) -> str:
    """The type with which Spark reads the stored values unchanged, in its notation."""
    if stored[0] == 'struct':
        fields = [f'{quoted(name)}:{physical_type(member)}' for name, member in stored[1].items()]
        return f'struct<{",".join(fields)}>'
    if stored[0] == 'list':
        return f'array<{physical_type(stored[1])}>'
    if stored[0] == 'map':
        return f'map<{physical_type(stored[1])},{physical_type(stored[2])}>'
    return _SPARK_TYPES.get(stored[0], 'binary')


def with_map_entries(value: str, stored: Stored) -> str:
    """An expression in Spark's SQL that turns the maps of a value into lists of pairs."""
    if 'map<' not in physical_type(stored):
        return value
    if stored[0] == 'map':
        pairs = 'list', ('struct', {'key': stored[1], 'value': stored[2]})
        return with_map_entries(f'map_entries({value})', pairs)
    if stored[0] == 'list':
        return f'transform({value}, item -> {with_map_entries("item", stored[1])})'
    members = [with_map_entries(f'{value}.{quoted(name)}', member) for name, member in stored[1].items()]
    return f'if({value} IS NULL, NULL, struct({", ".join(members)}))'
