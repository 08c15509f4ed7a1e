"""Reading a table's rows with SELECT."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from json import JSONDecodeError
from typing import Any
from uuid import UUID

from rainstorm.connectors import ConnectorError

from .address import quote
from .catalog import Column, Table
from .session import Session
from .values import InvalidDates, Row, parse_json, shortest_float, unreadable

CHUNK_ROWS = 500
# The server would print only six digits of a FLOAT and the bytes of a BIT, and the client takes a VECTOR for text.
EXPRESSIONS = {'float': '{} * 1e0', 'double': '{} * 1e0', 'bit': '{} + 0', 'vector': 'CAST({} AS BINARY)'}


def select_rows(session: Session, table: Table, invalid_dates: InvalidDates) -> Iterator[list[Row]]:
    names = [column.name for column in table.columns]
    selected = ', '.join(EXPRESSIONS.get(column.kind, '{}').format(quote(column.name)) for column in table.columns)
    parsers = [(column.name, parse) for column in table.columns if (parse := _parser(column, invalid_dates))]
    try:
        with session.patiently():
            for chunk in session.stream(f'SELECT {selected} FROM {session.address.name}', CHUNK_ROWS):
                rows = [dict(zip(names, values)) for values in chunk]
                for name, parse in parsers:
                    for row in rows:
                        if row[name] is not None:
                            row[name] = parse(row[name])
                yield rows
    except (UnicodeDecodeError, JSONDecodeError) as error:
        raise ConnectorError(f'a row has {unreadable(error)}; correct that row') from None


def _parser(column: Column, invalid_dates: InvalidDates) -> Callable[[str], Any] | None:
    def parse_date(text: str) -> date | None:
        try:
            if column.type == 'date':
                return date.fromisoformat(text)
            # Before Python 3.11, a fraction must have three or six digits.
            moment = datetime.fromisoformat(text.ljust(26, '0') if '.' in text else text)
        except ValueError:
            invalid_dates.allow_null(column.name, text[:10])
            return None
        return moment.replace(tzinfo=timezone.utc) if column.type == 'timestamptz' else moment

    parsers: dict[str, Callable[[str], Any]] = {
        **dict.fromkeys(('int8', 'int16', 'int32', 'int64', 'uint64'), int),
        **dict.fromkeys(('date', 'timestamp', 'timestamptz'), parse_date),
        'float': lambda text: shortest_float(float(text)),
        'double': float,
        'decimal': Decimal,
        'interval': _parse_time,
        'json': parse_json,
        'uuid': UUID,
    }
    return parsers.get(column.type.partition('(')[0])


def _parse_time(text: str) -> timedelta:
    clock, _, fraction = text.lstrip('-').partition('.')
    hours, minutes, seconds = map(int, clock.split(':'))
    length = timedelta(hours=hours, minutes=minutes, seconds=seconds, microseconds=int(fraction.ljust(6, '0')))
    return -length if text.startswith('-') else length
