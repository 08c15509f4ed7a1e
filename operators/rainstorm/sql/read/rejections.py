"""Why a row cannot be read. SQL gives the reason, the column and the value, and only `message` puts them into words."""

from __future__ import annotations

import json
import re
from typing import NamedTuple

from ...formats.data_types import parse_type
from ..duckdb.text import literal
from ..duckdb.types import to_duck
from ..plan import Input
from .postgres_values import misfit_of
from .spellings import is_calendar

MISFIT = 'misfit'
TWO_MEANINGS = 'two-meanings'  # 1.200 beside decimal commas
NO_MEANING = 'no-meaning'  # a PostgreSQL value that the query cannot sort or compute with
NO_KEY = 'no-key'
NO_TIME = 'no-time'
NO_DELETED_KEY = 'no-deleted-key'
NO_OP = 'no-op'
UNREADABLE = 'unreadable'  # the value is the explanation of the format's reader

_MESSAGES = {
    TWO_MEANINGS: (
        'column {column}: {value} could have thousands or decimals; '
        "read the file with csv(..., decimal := ',') or decimal := '.'"
    ),
    NO_KEY: 'the key column {column} has no value',
    NO_TIME: 'the event time {column} has no finite value',
    NO_DELETED_KEY: 'the delete has no key',
    NO_OP: 'the change has no known op, such as c, u, r or d',
    UNREADABLE: '{value}',
}
# For each type with nanoseconds, the SQL type that covers more years.
_MICROSECOND_TYPES = {'timestamp_ns': 'TIMESTAMP', 'timestamptz_ns': 'TIMESTAMPTZ'}


class Rejection(NamedTuple):
    reason: str
    column: str = ''
    value: str = ''  # only its beginning

    @staticmethod
    def decode(text: str | bytes) -> Rejection:
        """Takes a result of `rejection`."""
        return Rejection(*json.loads(text))

    @property
    def is_misfit(self) -> bool:
        """Whether another type for the column might let the row in."""
        return self.reason in (MISFIT, TWO_MEANINGS, NO_MEANING)

    def message(self, spec: Input) -> str:
        name = self.column
        if self.reason in _MESSAGES:
            return _MESSAGES[self.reason].format(column=name, value=self.value)
        shown = json.dumps(self.value, ensure_ascii=False)
        if self.reason == NO_MEANING and (check := misfit_of(name, spec.meanings[name])):
            return f'column {name}: {shown} does not fit the type {check.type_name}'
        message = misfit_message(spec, name, shown)
        begins_with_day_or_month = re.match(r'\d\d?\D', self.value, re.ASCII)
        if begins_with_day_or_month and is_calendar(parse_type(spec.columns[name])):
            return f"{message}; for a CSV file, give its format, as in csv(..., dateformat := '%d/%m/%y')"
        return message


def rejection(reason: str, column: str = '', json_value: str = '') -> str:
    """An expression for a `Rejection` as a JSON array. `json_value` is an expression for a JSON string."""
    if not json_value:
        return literal(json.dumps([reason, column]))
    return f"{literal(f'[{json.dumps(reason)},{json.dumps(column)},')} || {json_value} || ']'"


def misfit_message(spec: Input, name: str, shown: str) -> str:
    kind = spec.columns[name]
    type_name = to_duck(parse_type(kind)).lower() if kind.startswith('decimal') else kind
    message = f'column {name}: {shown} does not fit the type {type_name}'
    if name in spec.inferred:
        return f'{message}, which was guessed from the first rows'
    if kind in _MICROSECOND_TYPES:
        return f'{message}, which holds the years 1678 to 2261; declare {name}={_MICROSECOND_TYPES[kind]} for others'
    return message
