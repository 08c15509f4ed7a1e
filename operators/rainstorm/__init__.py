"""Write exactly-once stream processing jobs in plain Python.

A job is a file that creates a stream, adds steps with decorators and calls `run()`:

    import rainstorm

    orders = rainstorm.csv()

    @orders.filter
    def paid(order):
        return order.status == 'paid'

    @orders.aggregate(key='country')
    def revenue(order, total=0):
        return total + float(order.price) * int(order.quantity)

    orders.run()

`rainstorm run revenue.py orders.csv` prints one line of JSON per country. So does `python3 revenue.py orders.csv`,
but without crash recovery. See `rainstorm help python` for the full guide.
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
    """Return a stream whose records are the lines of the input, as strings without line endings.

    encoding  The character encoding. By default, UTF-8, UTF-16, Windows-1252 and Mac OS Roman are detected.
    skip      The number of lines to skip at the start of each file.
    """
    return Stream(Format('lines', encoding, skip))


def csv(*, delimiter: str | None = None, header: bool | Sequence[str] | None = None, skip: int = 0,
        decimal: str | Sequence[str] | None = None, encoding: str | None = None) -> Stream:
    """Return a stream whose records are CSV rows. Fields are strings: `order.price` or `order['price']`.

    delimiter  The field delimiter. By default, `,`, `;`, `|` and tab are detected.
    header     True if the first row names the columns; False if it is a record, which names them `'0'`, `'1'`, ...;
               or a list of names. By default, the first row is the header unless it looks like the rows below it.
    skip       The number of lines to skip before the header. By default, a title above it is detected and skipped.
    decimal    `','` rewrites 1.234,56 to 1234.56 and 1.234 to 1234; a list of columns does so only in those.
               `'.'` leaves numbers unchanged, even if a job file says `format: csv`.
    encoding   The character encoding. By default, UTF-8, UTF-16, Windows-1252 and Mac OS Roman are detected.
    """
    from ._table import Dialect

    return Stream(Format('csv', encoding, skip, Dialect(delimiter, header, decimal)))


def jsonl(*, encoding: str | None = None, skip: int = 0) -> Stream:
    """Return a stream whose records are the parsed values of JSON Lines input. See `lines` for the arguments."""
    from ._json_lines import record

    return Stream(Format('jsonl', encoding, skip), [Transform(record)])


def __getattr__(name: str) -> Any:
    if name != 'log':
        raise AttributeError(f'module {__name__!r} has no attribute {name!r}')
    from ._log import log

    globals()['log'] = log
    return log
