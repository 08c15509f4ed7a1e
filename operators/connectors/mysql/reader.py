"""Reads a table: a copy of its rows, then its changes, and another copy whenever the log lacks a change.

A copy takes no lock that blocks a writer:

1. Note a position in the log up to which every transaction is visible.
2. Start a consistent snapshot. It sees those transactions, and perhaps some later ones.
3. Read the log from that position to its end, which includes all of the later ones. Keep the last version of each
   row that has changed.
4. Read the snapshot, but take those rows from the log. The result is the table as it was at the end of step 3.
"""

from __future__ import annotations

import time
from collections.abc import Generator, Iterator
from contextlib import closing
from typing import Any, Optional

from rainstorm.connectors import ConnectorError, Context, Idle, Records, SourceInfo, TemporaryError

from .binlog.changes import Gap, TableLog
from .binlog.history import check_history
from .binlog.position import Position, visible_position
from .binlog.stream import check_access
from .catalog import Table, describe
from .follower import follow
from .requirements import check_server, check_table
from .session import YEAR_SECONDS, Session
from .table_copy import TableCopy, is_copying
from .table_rows import CHUNK_ROWS, select_rows
from .values import InvalidDates, Row

# The last position of a table that is read once.
ENDED = 'ended'
# How often a snapshot is started before the job waits, if migrations keep getting in its way.
SNAPSHOT_TRIES = 5
# Copies are a load on the server, so a cause that keeps coming back fails the job.
COPIES_MAX = 3
COPIES_SECONDS = 3600

Versions = dict[tuple[Any, ...], Optional[Row]]


class Reader:
    def __init__(self, context: Context) -> None:
        self._context = context
        self._session = Session(context)
        self._session.run('SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ')
        self._session.run(f'SET SESSION wait_timeout = {YEAR_SECONDS}')
        self._copy_times: list[float] = []

    def check(self) -> SourceInfo:
        table = self._checked_table()
        if self._context.follow:
            check_access(self._context, self._session)
        return SourceInfo(table.types, table.key, stored={'key': table.key})

    def read(self, stored: Any) -> Iterator[Records | Idle]:
        if not self._context.follow:
            if stored != ENDED:
                yield from self._read_once(stored)
            return
        if stored is None or is_copying(stored):
            position = yield from self._copy(stored)
        else:
            position = Position.load(stored)
            check_server(self._session)
            check_history(self._context, self._session, position)
        while True:
            with closing(self._log(self._table(), position)) as log:
                gap = yield from follow(log, self._session)
            self._note_gap(gap)
            position = yield from self._copy(position.store())

    def close(self) -> None:
        self._session.close()

    def _table(self) -> Table:
        table = describe(self._session)
        if table:
            return table
        name = self._session.address.name
        if self._context.stored:
            # A migration may be about to give the name to another table.
            raise TemporaryError(f'the table {name} no longer exists; create it again, or stop the job')
        raise ConnectorError(f'the table {name} does not exist; correct the URL, or create the table')

    def _checked_table(self) -> Table:
        table = self._table()
        # The catalog lists only the columns on which the user has a privilege.
        self._session.run(f'SELECT * FROM {self._session.address.name} LIMIT 0')
        if self._context.follow:
            check_server(self._session)
            check_table(self._session, table)
            if self._context.stored and table.key != self._context.stored['key']:
                problem = f'the key of {self._session.address.name} is now ({", ".join(table.key)})'
                raise ConnectorError(f'{problem}; run the job with --restart')
        return table

    def _invalid_dates(self, table: Table) -> InvalidDates:
        return InvalidDates(self._context.options.get('zeroDates') == 'null', table.key)

    def _log(self, table: Table, position: Position) -> TableLog:
        return TableLog(self._context, self._session, table, position, self._invalid_dates(table))

    def _note_gap(self, gap: Gap) -> None:
        problem = f'the binary log lacks changes of {self._session.address.name}, because {gap.cause}'
        if gap.remedy:
            now = time.monotonic()
            self._copy_times = [then for then in self._copy_times if now - then < COPIES_SECONDS] + [now]
            if len(self._copy_times) > COPIES_MAX:
                raise ConnectorError(f'{problem}, and the table has been copied {COPIES_MAX} times; {gap.remedy}')
        self._context.warn(f'{problem}; the job copies the table again')

    def _read_once(self, start: Any) -> Iterator[Records]:
        table = self._checked_table()
        with closing(TableCopy(table.types)) as copy:
            copy.fill(select_rows(self._session, table, self._invalid_dates(table)))
            yield from copy.records(start, ENDED)

    def _copy(self, start: Any) -> Generator[Records, None, Position]:
        table, position, versions = self._start_snapshot()
        rows = select_rows(self._session, table, self._invalid_dates(table))
        with closing(TableCopy(table.types)) as copy:
            copy.fill(_with_versions(rows, versions, table.key))
            self._session.run('COMMIT')
            yield from copy.records(start, position.store())
        return position

    def _start_snapshot(self) -> tuple[Table, Position, Versions]:
        """Steps 1 to 3. The session is then in the snapshot's transaction."""
        for _ in range(SNAPSHOT_TRIES):
            self._checked_table()
            position = visible_position(self._session)
            self._session.run('START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY')
            # Reading the table makes migrations wait until the commit, so its columns cannot change from here on.
            self._session.run(f'SELECT 1 FROM {self._session.address.name} LIMIT 1')
            table = self._checked_table()
            with closing(self._log(table, position)) as log:
                versions = _last_versions(log, table)
            if not isinstance(versions, Gap):
                return table, position, versions
            gap = versions
            self._session.run('COMMIT')
        raise TemporaryError(f'cannot take a snapshot, because {gap.cause}; {gap.remedy or "let the migrations end"}')


def _last_versions(log: TableLog, table: Table) -> Versions | Gap:
    """The rows that change up to the log's present end, by their key. A deleted row is None."""
    versions: Versions = {}
    key = table.key
    for transaction in log.transactions(waits=False):
        if isinstance(transaction, Gap):
            return transaction
        for columns, changes, _ in transaction.parts() if transaction else ():
            if columns != table.types:
                return Gap('the table was altered')
            for op, before, after in changes:
                if op == 'truncate':
                    return Gap('the table was truncated')
                if before:
                    versions[tuple(before[name] for name in key)] = None
                if after:
                    versions[tuple(after[name] for name in key)] = dict(after)
    return versions


def _with_versions(chunks: Iterator[list[Row]], versions: Versions, key: list[str]) -> Iterator[list[Row]]:
    for rows in chunks:
        yield [row for row in rows if tuple(row[name] for name in key) not in versions] if versions else rows
    changed = [row for row in versions.values() if row]
    for start in range(0, len(changed), CHUNK_ROWS):
        yield changed[start : start + CHUNK_ROWS]
