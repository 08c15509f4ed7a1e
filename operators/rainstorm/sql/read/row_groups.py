"""Reads the row groups of Parquet files that the engine passes on undecoded (`src/tuples/stored-rows.ts`).

A block is the length of a JSON header, that header, and a small Parquet file, which DuckDB reads directly. If a column
has another type in the file than in the table, it is first written as the text that the engine's own decoder would
give. A value is thus converted in the same way on both routes.
"""

from __future__ import annotations

import json

from ..._dataclass import dataclass
from ...formats.data_types import parse_type
from ..duckdb.database import Database
from ..duckdb.text import commas, literal
from ..duckdb.types import DataType, parse_duck, to_duck
from .conversion import is_nested
from .input_formats import Blocks, Columns, Parquet, Raw
from .number_texts import float_json, float_text
from .results import json_text
from .scalar_conversion import RANGE_ENDS

_LENGTH_BYTES = 4
_ZONED = to_duck(('timestamptz',))
# DuckDB reads earlier values from a file, but fails when it computes with them.
_EARLIEST = {'DATE': '-5877641-06-25', 'TIMESTAMP': '-290308-12-22', _ZONED: '-290308-12-22 00:00:00+00'}


@dataclass(frozen=True)
class RowGroups(Parquet):
    """At most `GROUP_FILES` blocks, each with a header and a Parquet file of one row group.

    Attributes:
        types: The name and type of each column of their files.
        constants: The name and JSON value of each other field.
        rows: The numbers of the wanted rows of each group, or None for all.
        has_invalid_text: Whether a string is not UTF-8. The groups are then read twice to find its row.
    """

    types: tuple[tuple[str, str], ...]
    constants: tuple[tuple[str, str], ...]
    rows: range | None
    has_invalid_text: bool = False

    @staticmethod
    def of(block: bytes) -> RowGroups | None:
        """The format of a block, or None for a block of decoded columns."""
        if block[_LENGTH_BYTES : _LENGTH_BYTES + 1] != b'{':
            return None
        header = json.loads(block[_LENGTH_BYTES : _file_start(block)])
        rows = range(header['skip'], header['until'])
        types = tuple((name, kind) for name, kind in header['types'])
        constants = tuple((name, text) for name, text in header['constants'])
        return RowGroups(types, constants, None if len(rows) == header['rows'] else rows)

    def read(self, database: Database, blocks: Blocks, wanted: Columns) -> Raw:
        table = self._load(database, blocks)
        problems = self._invalid_text() if self.has_invalid_text else []
        stored = {name: (f'f{n}', to_duck(parse_type(kind))) for n, (name, kind) in enumerate(self.types)}
        values = []
        typed = set()
        for n, (name, data_type) in enumerate(wanted.items()):
            if name in stored:
                column, duck = stored[name]
            else:  # a field from a partition folder, or null
                column = f'{literal(dict(self.constants).get(name, "null"))}::JSON'
                duck = 'JSON'
            value = f'({column}::{duck})'
            if duck in _EARLIEST:
                is_early = f"{value} < '{_EARLIEST[duck]}'::{duck} AND isfinite({value})"
                in_range = f'(CASE WHEN NOT ({is_early}) THEN {value} END)'
                if data_type[0] == 'string':  # only text can hold an early value
                    text = _raw(in_range, duck, data_type)
                    values.append(f'CASE WHEN {is_early} THEN {_early_text(value, duck)} ELSE {text} END')
                    continue
                problems.append(f'WHEN {is_early} THEN {literal(f"column {name}: the value is out of range")}')
                value = in_range
            if name in stored and duck == to_duck(data_type):
                typed.add(n)
            values.append(value if n in typed else _raw(value, duck, data_type))
        return Raw(table, values, frozenset(typed), problem=f'CASE {" ".join(problems)} END' if problems else None)

    def _load(self, database: Database, blocks: Blocks) -> str:
        """Puts the blocks into the database's files, and returns a FROM clause with the columns `f0, f1, ...`."""
        paths = []
        for number, block in enumerate(blocks):
            database.group_files[number].write(memoryview(block)[_file_start(block) :])
            paths.append(literal(database.group_files[number].path))
        if not self.has_invalid_text:
            return self._table(paths, 'f', validation='strict')
        marked = self._table(paths, 'f', validation='replace')
        stripped = self._table(paths, 'g', validation='ignore')
        return f'(FROM {marked}) POSITIONAL JOIN (FROM {stripped})'

    def _table(self, paths: list[str], prefix: str, validation: str) -> str:
        names = commas(f'{prefix}{n}' for n in range(len(self.types)))
        options = f'hive_partitioning = false, utf8_validation = {literal(validation)}'
        table = f'read_parquet([{commas(paths)}], {options}) AS stored({names})'
        if self.rows is None:
            return table
        return f'{table} WHERE file_row_number >= {self.rows.start} AND file_row_number < {self.rows.stop}'

    def _invalid_text(self) -> list[str]:
        """A string is invalid if replacing its invalid bytes and leaving them out give different results."""
        return [
            f'WHEN f{n} <> g{n} THEN {literal(f"column {name}: the text is not valid UTF-8")}'
            for n, (name, kind) in enumerate(self.types)
            if kind == 'string'
        ]


def _raw(value: str, duck: str, data_type: DataType) -> str:
    """A value of another type than the wanted one, spelled as in the file's rows as JSON Lines."""
    if duck in ('FLOAT', 'DOUBLE') and data_type[0] in ('string', 'json'):
        return float_text(value) if data_type[0] == 'string' else f'{float_json(value)}::JSON'
    if duck == 'FLOAT':
        value = f'{value}::DOUBLE'
        duck = 'DOUBLE'
    if duck == 'DATE' or duck.startswith('TIMESTAMP'):
        value = _iso_text(value, duck)
        duck = 'VARCHAR'
    if is_nested(data_type):
        return f"nullif({json_text(value, parse_duck(duck))}, 'null')::JSON"
    if duck == 'JSON':
        text = f"({value}->>'$')"
    elif duck.startswith('DECIMAL'):
        text = json_text(value, parse_duck(duck))
    else:
        text = f'{value}::VARCHAR'
    return text if data_type[0] in ('string', 'binary') else f"nullif({text}, '')"


def _iso_text(value: str, duck: str) -> str:
    """A date or a timestamp as `src/connectors/parquet/calendar.ts` writes it."""
    unit = {'DATE': 'day', 'TIMESTAMP_NS': 'ns'}.get(duck, 'us')
    zone = '+00:00' if duck == _ZONED else ''
    utc = f'make_timestamp(epoch_us({value}))' if zone else value
    year = f"printf(CASE WHEN year({utc}) BETWEEN 0 AND 9999 THEN '%04d' ELSE '%+07d' END, year({utc}))"
    if unit == 'ns':  # `year` would round the last nanoseconds of a year before 1970 up
        year = f"strftime({value}, '%Y')"
    rest = f"strftime({utc}, '-%m-%d')"
    if unit != 'day':  # the fraction has 0, 6 or 9 digits
        rest = rf"regexp_replace(strftime({utc}, '-%m-%dT%H:%M:%S.%n'), '(\.0{{9}}|000)$', '')"
    lowest, highest = RANGE_ENDS[unit]
    ends = f"WHEN {value} = '-infinity' THEN '{lowest}' WHEN {value} = 'infinity' THEN '{highest}'"
    return f"(CASE {ends} ELSE {year} || {rest} END || '{zone}')"


def _early_text(value: str, duck: str) -> str:
    """The same for a value before `_EARLIEST`. There is one such date, and all such timestamps are on one day."""
    if duck == 'DATE':
        return "'-5877641-06-23'"
    zone = '+00:00' if duck == _ZONED else ''
    day = 86_400_000_000  # microseconds
    time = f"strftime(make_timestamp(epoch_us({value}) % {day} + {day}), 'T%H:%M:%S.%f')"
    return f"'-290308-12-21' || replace({time}, '.000000', '') || '{zone}'"


def _file_start(block: bytes) -> int:
    return _LENGTH_BYTES + int.from_bytes(block[:_LENGTH_BYTES], 'little')
