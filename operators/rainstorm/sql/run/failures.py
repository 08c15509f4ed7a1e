"""Turns an error of DuckDB in a running query into a message with a remedy."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from ..._errors import SpillError
from ..._patterns import lazy_pattern
from ..duckdb.errors import DataError, DuckError, RunError

_SUM_OVERFLOW = lazy_pattern('Overflow in (HUGEINT addition|SUM of DECIMAL)')
_USE_TRY = (
    ' The rows are already stored, so none can become a dead letter. Correct the expression, or get null instead with '
    'TRY_CAST or, unless it has an aggregate, with try(...). A followed job takes that edit with '
    '`rainstorm update JOB --from-now --keep-state`, and then continues with all its state.'
)


@contextmanager
def reported(statement: int | None = None) -> Iterator[None]:
    try:
        yield
    except DuckError as error:
        if error.is_about_disk:
            raise SpillError(error.summary.partition(': ')[2].rstrip('.')) from error
        remedy = ''
        if _SUM_OVERFLOW.search(error.summary):
            remedy = ' A sum has too many digits. Cast its operand to DOUBLE, or to a DECIMAL with fewer places.'
        elif error.is_about_data:
            remedy = _USE_TRY
        elif error.is_about_memory:
            remedy = f' {error.remedy}'
        message = f'the query failed: {error.summary.rstrip(".")}.{remedy}'
        kind = DataError if error.is_about_data else RunError
        raise kind(message, error.summary, statement) from error
