"""RainStorm: a file that describes a stream is a job.

    import rainstorm

    orders = rainstorm.csv()

    @orders.filter
    def paid(order):
        return order.status == 'paid'

    @orders.aggregate(key='country')
    def revenue(order, total=0):
        return total + float(order.price) * int(order.quantity)

    orders.run()

`python3 revenue.py < orders.csv` gives a line of JSON for each country. See `rainstorm help python`.
"""
from __future__ import annotations

from ._bytecode import IS_STARTED, kept_bytecode

with kept_bytecode():
    from ._files import Format
    from ._report import count
    from ._rows import Row
    from ._steps import Transform
    from ._stream import Stream
    from ._unwatched import unwatched

    if IS_STARTED:
        from . import _connection as _connection

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from logging import Logger
    from typing import Any

    log: Logger

__all__ = ['Row', 'Stream', 'count', 'csv', 'jsonl', 'lines', 'log', 'unwatched']


def lines(*, encoding: str | None = None, skip: int = 0) -> Stream:
    """A stream of lines of text. `skip` lines at the beginning are left out."""
    return Stream(Format('lines', encoding, skip))


def csv(*, delimiter: str | None = None, header: bool | Sequence[str] | None = None, skip: int = 0,
        decimal: str | Sequence[str] | None = None, encoding: str | None = None) -> Stream:
    """A stream of the rows of a table, whose fields are texts: `order.price` or `order['price']`.

    delimiter  found out when it is one of `,`, `;`, `|` and tab
    header     True: the first row names the columns; False: it is a record, and the columns are `'0'`, `'1'`, ...;
               or a list of names. By default the first row is the header unless it looks like the rows below it
    skip       lines above the header, where a title above it is not found by itself
    decimal    `','` reads 1.234,56 as 1234.56 and 1.234 as 1234; or a list of the columns for which it does;
               `'.'` leaves numbers as they are, also where a job file says `format: csv`
    encoding   found out for UTF-8, UTF-16, Windows-1252 and Mac OS Roman
    """
    from ._table import Dialect

    return Stream(Format('csv', encoding, skip, Dialect(delimiter, header, decimal)))


def jsonl(*, encoding: str | None = None, skip: int = 0) -> Stream:
    """A stream of JSON values, one on each line."""
    from ._json_lines import record

    return Stream(Format('jsonl', encoding, skip), [Transform(record)])


def __getattr__(name: str) -> Any:
    if name != 'log':
        raise AttributeError(f'module {__name__!r} has no attribute {name!r}')
    from ._log import log

    globals()['log'] = log
    return log
