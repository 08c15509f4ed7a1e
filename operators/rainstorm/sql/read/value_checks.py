"""Builds the SQL that converts one value of a row to its column's type, and that says what is wrong with it.

`typed_rows.py` joins the WHEN clauses from here into one CASE, which gives the *problem* of a row:

    WHEN c0 IS NULL AND r0 NOT IN ('NA', ...) THEN <the reason, the column and r0, as in `rejections.py`>

A strict query fails at any problem, so its clauses need no details. In all methods, `name` is the column, `raw` is an
expression for the value as it was written, and `value` is one for the converted value. A method returns '' if the
column needs no clause.
"""

from __future__ import annotations

import re
from collections.abc import Collection

from ...formats.data_types import parse_type
from ..duckdb.text import commas, literal
from ..duckdb.types import INTEGERS, DataType, to_duck
from ..plan import Input
from .conversion import MISSING, converted, is_nested, is_read_by_cast
from .exact_casts import is_surely_exact
from .input_formats import Csv, Format, JsonLines, has_bare_values
from .long_numbers import may_be_rounded_text, shown_value
from .members import any_member, paths_to
from .plain_values import SKIPPED, is_plain, pattern_of
from .postgres_values import misfit_of, typed_value
from .rejections import MISFIT, NO_MEANING, TWO_MEANINGS, rejection
from .spellings import is_ambiguous
from .wider_types import is_number

# An IN list would become a join, and list_contains() slows down even a batch without such values.
_MISSING_PATTERN = literal('|'.join(map(re.escape, MISSING)))


def fails_when(condition: str) -> str:
    """A WHEN clause that makes a strict query fail."""
    return f"WHEN {condition} THEN ''"


class ValueChecks:
    """Takes the same arguments as `TypedRows`."""

    def __init__(
        self, spec: Input, input_format: Format, is_strict: bool, plain: Collection[str], has_odd_members: bool
    ) -> None:
        self._spec = spec
        self._format = input_format
        self._is_strict = is_strict
        self._plain = plain
        self._has_odd_members = has_odd_members
        self._has_bare_values = has_bare_values(input_format)
        self.types = {name: parse_type(kind) for name, kind in spec.columns.items()}
        self.skipped = SKIPPED  # the characters that a cast ignores, and that the batch may contain

    def has_pattern(self, name: str) -> bool:
        """Whether the column's values should match a pattern of `plain_values.py`."""
        return name in self._plain and pattern_of(self.types[name]) is not None

    def typed(self, name: str, raw: str) -> str:
        """An expression for the converted value. A strict query only casts, and leaves the check to `unusual`."""
        data_type = self.types[name]
        if name in self._spec.meanings and (value := typed_value(raw, data_type, self._spec.meanings[name])):
            return value
        if self._is_strict and is_read_by_cast(data_type):
            return f'TRY_CAST({raw} AS {to_duck(data_type)})'
        only_plain = name in self._plain and is_nested(data_type) and not self._has_odd_members
        return converted(raw, data_type, self._spec.type_origin(name), only_plain=only_plain)

    def misfit(self, name: str, raw: str, value: str) -> str:
        """A WHEN clause for the problem of a value that does not fit, or nothing if all values do."""
        data_type = self.types[name]
        if self._is_strict:
            return self.unusual(name, data_type, raw, value)
        if to_duck(data_type) == 'VARCHAR':
            return ''
        problem = rejection(MISFIT, name, shown_value(raw))
        return f'WHEN {value} IS NULL AND {raw}::VARCHAR NOT IN ({commas(map(literal, MISSING))}) THEN {problem}'

    def unusual(self, name: str, data_type: DataType, raw: str, value: str) -> str:
        """The strict query's WHEN clauses for a column, or for a member of it that has the type `data_type`."""
        # DuckDB's JSON parser may have rounded a number that it has read as text.
        is_json = isinstance(self._format, JsonLines)
        if to_duck(data_type) == 'VARCHAR':
            return fails_when(may_be_rounded_text(raw)) if is_json else ''

        is_good = self._is_exact_and_plain(name, data_type, raw, value)
        if isinstance(self._format, Csv) and self.has_pattern(name):
            # A marker such as NA passes, because the lenient query would double the time of its batch.
            is_missing = f'regexp_full_match({raw}, {_MISSING_PATTERN})'
            is_unusual = f'CASE WHEN {value} IS NULL THEN NOT {is_missing} WHEN {is_good} THEN false ELSE true END'
            return fails_when(is_unusual)

        conditions = [f'{raw} IS NOT NULL AND ({value} IS NOT NULL AND {is_good}) IS NOT TRUE']
        if is_json:
            for path in paths_to(data_type, 'string'):
                conditions.append(any_member(value, data_type, path, may_be_rounded_text))
        return ' '.join(map(fails_when, conditions))

    def _is_exact_and_plain(self, name: str, data_type: DataType, raw: str, value: str) -> str:
        is_money = name in self._spec.meanings and self._spec.meanings[name].kind == 'money'
        is_exact = 'true'
        if is_read_by_cast(data_type) and not is_money:
            is_exact = is_surely_exact(raw, value, data_type, self._spec.type_origin(name))
        # The check of an integer allows only one spelling, and every number in JSON's syntax is plain.
        is_plain_anyway = to_duck(data_type) in INTEGERS or (self._has_bare_values and is_number(data_type))
        if name in self._plain and not is_plain_anyway:
            return is_plain(raw, value, data_type, is_exact, self.skipped)
        return is_exact

    def beyond_meaning(self, name: str, raw: str, value: str) -> str:
        """A WHEN clause for a PostgreSQL value that the query cannot sort or compute with, such as a new enum label."""
        found = name in self._spec.meanings and misfit_of(value, self._spec.meanings[name])
        if not found:
            return ''
        return f'WHEN {found.condition} THEN {rejection(NO_MEANING, name, shown_value(raw))}'

    def ambiguity(self, name: str, raw: str) -> str:
        """A WHEN clause for a number with two meanings, such as 1.200 in a file with decimal commas."""
        spelling = self._spec.spelling
        has_commas = name in spelling.get('commas', ())
        is_doubtful_number = is_number(self.types[name]) and (has_commas or name in spelling.get('ambiguous', ()))
        is_doubtful_text = has_commas and name in spelling.get('cast', ())  # the query casts it to a number
        if not (is_doubtful_number or is_doubtful_text):
            return ''
        condition = is_ambiguous(raw, with_comma=name in spelling.get('unsure', ()))
        return f'WHEN {condition} THEN {rejection(TWO_MEANINGS, name, shown_value(raw))}'
