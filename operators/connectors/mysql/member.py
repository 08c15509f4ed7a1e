"""One of the tables that a source reads, and what the server says about it."""

from __future__ import annotations

import time
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from dataclasses import replace
from functools import cached_property
from typing import Any

from rainstorm.connectors import ConnectorError, Context, SourceTable, TemporaryError, Unavailable

from .address import Address, quote
from .catalog import Table, describe
from .errors import classify
from .requirements import check_table
from .session import Session, literal
from .table_copy import Columns
from .table_rows import select_rows
from .values import InvalidDates, Row

# How long the other tables wait for one that is missing.
MISSING_SECONDS = 5
LOOK_AGAIN_SECONDS = 0.2


class Member:
    """Its errors name it, so that a mirror can pause this table alone.

    Attributes:
        is_new: The job has none of its rows.
    """

    def __init__(self, context: Context, given: SourceTable, session: Session) -> None:
        self.url = given.url
        self.is_new = given.is_new
        self.is_mirrored = given.is_mirrored
        self.needs_order = given.needs_order
        self.needs_stale_changes = given.needs_stale_changes
        self.session = session.on(Address.of(replace(context, url=given.url)))
        self._context = context
        self._given = given

    @cached_property
    def table(self) -> Table:
        """As of its last check."""
        with self.naming_errors():
            return self._describe()

    @cached_property
    def parents(self) -> list[str]:
        """The tables that its foreign keys refer to, named as by `Address.name`."""
        found = self.session.run(
            'SELECT DISTINCT referenced_table_schema, referenced_table_name FROM information_schema.key_column_usage '
            f'WHERE {self._in_catalog} AND referenced_table_name IS NOT NULL'
        )
        return [f'{quote(database)}.{quote(table)}' for database, table in found]

    @property
    def is_visible(self) -> bool:
        return bool(self.session.run(f'SELECT 1 FROM information_schema.tables WHERE {self._in_catalog}'))

    @property
    def _in_catalog(self) -> str:
        address = self.session.address
        return f'table_schema = {literal(address.database)} AND table_name = {literal(address.table)}'

    @property
    def invalid_dates(self) -> InvalidDates:
        return InvalidDates(self._given.options.get('zeroDates') == 'null', self.table.key)

    @property
    def read_columns(self) -> frozenset[str] | None:
        """In lower case, the columns whose migrations matter. None is all, since any may feed a generated one."""
        if self._given.read_columns is None:
            return None
        read = frozenset(name.lower() for name in (*self._given.read_columns, *self.table.key))
        generated = {column.name.lower() for column in self.table.columns if column.is_generated}
        return None if read & generated else read

    def check(self) -> None:
        """Describe it again, and check that it can be read."""
        name, stored = self.session.address.name, self._given.stored
        with self.naming_errors():
            table = self.table = self._describe()
            # The catalog lists only the columns on which the user has a privilege.
            self.session.run(f'SELECT * FROM {name} LIMIT 0')
            if not self._context.follow:
                return
            check_table(self.session, table)
            if stored and table.key != stored['key']:
                raise ConnectorError(f'the key of {name} is now ({", ".join(table.key)}); run the job with --restart')

    def hold(self) -> None:
        """Make its migrations wait until the session's transaction ends, so that its columns stay as checked."""
        with self.naming_errors():
            self.session.run(f'SELECT 1 FROM {self.session.address.name} LIMIT 0')
        self.check()

    def rows(self, left_out: Collection[tuple[Any, ...]], takes_columns: bool) -> Iterator[list[Row] | Columns]:
        with self.naming_errors():
            yield from select_rows(self.session, self.table, self.invalid_dates, left_out, takes_columns)

    def estimate(self) -> tuple[int, int]:
        """Its rows and bytes, by the server's statistics."""
        query = f'SELECT table_rows, data_length FROM information_schema.tables WHERE {self._in_catalog}'
        found = self.session.run(query)
        rows, size = found[0] if found else (None, None)
        return int(rows or 0), int(size or 0)

    @contextmanager
    def naming_errors(self) -> Iterator[None]:
        try:
            yield
        except Exception as raised:
            error = raised if isinstance(raised, ConnectorError) else classify(raised, self.session.address, 'SELECT')
            if error is None:
                raise
            if not isinstance(error, Unavailable):
                error.table = self.url
            raise error from None

    def _describe(self) -> Table:
        name = self.session.address.name
        deadline = time.monotonic() + MISSING_SECONDS
        while not (table := describe(self.session)):
            if not self._given.stored:
                raise ConnectorError(f'the table {name} does not exist; correct the URL, or create the table')
            # A migration may be about to give the name to another table.
            problem = f'the table {name} no longer exists; create it again, or stop the job'
            if len(self._context.tables) == 1:
                raise TemporaryError(problem)
            if time.monotonic() >= deadline:
                raise ConnectorError(problem)
            time.sleep(LOOK_AGAIN_SECONDS)
        return table
