"""Prepares results, which are blocks of JSON Lines, for CSV and Parquet output.

CSV rows are written here. For Parquet, Spark parses the JSON itself, and needs a schema in its own notation: our type
`list<int64>` is its `array<long>`.
"""

from __future__ import annotations

import json
import re

from ..formats.csv_rows import csv_line, row_values, runs_as_formula
from ..formats.data_types import format_type, parse_type
from ..formats.result_fields import fields_of
from . import RefusedError
from .parquet_schema import quoted

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
    from typing import Any

    from ..formats.data_types import DataType

    Member = tuple[str, ...]  # a column, and the fields of the structs in it

# The scalar types whose values Spark stores exactly.
_SPARK_TYPES = {
    **{name: name for name in ('boolean', 'float', 'double', 'date', 'string', 'binary')},
    'int8': 'byte',
    'int16': 'short',
    'int32': 'integer',
    'int64': 'long',
    'uint64': 'decimal(20,0)',  # Spark has no unsigned type, and reads the engine's column as this one too
    'integer': 'long',
    'timestamptz': 'timestamp',
    'timestamp': 'timestamp_ntz',
}
# An integer with fewer digits fits in 64 bits.
_LONG_NUMBER = re.compile(rb'\d{19}')
# Every formula has one of these characters.
_MAY_HAVE_FORMULA = re.compile(rb'[=(|]|\\u00')
HAS_FORMULA = (
    'a spreadsheet would run one of its cells as a formula; to write such cells as they are, pass --no-spreadsheet, '
    'or set spreadsheet to false on the sink'
)


def without_formulas(block: bytes, selected: Sequence[str]) -> tuple[bytes, list[bytes]]:
    """The results that are safe as CSV, and the others. `selected` has the columns that the user has listed, if any."""
    if not _MAY_HAVE_FORMULA.search(block):
        return block, []
    kept = []
    rejected = []
    for line in block.split(b'\n')[:-1]:
        fields = (fields_of(line) if _MAY_HAVE_FORMULA.search(line) else None) or {}
        # A query names a column after its expression, such as `-sum(n)`.
        header = [name for name in fields if name.startswith('=')]
        cells = row_values(fields, selected, is_selection=True) if selected else [*header, *fields.values()]
        if any(map(runs_as_formula, cells)):
            rejected.append(line)
        else:
            kept.append(line + b'\n')
    return b''.join(kept), rejected


def column_names(blocks: Iterable[bytes]) -> Iterator[list[str] | bytes]:
    """The columns of a partition in order of appearance, or its first result that is not a dictionary."""
    names: dict[str, object] = {}
    for block in blocks:
        for line in block.split(b'\n')[:-1]:
            fields = fields_of(line)
            if fields is None:
                yield line
                return
            names.update(fields)
    yield list(names)


def csv_blocks(
    columns: Sequence[str], is_selection: bool, has_header: bool, partition: int, blocks: Iterable[bytes]
) -> Iterator[bytes]:
    """Converts one partition. `is_selection` says that the user has listed the columns, which may then be paths."""
    header = csv_line(columns) if has_header else b''
    for block in blocks:
        rows = (row_values(fields_of(line) or {}, columns, is_selection) for line in block.split(b'\n')[:-1])
        yield header + b''.join(map(csv_line, rows))
        header = b''
    if header and not partition:  # Spark creates the first file even if it has no rows
        yield header


def spark_schema(columns: Mapping[str, str], path: str, wide: Collection[Member] = ()) -> str:
    """The columns of a query's results in Spark's notation. `wide` are their `wide_members`. Raises RefusedError."""

    def spelled(kind: DataType, *member: str) -> str:
        if kind[0] == 'struct':
            fields = [f'{quoted(name)}:{spelled(field, *member, name)}' for name, field in kind[1].items()]
            return f'struct<{",".join(fields)}>'
        if kind[0] == 'list':
            return f'array<{spelled(kind[1], *member)}>'
        if kind[:2] == ('map', ('string',)):
            return f'map<string,{spelled(kind[2], *member)}>'
        if kind[0] == 'decimal':
            return format_type(kind)
        if kind[0] == 'integer' and member in wide:
            return 'decimal(38,0)'
        if kind[0] not in _SPARK_TYPES:
            problem = f'Spark cannot write the type {format_type(kind)} to {path}'
            raise RefusedError(f'{problem}; cast the column {member[0]} in the query, for example to VARCHAR')
        return _SPARK_TYPES[kind[0]]

    return ','.join(f'{quoted(name)} {spelled(parse_type(kind), name)}' for name, kind in columns.items())


def wide_members(columns: Mapping[str, str], blocks: Iterable[bytes]) -> set[Member]:
    """The columns and members in which these JSON Lines have an integer of more than 64 bits."""
    wide: set[Member] = set()

    def search(value: Any, kind: DataType, *member: str) -> None:
        if value and kind[0] == 'struct':
            for name, field in kind[1].items():
                search(value[name], field, *member, name)
        elif value and kind[0] in ('list', 'map'):
            items = value if kind[0] == 'list' else value.values()
            for item in items:
                search(item, kind[-1], *member)
        elif isinstance(value, int) and not -(1 << 63) <= value < 1 << 63:
            wide.add(member)

    row = 'struct', {name: parse_type(kind) for name, kind in columns.items()}
    for block in blocks:
        for line in filter(_LONG_NUMBER.search, block.split(b'\n')):
            search(json.loads(line), row)
    return wide
