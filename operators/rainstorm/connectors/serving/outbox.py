"""The queue between a source, which runs ahead in the main thread, and the thread that answers the engine.

A *run* is one `Records` or `TableRecords`, and has a *share* of lines for each table that it names. A *notice*
says that a split is idle or has ended, or how far a copy is.

1. An answer has whole runs only, because only their ends have positions.
2. An answer that could end between two transactions does. Otherwise a busy source might never seem to end one.
3. A `wait` is answered as soon as a `take` would give anything new.
4. An idle notice between two runs of its split is outdated, and is dropped. A trickle has one after each run, so a job
   that has fallen behind would otherwise get one transaction at a time, and never catch up.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Mapping, Sequence
from threading import Condition
from typing import Any, NamedTuple

from ..source import BadRecord
from .session import Head, Session

QUEUED_RUNS = 10_000
QUEUED_BYTES = 8 << 20
ANSWER_BYTES = 2 << 20


class Share(NamedTuple):
    """`table` is an index into the source's tables. With `groups`, `text` has Parquet files of these rows and bytes."""

    text: bytes
    size: int
    table: int = 0
    is_snapshot: bool = False
    columns: Mapping[str, str] | None = None
    bad: Sequence[BadRecord] = ()
    new_fields: Sequence[str] = ()
    groups: Sequence[tuple[int, int]] = ()


class Run(NamedTuple):
    """`position` is frozen, since the source may change it in place later. `transaction` is `open`, `ended` or None."""

    shares: Sequence[Share]
    position: Any
    split: str | None = None
    transaction: str | None = None
    lag: int | None = None
    committed_at: float | None = None
    # How many transactions have ended up to here, if a reader needs their order.
    commits: int | None = None
    stale_since: Mapping[str, int] | None = None


class Outbox:
    """`saved` gives the text of a frozen position.

    Attributes:
        changed: Is notified when there is room again, a position is committed, or the source has to close.
        on_change: Is called at those times too, in the answering thread.
        is_closing: The engine will take nothing more.
    """

    def __init__(self, session: Session, saved: Callable[[Any], str]) -> None:
        self.changed = Condition()
        self.on_change: Callable[[], object] = lambda: None
        self.is_closing = False
        self._session = session
        self._saved = saved
        self._queue: deque[Run | Head] = deque()
        self._bytes = 0
        self._committed: str | None = None
        self._is_awaited = False
        self._has_ended = False
        self._failure: Head | None = None

    @property
    def has_room(self) -> bool:
        return len(self._queue) < QUEUED_RUNS and self._bytes < QUEUED_BYTES

    @property
    def has_commit(self) -> bool:
        return self._committed is not None

    def take_commit(self) -> str | None:
        """The newest committed position, once."""
        with self.changed:
            committed, self._committed = self._committed, None
        return committed

    def put(self, item: Run | Head) -> None:
        with self.changed:
            self._queue.append(item)
            if isinstance(item, Run):
                for share in item.shares:
                    self._bytes += len(share.text)
            if self._is_awaited:
                self._wake_engine()

    def end(self, failure: Head | None = None) -> None:
        """The engine gets this after the queued items."""
        with self.changed:
            self._has_ended, self._failure = True, failure
            if self._is_awaited:
                self._wake_engine()

    def answer_all(self) -> None:
        """The answering thread."""
        while not self.is_closing:
            frame = self._session.connection.read()
            head: Head = {'kind': 'close'} if frame is None else frame[0]
            with self.changed:
                if head['kind'] == 'take':
                    self._answer_take(head['most'])
                elif head['kind'] == 'wait':
                    self._is_awaited = True
                    if self._queue or self._has_ended:
                        self._wake_engine()
                elif head['kind'] == 'committed':
                    self._committed = head['position']
                else:
                    self.is_closing = True
                self.changed.notify()
            self.on_change()

    def _wake_engine(self) -> None:
        self._is_awaited = False
        self._session.answer('ready')

    def _answer_take(self, most: int) -> None:
        notices = []
        while self._queue and not isinstance(self._queue[0], Run):
            notices.append(self._queue.popleft())
        runs = self._take_runs(most)
        if self._failure is not None and not runs:
            return self._session.answer('raised', **self._failure)
        if not runs:
            return self._session.answer('taken', notices=notices, run=None, ended=self._has_ended)
        by_table: dict[int, list[Share]] = {}
        for run in runs:
            for share in run.shares:
                by_table.setdefault(share.table, []).append(share)
        text = b''.join([share.text for shares in by_table.values() for share in shares])
        self._bytes -= len(text)
        last = runs[-1]
        taken = {
            'shares': list(map(_joined, by_table.values())),
            'position': self._saved(last.position),
            'split': last.split,
            'transaction': last.transaction,
            'lag': last.lag,
            'committedAt': last.committed_at,
            'commits': last.commits,
            'staleSince': last.stale_since,
        }
        self._session.answer('taken', text, notices=notices, run=taken, ended=False)

    def _take_runs(self, most: int) -> list[Run]:
        """The first run, and as many like it as fit (1, 2, 4)."""
        runs: list[Run] = []
        firsts: dict[int, Share] = {}
        count = size = 0
        last = whole = 0  # the lengths of the queue up to the last run, and up to the last end of a transaction
        for length, item in enumerate(self._queue, 1):
            if not isinstance(item, Run):
                if runs and item == {'kind': 'idle', 'split': runs[0].split}:
                    continue
                break
            is_alike = not runs or item.split == runs[0].split
            for share in item.shares:
                count, size = count + share.size, size + len(share.text)
                first = firsts.get(share.table)
                if first is None:
                    firsts[share.table] = share
                elif not _continues(first, share):
                    is_alike = False
            if runs and (count > most or size > ANSWER_BYTES or not is_alike):
                break
            runs.append(item)
            last = length
            if item.transaction != 'open':
                whole = length
        taken = [self._queue.popleft() for _ in range(whole or last)]
        return [item for item in taken if isinstance(item, Run)]


def _continues(first: Share, share: Share) -> bool:
    is_alike = (share.is_snapshot, bool(share.groups)) == (first.is_snapshot, bool(first.groups))
    return is_alike and share.columns is None


def _joined(shares: Sequence[Share]) -> Head:
    """Describes the consecutive shares of one table."""
    return {
        'table': shares[0].table,
        'count': sum([share.size for share in shares]),
        'bytes': sum([len(share.text) for share in shares]),
        'groups': [{'rows': rows, 'bytes': size} for share in shares for rows, size in share.groups],
        'isSnapshot': shares[0].is_snapshot,
        'columns': shares[0].columns,
        'newFields': [name for share in shares for name in share.new_fields],
        'rejected': [record._asdict() for share in shares for record in share.bad],
    }
