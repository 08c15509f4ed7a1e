"""Gives DuckDB the rows of Parquet files that the engine has decoded, without a Python object for each row.

The engine sends blocks in which the values of each column lie together (`formats/row_columns.py`). Numbers and null
flags are arrays, which are loaded into a table as they are. Other columns have one value on each line, and go through
the database's input file. A positional join puts the two side by side.
"""

from __future__ import annotations

from collections.abc import Mapping

from ..._dataclass import dataclass
from ...formats.data_types import parse_type
from ...formats.row_columns import stored_columns
from ..duckdb.database import Database
from ..duckdb.text import commas, literal
from ..duckdb.types import INTEGERS, DataType, to_duck
from .conversion import is_nested
from .input_formats import Blocks, Columns, Parquet, Raw
from .number_texts import float_json, float_text

# The DuckDB type of each kind of column that arrives as an array.
_NUMBERS = {
    'boolean': 'BOOLEAN',
    'int32': 'INTEGER',
    'uint32': 'UINTEGER',
    'int64': 'BIGINT',
    'uint64': 'UBIGINT',
    'float': 'FLOAT',
    'double': 'DOUBLE',
}
_PREFIX_BYTES = 4


@dataclass(frozen=True)
class ColumnBlocks(Parquet):
    """Blocks that `framed` has made. `kinds` has the kind of each wanted column in all of them."""

    kinds: tuple[str, ...]

    @staticmethod
    def of(block: bytes, wanted: Mapping[str, str]) -> ColumnBlocks | None:
        """The format of a block, or None if it lacks a column or has one that needs the care given to JSON Lines."""
        stored = stored_columns(block)
        for name, kind in wanted.items():
            data_type = parse_type(kind)
            if name not in stored or is_nested(data_type):
                return None
            if stored[name].kind == 'json' and not _is_simple(bytes(stored[name].data), to_duck(data_type)):
                return None
        return ColumnBlocks(tuple(stored[name].kind for name in wanted))

    @staticmethod
    def framed(block: bytes, count: int) -> bytes:
        """Puts the number of rows before a block."""
        return count.to_bytes(_PREFIX_BYTES, 'little') + block

    def read(self, database: Database, framed: Blocks, wanted: Columns) -> Raw:
        counts = [int.from_bytes(block[:_PREFIX_BYTES], 'little') for block in framed]
        blocks = [stored_columns(memoryview(block)[_PREFIX_BYTES:]) for block in framed]
        table = _JoinedColumns(sum(counts))
        values = []
        typed = set()
        for n, (kind, (name, data_type)) in enumerate(zip(self.kinds, wanted.items())):
            value = f'v{n}'
            parts = [block[name] for block in blocks]
            if kind in _NUMBERS:
                table.add_array(value, _NUMBERS[kind], b''.join(part.data for part in parts))
            else:
                table.add_lines(value, [part.data for part in parts])
            if any(part.nulls for part in parts):
                flags = b''.join(part.nulls or bytes(count) for part, count in zip(parts, counts))
                table.add_array(f'null{n}', 'BOOLEAN', flags)
                value = f'CASE WHEN NOT null{n} THEN {value} END'
            if _NUMBERS.get(kind) == to_duck(data_type):
                typed.add(n)
            else:
                value = _as_text(value, kind, data_type)
            values.append(value)
        return Raw(table.load(database), values, frozenset(typed))


class _JoinedColumns:
    """Collects columns of `count` values each, and makes one FROM clause of them."""

    def __init__(self, count: int) -> None:
        self._count = count
        self._arrays: dict[str, tuple[str, bytes]] = {}
        self._texts: list[memoryview] = []  # the lines of all text columns, one column after the other
        self._slices: list[str] = []  # for each text column, SQL that selects its lines

    def add_array(self, name: str, duck_type: str, data: bytes) -> None:
        self._arrays[name] = duck_type, data

    def add_lines(self, name: str, parts: list[memoryview]) -> None:
        earlier_lines = len(self._slices) * self._count
        self._slices.append(f'unnest(lines[{earlier_lines + 1}:{earlier_lines + self._count}]) AS {name}')
        self._texts += parts

    def load(self, database: Database) -> str:
        tables = []
        if self._arrays:
            database.load_columns('numbers', self._arrays, self._count)
            tables.append('numbers')
        if self._texts:
            database.input.write(*self._texts)
            lines = f'SELECT string_split(content, chr(10)) AS lines FROM read_text({literal(database.input.path)})'
            tables.append(f'(SELECT {commas(self._slices)} FROM ({lines}))')
        return ' POSITIONAL JOIN '.join(tables) or f'range({self._count})'


def _is_simple(lines: bytes, duck: str) -> bool:
    """Whether JSON values, such as those of partition folders, have neither a fraction to keep nor invalid text."""
    return duck in ('VARCHAR', 'DATE', *INTEGERS) and lines.isascii() and b'\\ud' not in lines


def _as_text(value: str, kind: str, data_type: DataType) -> str:
    """Spells a value as it would be in JSON Lines, where a single-precision number has the digits of its double."""
    if kind in ('float', 'double') and data_type[0] == 'string':
        return float_text(value)
    if kind in ('float', 'double') and data_type[0] == 'json':
        return float_json(value)
    if kind == 'json':
        text = f"({value}::JSON->>'$')"
    elif kind == 'float':
        text = f'{value}::DOUBLE::VARCHAR'
    else:
        text = f'{value}::VARCHAR'
    return text if data_type[0] in ('string', 'binary') else f"nullif({text}, '')"
