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

import os as _os
import sys as _sys

if _sys.version_info < (3, 14):
    raise ImportError(
        f'rainstorm needs Python 3.14 or newer, but {_sys.executable} is {_sys.version.split()[0]}; '
        'run this program with a newer Python'
    )

# Spark imports the package by a relative path, and its tasks then change the working directory.
__file__, __path__[0] = _os.path.abspath(__file__), _os.path.abspath(__path__[0])

from ._bytecode import IS_STARTED, kept_bytecode

# That script always needs DuckDB, which takes as long to load as the modules that parse a query.
_IS_QUERY_SCRIPT = IS_STARTED and getattr(_sys.modules['__main__'], '__file__', '').endswith('/rainstorm_sql.py')


def _open_duckdb() -> None:
    from .hosts import switch_threads_often
    from .sql.duckdb.instances import open_ahead

    switch_threads_often()
    open_ahead()


with kept_bytecode():
    from . import _code_cache

    if IS_STARTED:
        import gc as _gc

        _code_cache.install()
    from . import _standard_modules

    _standard_modules.install()
    if IS_STARTED:
        from .hosts import YOUNG_OBJECTS as _YOUNG_OBJECTS

        _gc.set_threshold(_YOUNG_OBJECTS, 20, 20)  # before the imports, which only create live objects
    if _IS_QUERY_SCRIPT:
        _open_duckdb()

with kept_bytecode(), _code_cache.Bundle('package'):
    from . import sql as _sql  # loaded first, because that binds the name which the function `sql` needs
    from ._errors import Unavailable
    from ._failed_records import FailedRecordsError
    from ._report import count
    from ._rows import Row
    from .variables.unwatched import unwatched
    from .api.functions import Message, changes, csv, jsonl, lines, source, timer, union
    from .api.running import run
    from .api.stream import Stream
    from .formats.record import Record
    from .graph.time import ARRIVAL
    from .graph.timers import Timer

    del globals()['sql']

    if IS_STARTED:
        from . import _connection as _connection

TYPE_CHECKING = False
if TYPE_CHECKING:
    from logging import Logger
    from typing import Any

    from . import agg
    from ._changes import Delete
    from .api.query import sql
    from .api.submitting import Job, JobError, JobStatus, submit
    from .api.tables import files, table

    log: Logger

__all__ = ['ARRIVAL', 'Delete', 'FailedRecordsError', 'Job', 'JobError', 'JobStatus', 'Message', 'Record', 'Row', 'Stream',
           'Timer', 'Unavailable', 'agg', 'changes', 'count', 'csv', 'files', 'jsonl', 'lines', 'log', 'run', 'source',
           'sql', 'submit', 'table', 'timer', 'union', 'unwatched']


def __getattr__(name: str) -> Any:
    if name == 'agg':
        from importlib import import_module

        with kept_bytecode():
            return import_module('.agg', __name__)
    if name == 'Delete':
        with kept_bytecode():
            from ._changes import Delete

        globals()['Delete'] = Delete
        return Delete
    if name == 'sql':
        if IS_STARTED and not _IS_QUERY_SCRIPT:
            with kept_bytecode():
                _open_duckdb()
        with kept_bytecode(), _code_cache.Bundle('compiler'):
            if IS_STARTED:
                from .sql.compile import compiler  # needed soon, and parsing the query has to wait for DuckDB
            from .api.query import sql

        globals()['sql'] = sql
        return sql
    if name in ('Job', 'JobError', 'JobStatus', 'submit'):
        with kept_bytecode():
            from .api import submitting

        return getattr(submitting, name)
    if name in ('files', 'table'):
        with kept_bytecode():
            from .api import tables

        return getattr(tables, name)
    if name != 'log':
        from .api.advice import package_remedy
        from .api.uncaught import wrong_call

        remedy = package_remedy(name)
        error = AttributeError(f'module {__name__!r} has no attribute {name!r}' + (f'; {remedy}' if remedy else ''))
        raise error if name.startswith('_') else wrong_call(error, f'{name}()')
    from ._log import log

    globals()['log'] = log
    return log
