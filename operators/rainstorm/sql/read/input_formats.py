"""The formats in which a batch of rows can arrive: CSV, PostgreSQL's COPY text, JSON Lines, changes and Parquet.

Each format's `read` writes the batch to the database's input file, and returns a `Raw`: SQL that gives the wanted
columns as unconverted text or JSON. `typed_rows.py` builds the conversion to the column types around it.

DuckDB refuses a whole batch if one row is malformed. A text format's `repair` then finds such rows in Python.
"""

from __future__ import annotations

import csv
import io
import json
from codecs import BOM_UTF8
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import cached_property
from typing import Any, ClassVar

from ..._dataclass import dataclass
from ..._system import cores
from ...formats.copy_text import ESCAPES
from ...formats.data_types import parse_type
from ..duckdb.database import Database
from ..duckdb.text import commas, distinct_names, identifier, json_pointer, literal, text_variable
from ..duckdb.types import DataType, parse_duck, to_duck
from ..plan import Input
from .conversion import is_nested, scalars_of
from .json_fields import columns_argument, stays_json, struct_type, written_text
from .json_lines import check_object, parse_line
from .long_numbers import mark_lines, shows_rounding
from .number_texts import with_decimal_point
from .plain_values import is_bare
from .results import json_text

Columns = Mapping[str, DataType]
# A batch as it has arrived, in blocks of whole rows. Joining them would cost as much as a tenth of parsing them.
Blocks = Sequence[bytes]
# A row as valid input, or why it is malformed, or None for a blank line.
Repaired = bytes | ValueError | None
_BUFFER_BYTES_MIN = 1 << 16
# Threads share a batch in parts of at least this size.
PART_BYTES = 512 << 10
# Each part of CSV has a fixed cost, so parts double up to this many times that size, while enough remain to share.
_PART_GROWTH_MAX = 8
_GROWN_PARTS_MIN = 8
# A batch gets one thread for each so many parts.
_PARTS_PER_THREAD = 4
# Reading keeps the order of the rows, so it uses several cores even if the query has a single thread.
THREADS_MAX = 4
# About how many bytes of text have as many rows as one of Parquet.
_PARQUET_DENSITY = 8
# DuckDB reads every value of these types of PostgreSQL exactly, so they need no check.
_EXACT_KINDS = ('int16', 'int32', 'int64', 'boolean', 'uuid')


@dataclass(frozen=True)
class Raw:
    """A FROM clause, and an expression for each column: text, or JSON if the type is nested."""

    table: str
    values: list[str]
    # The positions of the values that already have their type.
    typed: frozenset[int] = frozenset()
    # The positions of the values that are structs of text instead of JSON.
    structs: frozenset[int] = frozenset()
    # Whether long numbers in the JSON have been marked.
    is_marked: bool = False
    # An expression for why a row is unreadable, or null.
    problem: str | None = None
    # The JSON from which each value was taken, if the format has any.
    fields: Sequence[str] = ()


@dataclass(frozen=True)
class Csv:
    """Whole rows in UTF-8, without a header. An empty field is null."""

    columns: Sequence[str]
    delimiter: str = ','
    quote: str = '"'
    has_line_breaks: bool = True  # whether a quoted field may have one
    decimals: tuple[int, ...] = ()  # the positions of the columns with a decimal comma
    constants: tuple[tuple[str, str | None], ...] = ()  # further fields of all rows, from partition folders
    empty_strings: frozenset[str] = frozenset()  # the columns in which "" is not null

    def read(self, database: Database, blocks: Blocks, wanted: Columns) -> Raw:
        fields = commas(f"f{n}: 'VARCHAR'" for n in range(len(self.columns)))
        # DuckDB would have to guess whether a part begins inside quotes.
        may_split = not (self.has_line_breaks and any(self.quote.encode() in block for block in blocks))
        options = f'delim = {literal(self.delimiter)}, quote = {literal(self.quote)}, escape = {literal(self.quote)}'
        options += ", new_line = '\\n'"  # DuckDB would take the first line break, even one in quotes
        options += ', allow_quoted_nulls = false' if self.empty_strings else ''
        table = _read_csv(database, blocks, fields, options, may_split)
        values = []
        typed = set()
        for position, (name, data_type) in enumerate(wanted.items()):
            value = self._field(name)
            if value is None:  # a typed null saves planning a conversion, perhaps for each file of a folder
                value = f'NULL::{to_duck(data_type)}'
                typed.add(position)
            values.append(value)
        return Raw(table, values, frozenset(typed))

    def _field(self, name: str) -> str | None:
        if name not in self.columns:
            constant = dict(self.constants).get(name)
            return f'{literal(constant)}::VARCHAR' if constant else None
        position = self.columns.index(name)
        field = f'f{position}'
        if self.empty_strings and name not in self.empty_strings:
            field = f"nullif({field}, '')"
        return with_decimal_point(field) if position in self.decimals else field

    def repair(self, data: bytes, wanted: Collection[str]) -> Iterator[Repaired]:
        csv.field_size_limit(max(csv.field_size_limit(), len(data)))
        text = io.StringIO(data.decode(errors='surrogateescape'), newline='')
        quoting: Any = {'quotechar': self.quote} if self.quote else {'quoting': csv.QUOTE_NONE}
        for row in csv.reader(text, delimiter=self.delimiter, **quoting):
            if not row and len(self.columns) > 1:
                yield None
            elif len(row or ['']) != len(self.columns):
                yield ValueError(f'the row has {len(row)} fields instead of {len(self.columns)}')
            else:
                fields = (self.quote + cell.replace(self.quote, self.quote * 2) + self.quote for cell in row)
                try:
                    yield self.delimiter.join(fields).encode()
                except UnicodeEncodeError:
                    yield ValueError('the row is not valid UTF-8')


@dataclass(frozen=True)
class CopyText:
    """Rows of a table as PostgreSQL's COPY writes them, so none is malformed. Each column is a name and a type."""

    columns: Sequence[Sequence[str]]

    @cached_property
    def types(self) -> dict[str, str]:
        return {column[0]: column[1] for column in self.columns}

    def can_read(self, data: bytes, spec: Input) -> bool:
        """Whether the query gets the values that it would get from JSON."""
        if spec.has_commits or spec.other_changes:
            return False
        for name, wanted in spec.columns.items():
            given = self.types.get(name, '')
            is_spelled_alike = given.startswith(('int', 'decimal', 'string'))
            if is_nested(parse_type(wanted)) or not (given == wanted or is_spelled_alike):
                return False
        # DuckDB would skip these.
        has_blank_line = len(self.types) == 1 and b'\n\n' in b'\n' + data
        return not (has_blank_line or data.startswith(BOM_UTF8))

    def read(self, database: Database, blocks: Blocks, wanted: Columns) -> Raw:
        fields = dict.fromkeys(self.types, 'VARCHAR')
        has_escapes = any(b'\\' in block for block in blocks)
        values = []
        typed = set()
        for position, (name, data_type) in enumerate(wanted.items()):
            field = f'f{list(fields).index(name)}'
            if self.types[name] == data_type[0] and data_type[0] in _EXACT_KINDS:
                fields[name] = to_duck(data_type)
                typed.add(position)
            else:
                field = _without_escapes(field) if has_escapes else field
                field = field if data_type[0] in ('string', 'binary') else f"nullif({field}, '')"
            values.append(field)
        columns = commas(f'f{n}: {literal(kind)}' for n, kind in enumerate(fields.values()))
        table = _read_csv(database, blocks, columns, "delim = '\t', quote = '', escape = '', nullstr = '\\N'", True)
        return Raw(table, values, frozenset(typed))

    def repair(self, data: bytes, wanted: Collection[str]) -> Iterator[Repaired]:
        return iter(data.split(b'\n')[:-1])


@dataclass(frozen=True)
class JsonLines:
    """One object on each line. A value of any type may be given as a string."""

    is_empty_null: bool = False  # true for rows that come from CSV
    empty_strings: frozenset[str] = frozenset()  # the columns to which `is_empty_null` does not apply
    # The columns in which a number or boolean differs from the same in quotes. A strict read keeps those quotes.
    plain: frozenset[str] = frozenset()

    def read(self, database: Database, blocks: Blocks, wanted: Columns, is_strict: bool = False) -> Raw:
        """With `is_strict`, the caller refuses rows of nulls, and values that may have been rounded."""
        caller_refuses_nulls = is_strict and wanted
        if not caller_refuses_nulls and any(b'\nnull' in block or block.startswith(b'null') for block in blocks):
            blocks = [b'[]']  # DuckDB would read a row of nulls. This makes it fail, so that `repair` is asked.
        structs = self._structs(wanted) if is_strict else {}
        # DuckDB would round long numbers, so they are marked as strings (`long_numbers.py`).
        protected = _hiding_rounding(wanted, structs) if is_strict else wanted
        marked = [mark_lines(block, protected, keeps_spelling=not is_strict) for block in blocks]
        # A power of two, so that batches of about the same size have the same statement.
        size = max(2 << database.write_lines(marked, 2 * PART_BYTES).bit_length(), _BUFFER_BYTES_MIN)
        arguments, fields = self._layout(wanted)
        if structs:
            struct_types = {name: struct_type(wanted[name], name in self.plain) for name in structs}
            arguments = columns_argument({**self._columns(wanted), **struct_types})
        table = (
            f"read_json({database.lines}, {arguments}, format = 'newline_delimited', "
            f'maximum_object_size = {size}) AS raw'
        )
        is_marked = any(after is not before for after, before in zip(marked, blocks))
        values = []
        for field, (name, kind) in zip(fields, wanted.items()):
            if name in structs or name in self.empty_strings:
                values.append(written_text(field, kind, is_marked, keeps_quotes=name in self.plain))
            else:
                values.append(self._column(name, field, kind, is_marked, is_strict))
        positions = frozenset(n for n, name in enumerate(wanted) if name in structs)
        return Raw(table, values, structs=positions, is_marked=is_marked, fields=fields)

    def inline(self, blocks: Blocks, wanted: Columns) -> tuple[int, Raw] | None:
        """The number of rows, and what a strict `read` gives, but from a variable. None if they need the file.

        `from_json` converts values as `read_json` does, but it overlooks repeated fields and values of the wrong shape.
        """
        if not wanted or not _has_valid_names(wanted) or self._structs(wanted) or self.empty_strings:
            return None
        data = b''.join(blocks)
        if any(isinstance(row, ValueError) for row in self.repair(data, wanted)):
            return None
        marked = mark_lines(data, _hiding_rounding(wanted, {}), keeps_spelling=False)
        is_marked = marked is not data
        lines = [line for line in marked.split(b'\n') if line.strip()]
        rows = text_variable(f'[{b",".join(lines).decode()}]')
        shape = literal(json.dumps([self._columns(wanted)]))
        table = f'(SELECT unnest(from_json({rows}, {shape}), max_depth := 2)) AS raw'
        _, fields = self._layout(wanted)
        values = [self._column(name, field, wanted[name], is_marked, True) for name, field in zip(wanted, fields)]
        return len(lines), Raw(table, values, is_marked=is_marked)

    def _columns(self, wanted: Columns) -> dict[str, str]:
        """The fields of a line, each with the type as which it is read."""
        return {name: 'JSON' if stays_json(kind, name in self.plain) else 'VARCHAR' for name, kind in wanted.items()}

    def _column(self, name: str, field: str, data_type: DataType, is_marked: bool, is_strict: bool) -> str:
        """The raw value of a column. A strict read keeps the quotes of "1" in a `plain` column, so that it fails."""
        if not (name in self.plain and is_bare(data_type)):
            return self.value(field, data_type, is_marked)
        if is_strict:
            return f"""nullif({written_text(field, data_type, is_marked, keeps_quotes=True)}, '""')"""
        return self.value(field, ('double',), is_marked)  # the field was read as JSON, as a double is

    def _structs(self, wanted: Columns) -> dict[str, dict[str, DataType]]:
        """The scalars of each column that can be read as a struct. As JSON, its text would be parsed twice more."""
        is_ordinary_json = self == JsonLines(plain=self.plain)  # neither changes nor rows from CSV
        if not (is_ordinary_json and _has_valid_names(wanted)):
            return {}
        structs = {}
        for name, kind in wanted.items():
            if kind[0] == 'struct' and (scalars := scalars_of(kind)):
                structs[name] = scalars
        return structs

    def _layout(self, wanted: Columns) -> tuple[str, list[str]]:
        """The arguments of `read_json`, and an expression for each field."""
        if _has_valid_names(wanted):
            return columns_argument(self._columns(wanted)), [f'raw.{identifier(name)}' for name in wanted]
        # Otherwise the whole line is read as one value and taken apart, which is slower.
        line = "CASE WHEN json_type(raw.line) = 'OBJECT' THEN raw.line ELSE error('not an object') END"
        fields = []
        for name, kind in wanted.items():
            member = f'json_extract({line}, {json_pointer(name)})'
            fields.append(f"nullif({member}, 'null')" if stays_json(kind, name in self.plain) else f"({member}->>'$')")
        return "columns = {'line': 'JSON'}, records = false", fields

    def value(self, field: str, data_type: DataType, is_marked: bool) -> str:
        """The raw value in a field: text without quotes for a scalar, and otherwise JSON."""
        if not is_nested(data_type):
            text = written_text(field, data_type, is_marked)
            may_be_empty = data_type[0] in ('string', 'binary') and not self.is_empty_null
            return text if may_be_empty else f"nullif({text}, '')"
        if not self.is_empty_null:
            return field
        # A row from CSV has its nested values as JSON inside a string.
        return f"CASE WHEN json_type({field}) = 'VARCHAR' THEN nullif({field}->>'$', '') ELSE {field}::VARCHAR END"

    def repair(self, data: bytes, wanted: Collection[str]) -> Iterator[Repaired]:
        for line in data.split(b'\n'):
            try:
                if is_filled := bool(line.strip()):
                    self._check_shape(parse_line(line), wanted)
                yield line if is_filled else None
            except UnicodeError:
                yield ValueError("the row has text that is not valid UTF-8; fix it, or set the file's encoding")
            except (ValueError, RecursionError) as error:
                yield ValueError(f'the line is not a valid JSON object: {error}')

    def _check_shape(self, value: Any, wanted: Collection[str]) -> None:
        check_object(value, wanted or ('_',))


class Changes(JsonLines):
    """JSON Lines with the fields `op`, `before`, `after` and `unchanged`."""

    further_fields: ClassVar[Mapping[str, str]] = {}

    def _columns(self, wanted: Columns) -> dict[str, str]:
        fields = super()._columns(wanted)
        row = f'STRUCT({commas(f"{identifier(name)} {kind}" for name, kind in fields.items())})'
        return {'op': 'VARCHAR', 'before': row, 'after': row, 'unchanged': 'VARCHAR[]', **self.further_fields}

    def old_field(self, name: str) -> str:
        return f'raw."before".{identifier(name)}'

    def old_value(self, name: str, data_type: DataType, is_marked: bool) -> str:
        """It never keeps its quotes, because the key of a tombstone is text even if its column has numbers."""
        return self._column(name, self.old_field(name), data_type, is_marked, is_strict=False)

    def _layout(self, wanted: Columns) -> tuple[str, list[str]]:
        return columns_argument(self._columns(wanted)), [f'raw."after".{identifier(name)}' for name in wanted]

    def _check_shape(self, value: Any, wanted: Collection[str]) -> None:
        check_object(value, ('op', 'before', 'after', 'unchanged'))
        for name, kind in (('before', dict), ('after', dict), ('unchanged', list)):
            if not isinstance(value.get(name), (kind, type(None))):
                raise ValueError(f'its field {name} is not {"a list" if kind is list else "an object"}')
            if isinstance(value.get(name), dict):
                check_object(value[name], wanted)


class RelayedChanges(Changes):
    """Changes whose source does not report where a snapshot ends. Only `op` shows its rows."""


class CommittedChanges(Changes):
    """Changes with the further field `commit`, which the rows of a snapshot lack."""

    further_fields: ClassVar[Mapping[str, str]] = {'commit': 'BIGINT'}


class Parquet:
    """A whole Parquet file. A column that it lacks is null."""

    def read(self, database: Database, blocks: Blocks, wanted: Columns) -> Raw:
        database.input.write(*blocks)
        table = f'read_parquet({literal(database.input.path)})'
        found = {name: parse_duck(kind) for name, kind in database.describe(f'FROM {table}')}
        values = []
        typed = set()
        for n, (name, data_type) in enumerate(wanted.items()):
            if name not in found:
                values.append('NULL::VARCHAR')
            elif found[name] == parse_duck(to_duck(data_type)):
                values.append(identifier(name))
                typed.add(n)
            else:
                text = json_text(identifier(name), found[name])
                values.append(text if is_nested(data_type) else f'{identifier(name)}::VARCHAR')
        return Raw(table, values, frozenset(typed))


Format = Csv | CopyText | JsonLines | Parquet
JSON_LINES = JsonLines()
# The rows of a CSV file as objects of strings.
CSV_OBJECTS = JsonLines(is_empty_null=True)
CHANGES = Changes()
RELAYED_CHANGES = RelayedChanges()
PARQUET = Parquet()


def has_bare_values(input_format: Format) -> bool:
    """Whether its numbers, booleans and objects differ from the same in quotes."""
    return input_format == JSON_LINES or isinstance(input_format, Changes)


def size_of(blocks: Blocks) -> int:
    return sum(map(len, blocks))


def threads_for(database: Database, blocks: Blocks, input_format: Format) -> int:
    """How many threads can share a batch. Each has buffers that cannot spill, so a small node uses one."""
    if database.is_short_of_memory:
        return 1
    size = size_of(blocks) * (_PARQUET_DENSITY if isinstance(input_format, Parquet) else 1)
    threads = min(cores(), THREADS_MAX, size // (_PARTS_PER_THREAD * PART_BYTES) + 1)
    # Only one thread can read a row group, and DuckDB's idle ones keep a core busy.
    return min(threads, len(blocks)) if isinstance(input_format, Parquet) else threads


def _read_csv(database: Database, blocks: Blocks, columns: str, options: str, may_split: bool) -> str:
    """Puts the blocks into the database's input file, and returns the table that reads it."""
    database.input.write(*blocks)
    part = _part_bytes(blocks) if may_split else None
    size = part or max(size_of(blocks) + 1, _BUFFER_BYTES_MIN)
    return (
        f'read_csv({literal(database.input.path)}, columns = {{{columns}}}, header = false, auto_detect = false, '
        f'{options}, strict_mode = true, max_line_size = {size}, buffer_size = {size}, parallel = {part is not None})'
    )


def _without_escapes(cell: str) -> str:
    """Decodes COPY's backslash escapes. Its text has no NUL, so that stands in for a real backslash meanwhile."""
    text = rf"replace({cell}, '\\', chr(0))"
    for letter, character in ESCAPES.items():
        text = f"replace({text}, '\\{letter}', chr({ord(character)}))"
    return f"CASE WHEN contains({cell}, '\\') THEN replace({text}, chr(0), '\\') ELSE {cell} END"


def _part_bytes(blocks: Blocks) -> int | None:
    """The size of the parts in which threads read a CSV batch. None if there would be only one.

    Each line must take less than half of a part. That holds if every quarter of a part has a line break.
    """
    step = PART_BYTES // 4
    size = size_of(blocks)
    while 4 * step < _PART_GROWTH_MAX * PART_BYTES and 8 * step * _GROWN_PARTS_MIN <= size:
        step *= 2
    while 4 * step < size:
        if all(_has_newline_every(step, block) for block in blocks):
            return 4 * step
        step *= 4
    return None


def _has_newline_every(step: int, block: bytes) -> bool:
    return all(block.find(b'\n', at, at + step) >= 0 for at in range(0, len(block) - step, step))


def _hiding_rounding(wanted: Columns, structs: Mapping[str, Columns]) -> Columns:
    """The columns in which a strict query could not tell that DuckDB has rounded a number."""
    columns = {}
    for name, kind in wanted.items():
        scalars = structs[name].values() if name in structs else [kind]
        if not all(map(shows_rounding, scalars)):
            columns[name] = kind
    return columns


def _has_valid_names(wanted: Columns) -> bool:
    """DuckDB has no columns whose names are empty or differ only in case."""
    return distinct_names(wanted) == list(wanted)
