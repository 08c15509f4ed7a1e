"""The state of a running query, with its changelog and snapshots.

The state is a set of *stores*, DuckDB tables of weighted rows (`stores.py`), and a `Progress`. `checkpoint` gives the
next *entry* of the changelog, `snapshot` gives the whole state in *pieces*, and `restore` reads both. A *flush* is the
update of the results. The *slack* is the number of superfluous rows that a store may have before it is compacted.

1. A step ends with each flush and each checkpoint. An entry has the rows of the steps since the previous one.
2. Weights must not be added twice, so `restore` skips an entry whose steps it has, and refuses a gap.
3. Dropping dead rows and merging never change what a store means, so neither is logged.
4. Stores are only appended to between compactions and merges. So a snapshot pins their tables, and copies nothing.
5. The rows of a large flush are logged in parts, one with each entry. Until the last, entries and snapshots describe
   the state as if the flush had not run, and `restore` keeps its rows aside. After a crash it simply runs again.

An entry or piece is the length of its header (4 bytes, little-endian), the header as JSON, and for each store a Parquet
file or a few lines (`row_texts.py`). The header names the version and the hashing of DuckDB,
where they differ from those of 2.0.0 (`rehashing.py`).
"""

from __future__ import annotations

import json
import weakref
from collections import Counter
from collections.abc import Generator, Iterator
from contextlib import AbstractContextManager, contextmanager
from functools import partial
from itertools import groupby
from typing import Any, NamedTuple

from ..._system import cores
from ..duckdb.database import Database
from ..duckdb.errors import SqlError
from ..duckdb.hashing import ORIGINAL, Hasher, own_hasher
from ..duckdb.kept_plans import CREATE_SEQUENCES
from ..duckdb.text import variable
from ..plan import FIRST_VERSION, RESULT, Plan
from ..read.input_formats import THREADS_MAX
from . import row_texts
from .indexes import Indexes
from .progress import LargeFlush, Progress, TableProgress
from .rehashing import Rehashing
from .stores import Rehash, StoredRows

PIECE_BYTES = 4 << 20
_FIRST_PIECE_ROWS = 4096
_PIECE_ROWS_MAX = 1 << 20
# Input waits while a piece is written, for about 10 ms. Between large batches, such pieces would come too slowly.
_PIECE_ROWS_BETWEEN_SMALL_CHANGES = 1 << 16
# The rows of a row group, in DuckDB's tables and in its files. Threads share stored rows in such groups.
GROUP_ROWS = 122_880
# Only a flush looks up rows, and it lets many die. Until then the slack is larger by this factor.
_SLACK_BETWEEN_FLUSHES = 25
# And by this one where the next flush will drop most rows anyway, once flushes have begun.
_SLACK_OF_DYING_ROWS = 4
# A join pairs each change with all unmerged versions of its key, so a small store with hot keys must not use up its
# slack. Each merge makes DuckDB plan all statements again, so these stores are merged together, after so many steps.
MERGE_STEPS = 128
_MERGE_SLACK_ROWS = 500
# Counting the rows that the clock has passed reads all of them.
_EXPIRY_CHECK_MICROSECONDS = 60_000_000
# Restoring an entry of the changelog takes as long as restoring so many rows.
_ROWS_PER_ENTRY = 10_000
# A kept plan checks each row that was added since it was made, so it is made again after so many.
_ROWS_PER_PLAN = 100_000
# Precedes the name of a store for the rows of a large flush (5).
_STAGED = '+'
# Precedes the name of a store whose rows are lines.
_LINES = '='


class _RowRange(NamedTuple):
    """The rows of a store that belong in a snapshot."""

    name: str
    start: int
    end: int
    condition: str


class StoredForm(NamedTuple):
    """How the entries of a state are marked, and how those from another library are read."""

    fingerprint: str
    rehashing: Rehashing


class State:
    def __init__(self, database: Database, plan: Plan, slack: int, form: StoredForm | None = None) -> None:
        database.run(CREATE_SEQUENCES)
        self._database = database
        self.stores = {layout.name: StoredRows(database, layout, plan.needs_order) for layout in plan.running_stores()}
        self.indexes = Indexes(database, self.stores, plan.lookups)
        self.progress = Progress([TableProgress() for _ in plan.inputs])
        self._layouts = {layout.name: layout for layout in plan.running_stores()}
        self._plan_fingerprint, self.rehashing = form or StoredForm(plan.fingerprint, Rehashing(plan))
        self._slack = slack
        self._logged_progress = self.progress.copy()
        self._unlogged: Counter[str] = Counter()  # rows, by store
        # By store, what `restore` has yet to load, each with whether it is lines, and with its library.
        self._unloaded: dict[str, list[tuple[bool, Hasher, memoryview]]] = {}
        self._snapshots: weakref.WeakSet[Generator[bytes]] = weakref.WeakSet()
        self._restored_pieces = 0
        self._next_expiry_check = 0
        self._next_merge = MERGE_STEPS
        self._added_rows = 0  # including those that were restored, and those that have since been dropped
        self.large_flush: LargeFlush | None = None  # until it is logged (5)
        self._staged_step: int | None = None  # of the large flush whose rows `restore` has kept aside

    def added(self, store: str, count: int) -> None:
        if count:
            self.stores[store].count += count
            self._added_rows += count
            self._unlogged[store] += count
            self.indexes.note_added(store, count)
            self.cause(store)

    @property
    def has_compact_log(self) -> bool:
        """Whether the whole changelog takes less than twice as long to restore as the stored rows."""
        cost = self._added_rows + _ROWS_PER_ENTRY * self.progress.step
        return cost < 2 * sum(store.count for store in self.stores.values())

    def keeping_plans(self) -> AbstractContextManager[None]:
        """For the statements of a small flush, and those that read its rows."""
        return self._database.keeping_plans(self._added_rows // _ROWS_PER_PLAN)

    def cause(self, cause: str) -> None:
        """Notes an event, or a store with new rows, to which the next flush must react."""
        if cause not in self.progress.causes:
            self.progress.causes.append(cause)

    def compact(self, follows_flush: bool = False) -> None:
        """Shrinks the stores that are due. It waits while a large flush is in progress, which relies on row ids."""
        progress = self.progress
        if self.large_flush or self._staged_step is not None or progress.sent is not None:
            return
        if follows_flush and not progress.has_unlogged_flush:
            self._note_expired()
        is_pinned = self._is_pinned
        values = progress.parameters()
        boundaries = {progress.flushed, progress.logged, progress.step}
        merges = follows_flush and not is_pinned and progress.logged >= max(progress.flushed, self._next_merge)
        if merges:
            self._next_merge = progress.logged + MERGE_STEPS
        self.clear_spent()
        for name, store in self.stores.items():
            has_only_needed_rows = name == RESULT and not progress.released
            if not (has_only_needed_rows or self.is_spent(name, progress)):
                store.compact_if_due(self._slack_of(name, follows_flush, merges), boundaries, values, is_pinned)
                if merges:
                    store.merge_hot_keys(boundaries)
        if not is_pinned:
            self.indexes.move_to_file_if_due()

    def clear_spent(self) -> None:
        """Frees the large stores of which no row is needed any more. A large flush must have been logged."""
        if self._is_pinned:
            return
        for name, store in self.stores.items():
            if store.count > self._slack and self.is_spent(name, self.progress):
                store.clear()

    @property
    def _is_pinned(self) -> bool:
        """Whether a snapshot is reading the tables. A generator has a frame until it has finished (4)."""
        return any(getattr(snapshot, 'gi_frame', None) for snapshot in self._snapshots)

    def _slack_of(self, name: str, follows_flush: bool, merges: bool) -> int:
        store = self.stores[name]
        # Retractions cannot be merged with logged rows until they are logged too.
        may_shrink = store.has_dying_rows or not self.progress.has_unlogged_flush
        if follows_flush and may_shrink and name != RESULT:
            return min(self._slack, _MERGE_SLACK_ROWS) if merges and store.can_merge else self._slack
        slack = self._slack * _SLACK_BETWEEN_FLUSHES
        if store.has_dying_rows and self.progress.flushed:
            slack *= _SLACK_OF_DYING_ROWS
        return slack

    def _note_expired(self) -> None:
        """Rows that the clock has passed die without input, so their stores would never double and be compacted."""
        clock = self.progress.flushed_clock
        if clock is None or clock < self._next_expiry_check:
            return
        self._next_expiry_check = clock + _EXPIRY_CHECK_MICROSECONDS
        values = self.progress.parameters()
        timed = [store for store in self.stores.values() if store.expires_by_clock and store.count > self._slack]
        if any(2 * store.live_count(values) < store.count for store in timed):
            for store in self.stores.values():  # later ones have the retractions of those rows
                store.expect_shrinking()

    def await_compactions(self) -> None:
        """Call this before allowing further optimizers. That setting is global, and a compaction may fail with them."""
        for store in self.stores.values():
            store.await_compaction()

    def cancel_compactions(self) -> None:
        for store in self.stores.values():
            store.cancel_compaction()

    def discard_staged(self) -> None:
        for store in self.stores.values():
            store.end_staging(keeps_rows=False)
        self._staged_step = None

    @contextmanager
    def logged_by_caller(self) -> Iterator[int]:
        """For a change between two entries that the caller repeats on a restore. Gives the step for its new rows."""
        progress = self.progress
        if progress.logged <= progress.flushed:
            progress.logged = progress.step
            progress.step += 1
        yield progress.logged
        self._logged_progress = progress.copy()

    def continue_from(self, progress: Progress) -> None:
        self.progress = progress.copy()
        self._logged_progress = progress.copy()

    def _durable_progress(self) -> Progress:
        return self.large_flush.undone(self.progress) if self.large_flush else self.progress

    def _has_unlogged_changes(self) -> bool:
        return bool(self._unlogged) or self.progress != self._logged_progress

    def checkpoint(self) -> bytes:
        flush = self.large_flush
        if not flush and not self._has_unlogged_changes():
            return b''
        files = self._next_part(flush) if flush else {}
        header = {'since': self.progress.logged}
        if flush:
            header['flush'] = self.progress.flushed
        durable = self._durable_progress()
        for name in sorted(self._unlogged):
            if not self.is_spent(name, durable):
                files.update(self._unlogged_rows(name, durable, flush))
        self.progress.logged = self.progress.step
        self.progress.step += 1
        self._unlogged = Counter()
        self._logged_progress = self.progress.copy()
        return self._framed({**header, 'progress': self._durable_progress().to_json()}, files)

    def _unlogged_rows(self, name: str, durable: Progress, flush: LargeFlush | None) -> dict[str, bytes]:
        store = self.stores[name]
        unlogged = f'step > {variable(durable.logged)}'
        # Lines keep the rows that have died at once, so that the statement need not know the watermarks.
        if store.has_texts and not flush and self._unlogged[name] <= row_texts.ROWS_MAX:
            with self.keeping_plans():
                lines = store.export_lines(unlogged)
            if len(lines) <= row_texts.BYTES_MAX:
                return {_LINES + name: lines}
        with self._database.at_least(self.threads_to_copy(self._unlogged[name])):
            return {name: store.export(f'{unlogged} AND {_apart_from(flush, name)}', durable.parameters())}

    def threads_to_copy(self, rows: int) -> int:
        """Copying stored rows keeps their order, so it uses several cores even if the query has a single thread."""
        return 1 if self._database.is_short_of_memory else min(cores(), THREADS_MAX, rows // GROUP_ROWS)

    def _next_part(self, flush: LargeFlush) -> dict[str, bytes]:
        files = {}
        for name, rows in flush.rows.items():
            if rows.has_parts:
                start = rows.logged
                rows.logged = min(rows.end, rows.logged + rows.rows_per_part)
                with self._database.at_least(self.threads_to_copy(rows.logged - start)):
                    data = self.stores[name].export(_between(start, rows.logged), self.progress.parameters())
                files[_STAGED + name] = data
                break
        if not any(rows.has_parts for rows in flush.rows.values()):
            self.large_flush = None
        return files

    def is_spent(self, store: str, progress: Progress) -> bool:
        """Whether it is known without a statement that no row of a store is needed any more."""
        if store == RESULT:
            return not progress.unreleased
        if all(table.had_ended for table in progress.tables) and not progress.causes:
            return True
        return self.stores[store].is_transient and store not in progress.causes

    def snapshot(self) -> Iterator[bytes]:
        if self._has_unlogged_changes():
            raise RuntimeError('a snapshot must directly follow a checkpoint')
        self.rehashing.check_current()
        flush = self.large_flush
        progress = self._durable_progress()
        ranges = [
            _RowRange(name, 0, store.count, _apart_from(flush, name))
            for name, store in self.stores.items()
            if not self.is_spent(name, progress)
        ]
        header: dict[str, Any] = {}
        if flush:
            header['flush'] = self.progress.flushed
            for name, rows in flush.rows.items():
                ranges.append(_RowRange(_STAGED + name, rows.start, rows.logged, 'true'))
        pieces = self._pieces(header, progress.to_json(), ranges, progress.parameters())
        self._snapshots.add(pieces)
        return pieces

    def _pieces(
        self,
        header: dict[str, Any],
        progress: dict[str, Any],
        ranges: list[_RowRange],
        values: dict[str, str],
    ) -> Generator[bytes]:
        number = 0
        for name, start, count, condition in ranges:
            store = self.stores[name.removeprefix(_STAGED)]
            rows = _FIRST_PIECE_ROWS
            while start < count:
                if store.has_small_changes:
                    rows = min(rows, _PIECE_ROWS_BETWEEN_SMALL_CHANGES)
                end = min(count, start + rows)
                data = store.export(f'{_between(start, end)} AND {condition}', values)
                start = end
                rows = _next_piece_rows(rows, len(data))
                if data:
                    yield self._framed({**header, 'piece': number}, {name: data})
                    number += 1
        # The progress comes last, so that no entry can be applied to half of a snapshot.
        yield self._framed({**header, 'piece': number, 'progress': progress}, {})

    def _framed(self, header: dict[str, Any], files: dict[str, bytes]) -> bytes:
        sizes = {name: len(data) for name, data in files.items() if data}
        if sizes:
            header = {**header, **_described(own_hasher(self._database))}
        head = json.dumps({**header, 'plan': self._fingerprint(header), 'sizes': sizes}, separators=(',', ':')).encode()
        return b''.join([len(head).to_bytes(4, 'little'), head, *files.values()])

    def _fingerprint(self, header: dict[str, Any]) -> str:
        """That of the plan, and the hashing if the header names one."""
        return self._plan_fingerprint + str(header.get('hashing', ''))

    def rehash(self, store: str, hasher: Hasher) -> Rehash:
        """Gives rows from that library the hashes of this one."""
        return partial(self.rehashing.rows, self._database, self._layouts[store], hasher)

    def restore(self, data: bytes) -> None:
        """Entries that come in one call are loaded together, which is much faster."""
        rest = memoryview(data)
        progress = self.progress
        while rest:
            start = 4 + int.from_bytes(rest[:4], 'little')
            if start > len(rest):
                raise SqlError('cannot restore the query: its stored state is truncated')
            header = json.loads(bytes(rest[4:start]))
            end = start + sum(header['sizes'].values())
            if end > len(rest):
                raise SqlError('cannot restore the query: its stored state is truncated')
            if self._is_next(header):
                self._apply(header, rest[start:end])
            rest = rest[end:]
        self._load()
        if self.progress is not progress:
            self._logged_progress = self.progress.copy()
            self.compact()

    def _load(self) -> None:
        for name, unloaded in self._unloaded.items():
            store = self.stores[name]
            count = self.stores[name].count
            for (are_lines, hasher), run in groupby(unloaded, key=lambda export: export[:2]):
                load = store.load_lines if are_lines else store.load
                load(*(data for _, _, data in run), rehash=self.rehash(name, hasher))
            self._added_rows += store.count - count
        self._unloaded = {}

    def _is_next(self, header: dict[str, Any]) -> bool:
        """False for an entry that has been applied already. Raises SqlError for one that is out of order (2)."""
        is_known = 'piece' not in header and header['progress']['logged'] <= self.progress.logged
        if header['plan'] != self._fingerprint(header) and not is_known:  # a known entry may have narrower types
            raise SqlError('cannot restore the query: the stored state belongs to another query or other column types')
        if 'piece' in header:
            if header['piece'] != self._restored_pieces or self.progress.logged:
                raise SqlError('cannot restore the query: the pieces of its snapshot are out of order')
            self._restored_pieces = 0 if 'progress' in header else self._restored_pieces + 1
            return True
        if self._restored_pieces or header['since'] > self.progress.logged:
            raise SqlError('cannot restore the query: a part of its stored state is missing')
        return not is_known

    def _apply(self, header: dict[str, Any], files: memoryview) -> None:
        if header.get('flush') != self._staged_step:
            self.discard_staged()
            self._staged_step = header.get('flush')
        hasher = Hasher(header.get('hashing', ORIGINAL), header.get('duckdb', FIRST_VERSION))
        for name, size in header['sizes'].items():
            if name.startswith(_STAGED):
                staged = name.removeprefix(_STAGED)
                self.stores[staged].stage(files[:size], self.rehash(staged, hasher))
            else:
                unloaded = self._unloaded.setdefault(name.removeprefix(_LINES), [])
                unloaded.append((name.startswith(_LINES), hasher, files[:size]))
            files = files[size:]
        if progress := header.get('progress'):
            self.progress = Progress.from_json(progress)
            if self._staged_step == self.progress.flushed:
                self._load()
                for store in self.stores.values():
                    store.end_staging(keeps_rows=True)
                self._staged_step = None


def _described(hasher: Hasher) -> dict[str, str]:
    members = {}
    if hasher.hashing != ORIGINAL:
        members['hashing'] = hasher.hashing
    if hasher.version != FIRST_VERSION:
        members['duckdb'] = hasher.version
    return members


def _next_piece_rows(rows: int, size: int) -> int:
    """Aims at `PIECE_BYTES` after a piece of `rows` rows and `size` bytes, but grows at most fourfold."""
    fitting_rows = rows * PIECE_BYTES // max(size, 1)
    return max(1, min(4 * rows, fitting_rows, _PIECE_ROWS_MAX))


def _between(start: int, end: int) -> str:
    return f'rowid >= {start} AND rowid < {end}'


def _apart_from(flush: LargeFlush | None, store: str) -> str:
    """A condition for the rows of a store that the large flush has not added."""
    rows = flush.rows.get(store) if flush else None
    return f'NOT ({_between(rows.start, rows.end)})' if rows else 'true'
