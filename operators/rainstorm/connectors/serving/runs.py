"""Turns what a source yields into the runs and notices of its outbox."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from ..source import BadRecord, Change, Idle, Records, Source, SplitEnd
from .outbox import Run
from .positions import position_of, text_of
from .record_lines import RecordLines, as_list
from .session import Head


class Runs:
    """`request` is the frame `read`.

    Attributes:
        is_spinning: The last item repeated an `Idle`, so the source should pause before it looks again.
    """

    def __init__(self, source: Source, request: Head) -> None:
        self.is_spinning = False
        self._source = source
        rules = request.get('plainRows', {})
        self._lines = RecordLines(
            wants_changes=request['wantsChanges'],
            follow=source.context.follow,
            skipped=rules.get('skipped', ()),
            refused=rules.get('refused', {}),
        )
        if request['columns'] is not None:
            self._lines.declare(request['columns'])
        if request['from'] is not None:
            self._lines.resume()
        self._has_transactions = source.has_changes or source.has_transactions
        self._has_splits = False
        self._columns: Any = None
        # For each idle split, how many runs there had been at its last `Idle`.
        self._idle: dict[str | None, int] = {}
        self._runs = 0

    def freeze(self, position: Any) -> Any:
        if position is None:
            raise ValueError('the position of Records must not be None, which stands for the start')
        return text_of(position)

    def saved(self, frozen: Any) -> str:
        return str(frozen)

    def restore(self, saved: str | None) -> Any:
        return None if saved is None else position_of(saved)

    def declare_splits(self, names: Sequence[str]) -> None:
        if isinstance(names, str) or not all(isinstance(name, str) for name in names):
            raise TypeError(f'splits() must return a list of strings, not {names!r}')
        self._has_splits = bool(names)

    def item(self, yielded: Any) -> Run | Head | None:
        """None if it says nothing new."""
        self.is_spinning = False
        if type(yielded) is Idle:
            return self._idle_notice(yielded)
        if type(yielded) is SplitEnd:
            return {'kind': 'ended', 'split': self.split(yielded.split)}
        run = self.run(yielded)
        self._runs += 1
        if self._idle:
            self._idle.pop(None, None)
            self._idle.pop(run.split, None)
        return run

    def _idle_notice(self, idle: Idle) -> Head | None:
        before = self._idle.get(idle.split)
        self._idle[idle.split] = self._runs
        self.is_spinning = before == self._runs
        if before is not None:
            return None
        return {'kind': 'idle', 'split': None if idle.split is None else self.split(idle.split)}

    def run(self, records: Any) -> Run:
        if type(records) is not Records:
            raise TypeError(f'read() must yield Records, Idle or SplitEnd, not {type(records).__name__}')
        if records.in_transaction and not self._has_transactions:
            raise ValueError('Records with in_transaction need a source with has_transactions or has_changes')
        columns = None
        if records.columns is not None and records.columns != self._columns:
            columns = self._columns = dict(records.columns)
            self._lines.declare(columns)
        rows = as_list(records.rows)
        text, size, bad = self._lines.lines(rows)
        transaction = ('open' if records.in_transaction else 'ended') if self._has_transactions else None
        is_snapshot = self._source.has_changes and bool(rows) and _is_of_snapshot(rows[-1])
        split = self.split(records.split)
        lag = None if records.lag is None else max(0, int(records.lag))
        bad = [BadRecord(*map(str, record)) for record in bad]
        return Run(text, size, self.freeze(records.position), split, transaction, is_snapshot, lag, columns, bad)

    def split(self, name: str | None) -> str | None:
        if self._has_splits and not isinstance(name, str):
            raise TypeError(f'this source has splits, so its Records must name one as a string, not {name!r}')
        if not self._has_splits and name is not None:
            raise ValueError(f'the source names the split {name!r}, but its splits() has returned none')
        return name


def _is_of_snapshot(row: Any) -> bool:
    return type(row) is not Change or row.op == 'snapshot'
