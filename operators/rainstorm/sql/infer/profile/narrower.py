"""Lists the readings of a sampled column that only text or JSON holds, such as temperatures and the word ERR.

For each family of values in it, there is the narrowest type that holds the most of them.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any

from ....formats.data_types import format_type, parse_type
from ...duckdb.database import Database
from ...duckdb.text import commas, literal
from ...duckdb.types import DataType, to_duck
from ...plan import Spelling
from ...read.input_formats import JSON_LINES
from ...read.plain_values import TEXT_PATTERNS, TIME_PATTERNS
from ...read.spellings import is_ambiguous, respelled
from ...read.wider_types import is_number
from ..profiles import MIXED, Place, Reading
from .places import Values, misfits_in, places, rows_of, table_of
from .texts import infer_column

_EXAMPLE_CHARS_MAX = 40
# A time of day with nanoseconds is text, unless the query needs a time.
_TIMES = {**TIME_PATTERNS, 'time_ns': TIME_PATTERNS['time']}


class NarrowerReadings:
    def __init__(self, database: Database, name: str, is_csv: bool, spelling: Spelling) -> None:
        self._database = database
        self._name = name
        self._is_csv = is_csv
        self._spelling = spelling

    def of(self, column_type: DataType, values: Values) -> list[Reading]:
        readings = []
        for rank, (place, kind, misfits) in enumerate(self._below((), column_type, values)):
            example = json.dumps(misfits[0][1], ensure_ascii=False)[:_EXAMPLE_CHARS_MAX] if misfits else ''
            readings.append(Reading(rank, MIXED, kind, place, rows_of(misfits), example))
        return readings

    def _below(self, start: Place, outer: DataType, outer_values: Values) -> Iterator[tuple[Place, str, Values]]:
        for place, data_type, values in places(outer, outer_values, start):
            is_json = data_type == ('json',)
            if is_json and not all(isinstance(value, (dict, list)) for _, value in values):
                yield place, 'string', ()
            if is_json or data_type == ('string',):
                yield from ((place, kind, misfits) for kind, misfits in self._as_scalars(values))
            for shape in (dict, list) if is_json else ():
                yield from self._as_shape(place, values, shape)

    def _as_shape(self, place: Place, values: Values, shape: Any) -> Iterator[tuple[Place, str, Values]]:
        """The type of only the objects, or only the arrays."""
        fitting = [(row, value) for row, value in values if isinstance(value, shape)]
        others = [(row, value) for row, value in values if not isinstance(value, shape)]
        if not (fitting and others):
            return
        data_type, _ = infer_column(self._name, [json.dumps(value) for _, value in fitting], JSON_LINES)
        if data_type != ('json',):
            yield place, format_type(data_type), others
            yield from self._below(place, data_type, fitting)

    def _as_scalars(self, values: Values) -> list[tuple[str, Values]]:
        table = table_of(self._database, values)
        if self._name in self._spelling.get('ambiguous', ()):
            if self._database.rows(f'SELECT text FROM {table} WHERE {is_ambiguous("text")} LIMIT 1'):
                return []  # the user must say what 1.200 means
        best: dict[str, tuple[str, Values]] = {}  # by family
        for kind in self._shown_types(table):
            misfits = misfits_in(self._database, table, parse_type(kind), self._spelling)
            _, fewest = best.get(_family_of(kind), ('', values))
            if len(misfits) < len(fewest):
                best[_family_of(kind)] = kind, misfits
        # Booleans come last, because sum() accepts them too.
        return sorted(best.values(), key=lambda found: (found[0] == 'boolean', len(found[1])))

    def _shown_types(self, table: str) -> list[str]:
        """The types in which at least one value is plain, ordered from the most such values to the fewest."""
        patterns = {**TEXT_PATTERNS, **_TIMES}
        tests = []
        for kind, pattern in patterns.items():
            text = respelled('text', parse_type(kind), self._spelling)
            # In JSON, "1" is a string and not a number, but times always have quotes.
            is_eligible = 'true' if self._is_csv or kind in _TIMES else 'NOT is_quoted'
            matches = f'regexp_full_match({text}, {literal(pattern)})'
            fits = f'TRY_CAST({text} AS {to_duck(parse_type(kind))}) IS NOT NULL'
            tests.append(f'count(*) FILTER ({is_eligible} AND {matches} AND {fits})')
        (found,) = self._database.rows(f'SELECT {commas(tests)} FROM {table}')
        plain_counts = {kind: count for kind, count in zip(patterns, found) if count}
        return sorted(plain_counts, key=lambda kind: -plain_counts[kind])


def _family_of(kind: str) -> str:
    if is_number(parse_type(kind)):
        return 'number'
    return 'time' if kind in _TIMES else kind
