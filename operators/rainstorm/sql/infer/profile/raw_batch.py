"""Reads single columns of a batch again, as they were written. That overwrites the database's input files."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from itertools import compress
from typing import NamedTuple, TypeVar

from ....formats.data_types import format_type
from ...duckdb.database import Database
from ...duckdb.optimizers import keeping_order
from ...duckdb.text import commas
from ...duckdb.types import DataType
from ...read.conversion import Path
from ...read.given_types import given_member
from ...read.input_formats import CSV_OBJECTS, JSON_LINES, Blocks, Csv, Format
from ...read.long_numbers import written_json
from ...read.members import paths_to
from ...read.ordered_values import NUMBERS
from ...read.rejections import Rejection
from ...read.watched_values import Watch
from ..profiles import Shown
from ..running import RunningTable
from ..thresholds import BATCH_VALUES_MAX
from .empty_objects import parsed_lines, values_at
from .orders import are_signed_numbers, ordered_values
from .places import Values
from .texts import infer_column

K = TypeVar('K')


class Staged(NamedTuple):
    """What reading a batch into the table `staged` has found."""

    is_lenient: bool
    rejections: Mapping[int, Rejection]  # the first of each bad row
    odd_columns: Mapping[str, str]  # as in `TypedRows`
    triggered: Sequence[Watch]


class RawBatch:
    """No row in `blocks` is malformed."""

    def __init__(
        self, database: Database, blocks: Blocks, input_format: Format, table: RunningTable, staged: Staged | None
    ) -> None:
        self.database = database
        self.blocks = blocks
        self.format = input_format
        self.table = table
        self.spec = table.spec
        self.staged = staged or Staged(False, {}, {}, ())
        self.was_read = False

    def met(self, conditions: Mapping[K, str]) -> list[K]:
        """The keys of the conditions that some staged row meets."""
        if not conditions:
            return []
        counters = commas(f'count(*) FILTER ({condition})' for condition in conditions.values())
        (counts,) = self.database.rows(f'SELECT {counters} FROM staged')
        return list(compress(conditions, counts))

    def lines(self) -> list[bytes]:
        """The rows of JSON Lines."""
        return [line for block in self.blocks for line in block.split(b'\n') if line.strip()]

    def column(self, name: str, kind: DataType | None = None) -> str:
        """A table with the row number `n` and the `value` of a column: by default text for CSV, and otherwise JSON."""
        kind = kind or (('string',) if isinstance(self.format, Csv) else ('json',))
        self.was_read = True
        raw = self.format.read(self.database, self.blocks, {name: kind})
        return f'(SELECT row_number() OVER () - 1 AS n, {raw.values[0]} AS value FROM {raw.table})'

    def texts(self, name: str, condition: str, limit: int | None = None) -> list[tuple[int, str]]:
        """The row number and the text of the values that meet a condition."""
        rows = f'FROM {self.column(name)} WHERE value IS NOT NULL AND ({condition}) LIMIT {limit or "ALL"}'
        with keeping_order(self.database):
            return [(n, text.decode()) for n, text in self.database.rows(f'SELECT n, {written_json("value")} {rows}')]

    def values(self, name: str, condition: str) -> Values:
        """The same as parsed JSON."""
        return [(n, value) for n, text in self.texts(name, condition) for value in parsed_lines([text])]

    def shown(self, name: str, condition: str, struct_keys: int = 0) -> Shown:
        """Profiles the values that meet a condition as if they were the sample."""
        texts = [text for _, text in self.texts(name, condition, BATCH_VALUES_MAX)]
        if isinstance(self.format, Csv):
            texts = list(map(json.dumps, texts))
        is_csv = self.table.types.dialect.is_csv
        layout = CSV_OBJECTS if is_csv else JSON_LINES
        given = given_member(self.table.given, name)
        found, doubts = infer_column(name, texts, layout, self.spec.spelling, given, struct_keys)

        values = parsed_lines(texts)
        open_objects: list[Path] = []
        ordered = []
        for path in (*paths_to(found, 'string', (name,)), *paths_to(found, 'json', (name,))):
            members = values_at(values, found, path[1:])
            if members and all(member == {} for member in members):
                open_objects.append(path)
            elif is_csv and are_signed_numbers(members):
                kind, _ = infer_column(name, [text.replace('"+', '"') for text in texts], layout, self.spec.spelling)
                ordered.append((path, NUMBERS, format_type(kind)))
            elif prevailing := ordered_values(values_at(values, found, path[1:], with_maps=True), is_csv):
                kind, _ = infer_column(name, list(map(json.dumps, prevailing.values)), layout, self.spec.spelling)
                ordered.append((path, prevailing.kind, format_type(kind)))
        return Shown(format_type(found), tuple(doubts.items()), tuple(open_objects), tuple(ordered))
