"""Probes for values that fit their type, but from which a sample would not have inferred it, as +49 among integers."""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any

from ....formats.data_types import format_type
from ...duckdb.types import DataType
from ...read.input_formats import has_bare_values
from ...read.long_numbers import SHOWN_CHARS_MAX
from ...read.members import paths_to
from ...read.plain_values import is_bare, is_plain_text, pattern_of
from ...read.rejections import misfit_message
from ...read.wider_types import wider_types
from ..profiles import ODD, SIGNED, Place, Profiles, Reading, Value, key_of, seen
from ..question import TYPED
from .empty_objects import parsed_lines, values_at
from .orders import is_signed_number
from .places import Values, places, text_of
from .raw_batch import RawBatch


def odd_values(batch: RawBatch) -> Profiles:
    """A reading counts the values that would still be odd as rejected. The first of a place is its present type."""
    table = batch.table
    columns = batch.staged.odd_columns
    conditions = {name: f'problem IS NULL AND {odd} IS NOT NULL' for name, odd in columns.items()}
    found = {}
    for name in batch.met(conditions):
        distinct = f'SELECT {columns[name]} FROM staged WHERE {conditions[name]} GROUP BY 1 ORDER BY min(rowid)'
        values = parsed_lines(text for (text,) in batch.database.texts(distinct))
        if table.types.dialect.is_csv and table.uses.of(table.known_type(name), (name,)).is_compared:
            values = [value for value in values if not is_signed_number(str(value))]
        types = _plain_types(batch, name, list(enumerate(values)))
        if readings := [Reading(rank, ODD, *fields) for rank, fields in enumerate(types)]:
            shown = json.dumps(values[0], ensure_ascii=False)[:SHOWN_CHARS_MAX]
            example = Value(ODD, text=shown.strip('"'), problem=misfit_message(batch.spec, name, shown))
            found[name] = seen(ODD, [example], readings)
    return found


def _plain_types(batch: RawBatch, name: str, column: Values) -> Iterator[tuple[str, Place, frozenset[int]]]:
    # For a sink with typed columns, such as those of Parquet, "5" counts as 5.
    are_quotes_odd = has_bare_values(batch.format) and TYPED not in batch.table.query.table.output_formats

    def is_odd(value: Any, kind: DataType) -> bool:
        return (are_quotes_odd and isinstance(value, str) and is_bare(kind)) or not is_plain_text(text_of(value), kind)

    for place, present, values in places(batch.table.known_type(name), column):
        odd = [value for _, value in values if is_odd(value, present)]
        for kind in (present, *wider_types(present)) if odd else ():
            if kind in (present, ('string',)) or pattern_of(kind) is not None:
                yield format_type(kind), place, frozenset(n for n, value in enumerate(odd) if is_odd(value, kind))


def signed_strings(batch: RawBatch) -> Profiles:
    found = {}
    for name, odd in batch.staged.odd_columns.items() if has_bare_values(batch.format) else ():
        column_type = batch.table.type_of(name)
        rows = batch.database.rows(f"""SELECT rowid, {odd} FROM staged WHERE contains({odd}, '"+')""")
        for path in paths_to(column_type, 'int64', (name,)):
            signed = []
            for row, text in rows:
                members = map(str, values_at(parsed_lines([text.decode()]), column_type, path[1:]))
                signed += [Value(SIGNED, row, member) for member in members if member.startswith('+')]
            if signed:
                found[key_of(path)] = seen(SIGNED, signed)
    return found
