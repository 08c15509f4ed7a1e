"""The state of a running query, with its changelog and snapshots.

1. A step ends with each flush and each checkpoint. An entry has the rows of the steps since the previous one.
2. Weights must not be added twice, so `restore` skips an entry whose steps it has, and refuses a gap.
3. Dropping dead rows and merging never change what a store means, so neither is logged.
4. Stores are only appended to between compactions. A snapshot therefore postpones compaction, and copies nothing.

An entry or piece is the length of its header (4 bytes, little-endian), the header as JSON, and Parquet files.
"""

from __future__ import annotations

import copy
import json
import weakref
from collections.abc import Generator, Iterator
from dataclasses import asdict, dataclass, field
from typing import Any

from .database import Database
from .errors import SqlError
from .event_time import BEFORE, NOW
from .plan import RESULT, START, Plan
from .stores import StoredRows

PIECE_BYTES = 4 << 20
_FIRST_PIECE_ROWS = 4096


@dataclass
class TableProgress:
    """Times are in microseconds."""

    watermark: int | None = None
    has_ended: bool = False
    # The same two at the last flush.
    flushed_watermark: int | None = None
    had_ended: bool = False
    # The highest event time of each split.
    highest: dict[str, int] = field(default_factory=dict)
    # For a changing table, the position of the next change, and of the first one after an unflushed truncation.
    position: int = 0
    cut: int = -1


@dataclass
class Progress:
    """The state apart from the stores."""

    tables: list[TableProgress]
    step: int = 1
    # The last step that was flushed, that is in the changelog, and whose results were handed out.
    flushed: int = 0
    logged: int = 0
    released: int = 0
    # What has happened since the last flush.
    causes: list[str] = field(default_factory=lambda: [START])
    # Rows added to the result's store and not handed out.
    unreleased: int = 0

    def parameters(self) -> dict[str, str]:
        values = {'flushed': str(self.flushed), 'released': str(self.released)}
        for n, table in enumerate(self.tables):
            values[f'position{n}'], values[f'cut{n}'] = str(table.position), str(table.cut)
            clocks = (NOW, table.watermark, table.has_ended), (BEFORE, table.flushed_watermark, table.had_ended)
            for when, watermark, has_ended in clocks:
                values[f'{when}.watermark{n}'] = f'({"NULL" if watermark is None else watermark})::BIGINT'
                values[f'{when}.ended{n}'] = str(has_ended)
        return values


class State:
    def __init__(self, database: Database, plan: Plan, slack: int) -> None:
        self.stores = {layout.name: StoredRows(database, layout) for layout in plan.stores}
        self.progress = Progress([TableProgress() for _ in plan.inputs])
        self._fingerprint, self._slack = plan.fingerprint, slack
        self._logged_progress = copy.deepcopy(self.progress)
        self._unlogged: set[str] = set()
        self._snapshots: weakref.WeakSet[Generator[bytes, None, None]] = weakref.WeakSet()
        self._restored_pieces = 0

    def added(self, store: str, count: int) -> None:
        if count:
            self.stores[store].count += count
            self._unlogged.add(store)
            self.cause(store)

    def cause(self, cause: str) -> None:
        if cause not in self.progress.causes:
            self.progress.causes.append(cause)

    def compact(self) -> None:
        progress = self.progress
        if not any(getattr(one, 'gi_frame', None) for one in self._snapshots):
            values = progress.parameters()
            for store in self.stores.values():
                store.compact_if_due(self._slack, {progress.flushed, progress.logged, progress.step}, values)

    def _has_unlogged_changes(self) -> bool:
        return bool(self._unlogged) or self.progress != self._logged_progress

    def checkpoint(self) -> bytes:
        if not self._has_unlogged_changes():
            return b''
        progress, since, values = self.progress, self.progress.logged, self.progress.parameters()
        names = [name for name in sorted(self._unlogged) if not self._is_spent(name)]
        files = {name: self.stores[name].export(f'step > {since}', values) for name in names}
        progress.logged, progress.step = progress.step, progress.step + 1
        self._unlogged, self._logged_progress = set(), copy.deepcopy(progress)
        return self._framed({'since': since, 'progress': asdict(progress)}, files)

    def _is_spent(self, store: str) -> bool:
        """Whether it is known without a statement that all rows of a store are dead."""
        if store == RESULT:
            return not self.progress.unreleased
        return self.stores[store].is_transient and store not in self.progress.causes

    def snapshot(self) -> Iterator[bytes]:
        if self._has_unlogged_changes():
            raise RuntimeError('a snapshot must directly follow a checkpoint')
        counts = {name: store.count for name, store in self.stores.items()}
        pieces = self._pieces(asdict(self.progress), counts, self.progress.parameters())
        self._snapshots.add(pieces)
        return pieces

    def _pieces(
        self, progress: dict[str, Any], counts: dict[str, int], values: dict[str, str]
    ) -> Generator[bytes, None, None]:
        number = 0
        for name, count in counts.items():
            start, rows = 0, _FIRST_PIECE_ROWS
            while start < count:
                end = min(count, start + rows)
                data = self.stores[name].export(f'rowid >= {start} AND rowid < {end}', values)
                start, rows = end, max(1, min(4 * rows, rows * PIECE_BYTES // max(len(data), 1), 1 << 20))
                if data:
                    yield self._framed({'piece': number}, {name: data})
                    number += 1
        # The progress comes last, so that no entry can be applied to half of a snapshot.
        yield self._framed({'piece': number, 'progress': progress}, {})

    def _framed(self, header: dict[str, Any], files: dict[str, bytes]) -> bytes:
        sizes = {name: len(data) for name, data in files.items() if data}
        head = json.dumps({**header, 'plan': self._fingerprint, 'sizes': sizes}, separators=(',', ':')).encode()
        return b''.join([len(head).to_bytes(4, 'little'), head, *files.values()])

    def restore(self, data: bytes) -> None:
        rest = memoryview(data)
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

    def _is_next(self, header: dict[str, Any]) -> bool:
        if header['plan'] != self._fingerprint:
            raise SqlError('cannot restore the query: the stored state belongs to another query or other column types')
        if 'piece' in header:
            if header['piece'] != self._restored_pieces or self.progress.logged:
                raise SqlError('cannot restore the query: the pieces of its snapshot are out of order')
            self._restored_pieces = 0 if 'progress' in header else self._restored_pieces + 1
            return True
        if self._restored_pieces or header['since'] > self.progress.logged:
            raise SqlError('cannot restore the query: a part of its stored state is missing')
        return bool(header['progress']['logged'] > self.progress.logged)

    def _apply(self, header: dict[str, Any], files: memoryview) -> None:
        for name, size in header['sizes'].items():
            self.stores[name].load(files[:size])
            files = files[size:]
        if progress := header.get('progress'):
            self.progress = Progress(**{**progress, 'tables': [TableProgress(**one) for one in progress['tables']]})
            self._logged_progress = copy.deepcopy(self.progress)
            self.compact()
