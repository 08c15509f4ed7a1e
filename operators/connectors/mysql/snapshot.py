"""Copies tables as they were at one moment, with no lock that blocks a writer.

For followed tables, that moment must be a known place in the log:

1. Note a position in the log up to which every transaction is visible.
2. Start a consistent snapshot. It sees those transactions, and perhaps some later ones.
3. Read the log from that position to its end, which includes all of the later ones. Keep the last version of each
   row that has changed.
4. Read the snapshot, but take those rows from the log. The result is the tables as they were at the end of step 3.
"""

from __future__ import annotations

from collections.abc import Generator, Iterator, Mapping, Sequence
from contextlib import closing
from itertools import chain
from tempfile import TemporaryFile
from typing import IO, Any

from rainstorm.connectors import Context, CopyProgress, TableRecords, TemporaryError

from .binlog.changes import Gap, TableLog
from .binlog.position import Position, visible_position
from .member import Member
from .requirements import check_server
from .session import Session
from .table_copy import TableCopy
from .table_rows import CHUNK_ROWS
from .values import Row

# The last position of tables that are read once.
ENDED = 'ended'
# How often a snapshot is started before the job waits, if migrations keep getting in its way.
SNAPSHOT_TRIES = 5

Versions = dict[tuple[Any, ...], Row | None]


def read_once(session: Session, members: Sequence[Member], stored: Any) -> Iterator[TableRecords | CopyProgress]:
    """One transaction. It continues after `stored` only if all rows up to there, of all tables, are unchanged."""
    if stored == ENDED:
        return
    estimates = {member.url: member.estimate()[0] for member in members}
    yield from (CopyProgress(url, 0, rows) for url, rows in estimates.items())
    for member in members:
        member.check()
    _begin(session, members)
    with TemporaryFile() as file:
        copied = stored and stored['copied']
        copies: list[TableCopy] = []
        for member in members:
            copies.append(TableCopy(member.url, file, copied, after=copies[-1].digests[-1] if copies else ''))
            yield from _fill(copies[-1], member, {}, estimates[member.url])
        session.run('COMMIT')
        first = next((index for index, copy in enumerate(copies) if copied in copy.digests), 0)
        later = sum(copy.size for copy in copies[first:])
        for member, copy in zip(members[first:], copies[first:]):
            later -= copy.size
            for rows, digest, unread, is_last in copy.chunks(copied, member.is_new):
                has_ended = is_last and copy is copies[-1]
                position = ENDED if has_ended else {'copied': digest}
                columns = {member.url: member.table.types}
                yield TableRecords({member.url: rows}, position, not has_ended, unread + later, columns)


def copy_followed(
    context: Context, session: Session, estimates: Mapping[Member, int], copied: Mapping[str, str], file: IO[bytes]
) -> Generator[CopyProgress, None, tuple[list[TableCopy], Position]]:
    """Copy the tables of `estimates`, which has the rows that each should have. Returns their place in the log too."""
    position, versions = _start(context, session, list(estimates))
    copies = []
    for member, estimate in estimates.items():
        copies.append(TableCopy(member.url, file, copied.get(member.url)))
        yield from _fill(copies[-1], member, versions[member.url], estimate)
    session.run('COMMIT')
    return copies, position


def _begin(session: Session, members: Sequence[Member]) -> None:
    session.run('START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY')
    for member in members:
        member.hold()


def _start(context: Context, session: Session, members: Sequence[Member]) -> tuple[Position, dict[str, Versions]]:
    """Steps 1 to 3. The session is then in the snapshot's transaction."""
    for _ in range(SNAPSHOT_TRIES):
        check_server(session)
        for member in members:
            member.check()
        position = visible_position(session)
        _begin(session, members)
        with closing(TableLog(context, session, members, position)) as log:
            versions = _last_versions(log, members)
        if not isinstance(versions, Gap):
            return position, versions
        gap = versions
        session.run('COMMIT')
    raise TemporaryError(f'cannot take a snapshot, because {gap.cause}; {gap.remedy or "let the migrations end"}')


def _last_versions(log: TableLog, members: Sequence[Member]) -> dict[str, Versions] | Gap:
    """For each table, the rows that change up to the log's present end, by their key. A deleted row is None."""
    versions: dict[str, Versions] = {member.url: {} for member in members}
    tables = {member.url: member.table for member in members}
    for transaction in log.transactions(waits=False):
        if isinstance(transaction, Gap):
            return transaction
        for url, columns, changes, _ in transaction.parts() if transaction else ():
            key = tables[url].key
            if columns != tables[url].types:
                return Gap('a table was altered')
            for op, before, after in changes:
                if op == 'truncate':
                    return Gap('a table was truncated')
                if before:
                    versions[url][tuple(before[name] for name in key)] = None
                if after:
                    versions[url][tuple(after[name] for name in key)] = dict(after)
    return versions


def _fill(copy: TableCopy, member: Member, versions: Versions, estimate: int) -> Iterator[CopyProgress]:
    """Step 4."""
    changed = [row for row in versions.values() if row]
    last = [changed[start : start + CHUNK_ROWS] for start in range(0, len(changed), CHUNK_ROWS)]
    yield from copy.fill(chain(member.rows(versions, copy.takes_columns), last), estimate)
