"""Reads single columns of a batch again, as they were written, to find out which type they need.

A table's types are guessed from a sample of its first rows (`guesses.py`). The checks that correct such a guess
(`misfits.py`, `first_values.py` and `unknown_fields.py`) look at the values through a `RawBatch`.
"""

from __future__ import annotations

import json
from contextlib import suppress
from typing import Any

from ...formats.data_types import format_type, parse_type
from ..duckdb.database import Database
from ..duckdb.types import DataType
from ..plan import Input
from ..read.decimal_commas import comma_kind
from ..read.empty_columns import MARKERS, NULL, with_nulls
from ..read.empty_objects import sampled_values, with_open_objects
from ..read.given_types import given_member
from ..read.inference import infer_columns
from ..read.input_formats import CSV_OBJECTS, JSON_LINES, Blocks, Csv, Format
from ..read.long_numbers import written_json
from ..read.members import paths_to, type_at_path, with_members
from ..read.ordered_values import ordered_values
from ..read.wider_types import is_number
from .guesses import Guesses

# At most this many values of a column decide the type that is tried next.
SAMPLED_VALUES = 1000


class RawBatch:
    """The unconverted rows of a batch, and what is known about their table. No row in `blocks` is malformed."""

    def __init__(self, database: Database, spec: Input, blocks: Blocks, input_format: Format, guesses: Guesses) -> None:
        self.database = database
        self.spec = spec
        self.blocks = blocks
        self.format = input_format
        self.guesses = guesses

    def known_type(self, name: str) -> DataType:
        """The type of a column, with 'null' for each member that has had no value yet."""
        return with_nulls(parse_type(self.spec.columns[name]), name, self.guesses.empty)

    def values_query(self, name: str, condition: str) -> str:
        """A query for the values of a column that meet a condition, as text for CSV and otherwise as JSON."""
        kind: DataType = ('string',) if isinstance(self.format, Csv) else ('json',)
        raw = self.format.read(self.database, self.blocks, {name: kind})
        values = f'SELECT {raw.values[0]} AS value FROM {raw.table}'
        return f'SELECT {written_json("value")} FROM ({values}) WHERE value IS NOT NULL AND ({condition})'

    def json_values(self, query: str) -> list[Any]:
        """Parses the JSON texts that a query selects."""
        values = []
        for (text,) in self.database.texts(query):
            with suppress(ValueError, RecursionError):  # a sample ignores such a value too
                values.append(json.loads(text))
        return values

    def infer_type(self, name: str, condition: str, struct_keys: int = 0) -> tuple[DataType, dict[str, str]]:
        """Infers a type from the column's values that meet a condition, as if they were the sample.

        Returns the type, which has 'null' where all values are null, and the doubts. See `infer_columns` for the doubts
        and for `struct_keys`.
        """
        is_text = isinstance(self.format, Csv)
        sample = f'{self.values_query(name, condition)} LIMIT {SAMPLED_VALUES}'
        texts = [text for (text,) in self.database.texts(sample)]

        # Inference reads rows, so each value becomes a row with the single column `v`.
        values = map(json.dumps, texts) if is_text else texts
        lines = ''.join(f'{{"v":{value}}}\n' for value in values) or '{"v":null}\n'
        layout = CSV_OBJECTS if self.guesses.is_csv else JSON_LINES
        given = 'struct', {'v': given_member(self.guesses.given, name)}
        types, doubts = infer_columns(lines.encode(), layout, self.spec.spelling, given, struct_keys)
        doubts = {name + path.removeprefix('v'): example for path, example in doubts.items()}
        empty = [path for path, example in doubts.items() if not example]
        found = with_nulls(parse_type(types.get('v', 'json')), name, empty)
        if self.guesses.is_open and self.guesses.plain and not is_text:
            paths = [path for path in paths_to(found, 'json', (name,)) if self._may_become_struct(found, path)]
            found = with_open_objects(found, paths, texts)
        if name in self.guesses.plain:
            found = self._with_ordered_types(name, found, lines)
        return found, doubts

    def _with_ordered_types(self, name: str, found: DataType, lines: str) -> DataType:
        """Gives an empty member the type of its numbers or times, despite other values, if the query orders it."""
        is_csv = self.guesses.is_csv
        for path in (*paths_to(found, 'string', (name,)), *paths_to(found, 'json', (name,))):
            if type_at_path(self.known_type(name), path[1:]) not in (NULL, None):
                continue
            ordered = ordered_values(sampled_values(lines, found, ('v', *path[1:]), with_maps=True), is_csv)
            if ordered and self.guesses.order(found, path).misread(ordered.kind):
                rows = ''.join(json.dumps({'v': value}) + '\n' for value in ordered.values)
                types, _ = infer_columns(rows.encode(), CSV_OBJECTS if is_csv else JSON_LINES, self.spec.spelling)
                found = with_members(found, {path: parse_type(types['v'])}, (name,))
        return found

    def _may_become_struct(self, column_type: DataType, path: tuple[str, ...]) -> bool:
        uses = self.guesses.uses(column_type, path)
        if not uses.may_need_text:
            return True
        with_struct = with_members(column_type, {path: ('struct', {'member': ('string',)})}, path[:1])
        return not uses.as_text and self.guesses.accepts(path[0], format_type(with_struct))

    def first_comma_kind(self, name: str) -> str | None:
        """One of `COMMA_KINDS` if a numeric or empty column has its first decimal commas in this batch."""
        kind = parse_type(self.spec.columns[name])
        are_usual = self.guesses.are_commas_usual
        is_empty = name in self.guesses.empty
        already_has_commas = name in self.spec.spelling.get('commas', ())
        if are_usual is None or already_has_commas or not (is_empty or is_number(kind)):
            return None

        values = self.comma_sample(name)
        if not is_empty:  # one value stands for all the values of the earlier batches
            values.insert(0, '0' if 'int' in kind[0] else '0.5')
        return comma_kind(values, are_usual)

    def comma_sample(self, name: str) -> list[str]:
        """Some values of a column, beginning with those that have a comma or a point."""
        raw = self.format.read(self.database, self.blocks, {name: ('string',)})
        rows = f'FROM (SELECT {raw.values[0]} AS value FROM {raw.table}) WHERE value NOT IN ({MARKERS})'
        commas_first = "contains(value, ',') DESC, contains(value, '.') DESC"
        sample = f'SELECT value {rows} ORDER BY {commas_first} LIMIT {SAMPLED_VALUES}'
        return [value for (value,) in self.database.texts(sample)]
