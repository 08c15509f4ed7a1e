"""Turns an error of DuckDB in a running query into a message with a remedy."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import contextmanager

from ..duckdb.errors import DataError, DuckError, SqlError

_SUM_OVERFLOW = re.compile('Overflow in (HUGEINT addition|SUM of DECIMAL)')


@contextmanager
def reported() -> Iterator[None]:
    try:
        yield
    except DuckError as error:
        remedy = ''
        if _SUM_OVERFLOW.search(error.summary):
            remedy = ' A sum has too many digits. Cast its operand to DOUBLE, or to a DECIMAL with fewer places.'
        elif error.is_about_data:
            remedy = ' No single input row is to blame. Wrap the expression in try(...) to get null instead.'
        elif str(error).startswith('Out of Memory'):
            remedy = ' Allow the job more memory.'
        message = f'the query failed: {error.summary.rstrip(".")}.{remedy}'
        raise DataError(message, error.summary) if error.is_about_data else SqlError(message) from error
