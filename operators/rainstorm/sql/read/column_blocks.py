"""Reads the rows of Parquet files as the engine sends them (`formats/row_columns.py`), without an object for each."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from ...formats.data_types import parse_type
from ...formats.row_columns import StoredColumn, stored_columns
from ..duckdb.database import Database
from ..duckdb.text import commas, literal
from ..duckdb.types import INTEGERS, DataType, to_duck
from .conversion import float_json, float_text, is_nested
from .input_formats import Blocks, Columns, Parquet, Raw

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
        return count.to_bytes(_PREFIX_BYTES, 'little') + block

    def read(self, database: Database, framed: Blocks, wanted: Columns) -> Raw:
        blocks = []
        for count, stored in map(_opened, framed):
            blocks.append((count, [stored[name] for name in wanted]))
        total = sum(count for count, _ in blocks)
        numbers: dict[str, tuple[str, bytes]] = {}
        texts: list[memoryview] = []
        selected: list[str] = []
        values = []
        typed = set()
        for n, (kind, data_type) in enumerate(zip(self.kinds, wanted.values())):
            value = f'v{n}'
            parts = [columns[n].data for _, columns in blocks]
            if kind in _NUMBERS:
                numbers[value] = _NUMBERS[kind], b''.join(parts)
            else:
                selected.append(f'unnest(lines[{len(selected) * total + 1}:{(len(selected) + 1) * total}]) AS {value}')
                texts += parts
            if any(columns[n].nulls for _, columns in blocks):
                numbers[f'null{n}'] = 'BOOLEAN', b''.join(columns[n].nulls or bytes(count) for count, columns in blocks)
                value = f'CASE WHEN NOT null{n} THEN {value} END'
            if _NUMBERS.get(kind) == to_duck(data_type):
                typed.add(n)
            values.append(value if n in typed else _as_text(value, kind, data_type))
        tables = []
        if numbers:
            database.load_columns('numbers', numbers, total)
            tables.append('numbers')
        if texts:
            database.input.write(*texts)
            lines = f'SELECT string_split(content, chr(10)) AS lines FROM read_text({literal(database.input.path)})'
            tables.append(f'(SELECT {commas(selected)} FROM ({lines}))')
        return Raw(' POSITIONAL JOIN '.join(tables) or f'range({total})', values, frozenset(typed))


def _is_simple(lines: bytes, duck: str) -> bool:
    """Whether JSON values, such as those of partition folders, have neither a fraction to keep nor invalid text."""
    return duck in ('VARCHAR', 'DATE', *INTEGERS) and lines.isascii() and b'\\ud' not in lines


def _as_text(value: str, kind: str, data_type: DataType) -> str:
    """As in JSON Lines, where a single-precision number has the digits of its double."""
    if kind in ('float', 'double') and data_type[0] == 'string':
        return float_text(value)
    if kind in ('float', 'double') and data_type[0] == 'json':
        return float_json(value)
    text = f"({value}::JSON->>'$')" if kind == 'json' else f'{value}{"::DOUBLE" * (kind == "float")}::VARCHAR'
    return text if data_type[0] in ('string', 'binary') else f"nullif({text}, '')"


def _opened(framed: bytes) -> tuple[int, Mapping[str, StoredColumn]]:
    return int.from_bytes(framed[:_PREFIX_BYTES], 'little'), stored_columns(memoryview(framed)[_PREFIX_BYTES:])
