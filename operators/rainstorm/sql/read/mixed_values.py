"""Finds types for a column or member whose values are of several kinds, such as temperatures and the word ERR.

Only text or JSON holds them all, but a query with `avg(temp)` accepts neither. The column then gets the type that reads
the most values, and the rows with the other values, the *misfits*, are rejected.

- `narrowings` lists the types that could replace text or JSON in the sample.
- `UsableTypes` widens a type for a later batch, but only as far as the query accepts.

A value is *plain* in a type if it has a spelling from which that type is inferred: 49 is, but +49 is *odd*.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, NamedTuple, Optional

from ..._patterns import lazy_pattern
from ...formats.data_types import format_type, parse_type
from ..duckdb.database import Database
from ..duckdb.scratch import scratch_database
from ..duckdb.text import commas, literal
from ..duckdb.types import DataType, to_duck
from ..plan import Spelling
from .conversion import MISSING, Path, converted
from .empty_columns import with_nulls
from .inference import infer_columns
from .input_formats import JSON_LINES
from .plain_values import TEXT_PATTERNS, TIME_PATTERNS, is_bare, is_plain_text, pattern_of
from .spellings import is_ambiguous, is_number, respelled
from .wider_types import replacements, wider_types

# The names of the fields from a column down to a member. None stands for the items of a list or map.
Place = Sequence[Optional[str]]
_ScalarRule = Callable[[Place, DataType, list[Any]], DataType]
_TEXT: DataType = ('string',)
_JSON: DataType = ('json',)
_SHAPES = {'struct': dict, 'map': dict, 'list': list}
# The start of a number, after white space that may be escaped as in JSON.
_LIKE_NUMBER = lazy_pattern(r'(?i)(\s|\\[tnr])*[+-]?([\d.]|nan|inf)')
# Digits around a separator, as in 2026-03 or 9:30.
_LIKE_TIME = lazy_pattern(r'\d[-/: ]\d')
_EXAMPLE_CHARS_MAX = 40
# A time of day with nanoseconds is text, unless the query needs a time.
_TIMES = {**TIME_PATTERNS, 'time_ns': TIME_PATTERNS['time']}


class Narrowing(NamedTuple):
    """A type for a place that is text or JSON. `misfit` is a value of the sample that it would reject, if any."""

    column: str
    place: Place
    kind: str
    misfit: str

    @property
    def path(self) -> Path:
        return self.column, *filter(None, self.place)


def type_at(data_type: DataType, place: Place) -> DataType | None:
    for name in place:
        if name is None and data_type[0] in ('list', 'map'):
            data_type = data_type[-1]
        elif data_type[0] == 'struct' and name in data_type[1]:
            data_type = data_type[1][name]
        else:
            return None
    return data_type


def with_type_at(data_type: DataType, place: Place, member: DataType) -> DataType:
    if not place:
        return member
    name, *below = place
    if name is None:
        return *data_type[:-1], with_type_at(data_type[-1], below, member)
    return 'struct', {**data_type[1], name: with_type_at(data_type[1][name], below, member)}


def may_fit(text: str, data_type: DataType) -> bool:
    """False if the text is so unlike a value of this type that DuckDB need not try it."""
    if is_number(data_type):
        return _LIKE_NUMBER.match(text) is not None
    return not data_type[0].startswith('time') or _LIKE_TIME.search(text) is not None


def narrowings(sample: str, columns: Mapping[str, str], is_csv: bool, spelling: Spelling) -> list[Narrowing]:
    """Lists the narrowings for the inferred columns of some JSON Lines. An object comes before its members."""
    rows = []
    for line in sample.split('\n'):
        with suppress(ValueError, RecursionError):  # the line fails again when the job reads it
            if isinstance(row := json.loads(line), dict):
                rows.append(row)
    found: list[Narrowing] = []
    with scratch_database() as database:
        for name, kind in columns.items():
            values = [row[name] for row in rows if row.get(name) not in (None, '', *MISSING)]
            found += _SampledColumn(database, name, is_csv, spelling).narrowings((), parse_type(kind), values)
    return found


class _SampledColumn:
    def __init__(self, database: Database, name: str, is_csv: bool, spelling: Spelling) -> None:
        self._database = database
        self._name = name
        self._is_csv = is_csv
        self._spelling = spelling

    def narrowings(self, place: Place, data_type: DataType, values: list[Any]) -> Iterator[Narrowing]:
        if data_type[0] in _SHAPES:
            for name, member, inner in _members(data_type, values):
                yield from self.narrowings((*place, name), member, inner)
        if data_type == _JSON and not all(isinstance(value, (dict, list)) for value in values):
            yield Narrowing(self._name, place, 'string', misfit='')
        if data_type in (_TEXT, _JSON) and values:
            yield from self._as_scalars(place, values)
        if data_type == _JSON:
            yield from self._as_shape(place, values, dict)
            yield from self._as_shape(place, values, list)

    def _as_shape(self, place: Place, values: list[Any], shape: type) -> Iterator[Narrowing]:
        """Narrows JSON to the type of only its objects, or only its arrays. `shape` is dict or list."""
        fitting = [value for value in values if isinstance(value, shape)]
        others = [value for value in values if not isinstance(value, shape)]
        if not (fitting and others):
            return
        lines = ''.join(json.dumps({'v': value}) + '\n' for value in fitting)
        types, doubts = infer_columns(lines.encode(), JSON_LINES)
        empty = [path for path, example in doubts.items() if not example]
        data_type = with_nulls(parse_type(types.get('v', 'json')), 'v', empty)
        if data_type != _JSON:
            yield Narrowing(self._name, place, format_type(data_type), _example(others[0]))
            yield from self.narrowings(place, data_type, fitting)

    def _as_scalars(self, place: Place, values: list[Any]) -> Iterator[Narrowing]:
        """For booleans, numbers and times, if the place has any, the narrowest type that reads the most values."""
        table = _table_of(self._database, values)
        if self._name in self._spelling.get('ambiguous', ()):
            if self._database.rows(f'SELECT text FROM {table} WHERE {is_ambiguous("text")} LIMIT 1'):
                return  # the user must say what 1.200 means
        best: dict[str, Narrowing] = {}  # by family
        misfit_counts: dict[str, int] = {}
        for kind in self._shown_types(table):
            misfits = _misfits(self._database, table, parse_type(kind), self._spelling)
            family = _family_of(kind)
            if family not in best or len(misfits) < misfit_counts[family]:
                example = _example(misfits[0]) if misfits else ''
                best[family] = Narrowing(self._name, place, kind, example)
                misfit_counts[family] = len(misfits)
        # Booleans come last, because sum() accepts them too.
        for family in sorted(best, key=lambda family: (family == 'boolean', misfit_counts[family])):
            if misfit_counts[family] < len(values):
                yield best[family]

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


class UsableTypes:
    """Widens a column, or each of its members, as far as the query `accepts` the column's type."""

    def __init__(self, database: Database, column_type: DataType, accepts: Callable[[DataType], bool]) -> None:
        self._database = database
        self._column_type = column_type
        self._accepts = accepts

    def for_values(self, values: list[Any]) -> DataType:
        """The type for these parsed JSON values. It overwrites the database's input file."""
        return self._widened((), self._column_type, values, self._wider_scalar)

    def for_odd_values(self, values: list[Any], is_json: bool) -> DataType:
        """The type that a sample would have given to these values, although they fit the present one."""
        return self._widened((), self._column_type, values, partial(self._plain_scalar, is_json))

    def _accepts_at(self, place: Place, member: DataType) -> bool:
        return self._accepts(with_type_at(self._column_type, place, member))

    def _widened(self, place: Place, data_type: DataType, values: list[Any], widen_scalar: _ScalarRule) -> DataType:
        """Applies `widen_scalar` to each scalar member. A nested member with values of another shape becomes JSON."""
        if not values or data_type[0] in ('string', 'json', 'null'):
            return data_type
        shape = _SHAPES.get(data_type[0])
        if shape is None:
            return widen_scalar(place, data_type, values)
        if not all(isinstance(value, shape) for value in values) and self._accepts_at(place, _JSON):
            return _JSON
        wider = data_type
        for name, member, inner in _members(data_type, values):
            wider = with_type_at(wider, [name], self._widened((*place, name), member, inner, widen_scalar))
        return wider

    def _plain_scalar(self, is_json: bool, place: Place, data_type: DataType, values: list[Any]) -> DataType:
        """The accepted type that leaves the fewest odd values. If the query accepts no text, +5 stays a number."""

        def is_plain(value: Any, kind: DataType) -> bool:
            if not isinstance(value, str):
                return is_plain_text(json.dumps(value), kind)
            return not (is_json and is_bare(kind)) and is_plain_text(value, kind)

        best = data_type
        odd = [value for value in values if not is_plain(value, data_type)]
        for candidate in wider_types(data_type):
            if candidate != _TEXT and pattern_of(candidate) is None:
                continue
            left = [value for value in odd if not is_plain(value, candidate)]
            if len(left) < len(odd) and self._accepts_at(place, candidate):
                best = candidate
                odd = left
        return best

    def _wider_scalar(self, place: Place, data_type: DataType, values: list[Any]) -> DataType:
        """The accepted type that leaves the fewest misfits."""
        table = _table_of(self._database, values)
        best = data_type
        misfits = _misfits(self._database, table, data_type, {})
        for candidate in replacements(data_type, misfits, is_inferred=True):
            if not any(may_fit(text, candidate) for text in misfits) or not self._accepts_at(place, candidate):
                continue
            left = _misfits(self._database, table, candidate, {})
            if len(left) < len(misfits):
                best = candidate
                misfits = left
        # Where it is accepted, prefer the type that these values would have had in the sample.
        if best == ('time_ns',) and self._accepts_at(place, _TEXT):
            best = _TEXT
        has_nested = any(isinstance(value, (dict, list)) for value in values)
        return _JSON if best == _TEXT and has_nested and self._accepts_at(place, _JSON) else best


def _family_of(kind: str) -> str:
    if is_number(parse_type(kind)):
        return 'number'
    return 'time' if kind in _TIMES else kind


def _members(data_type: DataType, values: list[Any]) -> Iterator[tuple[str | None, DataType, list[Any]]]:
    """The name, type and values of each member of a struct, list or map. Values of another shape are left out."""
    shaped: list[Any] = [value for value in values if isinstance(value, _SHAPES[data_type[0]])]
    if data_type[0] == 'struct':
        for name, member in data_type[1].items():
            yield name, member, [value[name] for value in shaped if value.get(name) is not None]
        return
    items = []
    for value in shaped:
        items += value.values() if data_type[0] == 'map' else value
    yield None, data_type[-1], [item for item in items if item is not None]


def _table_of(database: Database, values: list[Any]) -> str:
    """Writes parsed JSON values to the database's input file. Returns a table with their `text` and `is_quoted`."""
    lines = []
    for value in values:
        is_quoted = isinstance(value, str)
        row = {'text': value if is_quoted else json.dumps(value), 'is_quoted': is_quoted}
        lines.append(json.dumps(row, ensure_ascii=False) + '\n')
    raw = JSON_LINES.read(database, [''.join(lines).encode(errors='replace')], {'text': _TEXT, 'is_quoted': _TEXT})
    return f'(SELECT {raw.values[0]} AS text, {raw.values[1]}::BOOLEAN AS is_quoted FROM {raw.table})'


def _misfits(database: Database, table: str, data_type: DataType, spelling: Spelling) -> list[str]:
    value = converted(respelled('text', data_type, spelling), data_type, is_inferred=True)
    return [text for (text,) in database.texts(f'SELECT text FROM {table} WHERE {value} IS NULL')]


def _example(value: Any) -> str:
    return json.dumps(value, ensure_ascii=False)[:_EXAMPLE_CHARS_MAX]
