"""Turns what a source yields into the runs and notices of its outbox."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ..errors import ConnectorError
from ..source import BadRecord, Change, CopyProgress, Idle, Records, Source, SplitEnd, TableRecords
from .outbox import Run, Share
from .positions import position_of, text_of
from .record_lines import RecordLines, as_list, is_table
from .session import Head


class _Table:
    """`request` is its entry in the frame `read`. `columns` are the last that the source has yielded.

    A table that mirrors it keeps the value of a column that a row lacks. So without declared columns, each new row gets
    all `fields` that any row has had. They are None if that is not needed.
    """

    def __init__(self, index: int, request: Head, follow: bool) -> None:
        self.index = index
        self.url: str = request['url']
        self.needs_order: bool = request.get('needsOrder', False)
        self.takes_groups: bool = request.get('takesGroups', False)
        # For a table that a query looks up, its `migration`, and the `refusal` of inserts into its `streams`.
        self.lookup: Head = request.get('lookup') or {}
        self.awaits_first_copy: bool = request['isNew']
        self.columns: dict[str, str] | None = None
        fields = request.get('fields')
        self.fields: dict[str, None] | None = None if fields is None else dict.fromkeys(fields)
        rules = request.get('rules', {})
        self.lines = RecordLines(
            wants_changes=request['wantsChanges'],
            follow=follow,
            skipped=rules.get('skipped', ()),
            refused=rules.get('refused', {}),
        )
        if request['columns'] is not None:
            self.lines.declare(request['columns'])
        if not request['isNew']:
            self.lines.resume()

    @property
    def migration(self) -> str | None:
        """A table that an edit has added has no old rows."""
        return 'new' if self.lookup and self.awaits_first_copy else self.lookup.get('migration')

    def with_all_fields(self, row: Any) -> Any:
        assert self.fields is not None
        if type(row) is Change:
            return row._replace(after=self.with_all_fields(row.after))
        if not isinstance(row, Mapping):
            return row
        self.fields.update(dict.fromkeys(row))
        return {**self.fields, **row}


class Runs:
    """`request` is the frame `read`.

    Attributes:
        is_spinning: The last item repeated an `Idle`, so the source should pause before it looks again.
    """

    def __init__(self, source: Source, request: Head) -> None:
        self.is_spinning = False
        self._source = source
        follow = source.context.follow
        self._tables = [_Table(index, table, follow) for index, table in enumerate(request['tables'])]
        self._by_url: dict[str, list[_Table]] = {}
        for table in self._tables:
            self._by_url.setdefault(table.url, []).append(table)
        # For each stale table with `migration := 'new'`, the commit at which its new copy takes effect.
        self._stale_since: dict[str, int] = request.get('staleSince') or {}
        self._commits: int | None = request.get('commits')
        # The new tables of a group that the source has yet to name. Their queries wait until it does.
        self._unnamed = [table['url'] for table in request['tables'] if table['isNew'] and request.get('isGroup')]
        self._has_transactions = source.has_changes or source.has_transactions
        self._has_splits = False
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
        if type(yielded) is CopyProgress:
            progress = {'rows': yielded.rows, 'estimate': yielded.estimate, 'isDone': yielded.is_done}
            return {'kind': 'copy', 'table': self._readers(yielded.table)[0].index, **progress}
        run = self.run(yielded)
        self._runs += 1
        if self._idle:
            self._idle.pop(None, None)
            self._idle.pop(run.split, None)
        return run

    def _idle_notice(self, idle: Idle) -> Head | None:
        if self._unnamed:
            raise ValueError(f'the source is idle, but no TableRecords has named the new table {self._unnamed[0]}')
        before = self._idle.get(idle.split)
        self._idle[idle.split] = self._runs
        self.is_spinning = before == self._runs
        if before is not None:
            return None
        return {'kind': 'idle', 'split': None if idle.split is None else self.split(idle.split)}

    def run(self, records: Any) -> Run:
        ends_commit = False
        if type(records) is TableRecords:
            # The whole first copy is one commit, however often its tables start over.
            stale = records.stale if self._commits else ()
            for url in stale:
                self._note_stale(url, records)
            shares, split, committed_at = self._shares(records), None, records.committed_at
            self._stale_since = {url: commit for url, commit in self._stale_since.items() if url in stale}
            for table in self._tables:
                table.awaits_first_copy &= table.url in stale
            ends_commit = bool(stale) and records.ends_commit
        elif type(records) is not Records:
            raise TypeError(f'read() must yield Records, Idle or SplitEnd, not {type(records).__name__}')
        elif len(self._by_url) > 1:
            raise TypeError('this source reads several tables, so read() must yield TableRecords, not Records')
        else:
            shares = [self._share(table, records.rows, records.columns) for table in self._tables]
            split, committed_at = records.split, None
        if records.in_transaction and not self._has_transactions:
            raise ValueError('Records with in_transaction need a source with has_transactions or has_changes')
        if self._commits is not None and (ends_commit or not records.in_transaction):
            self._commits += 1
        transaction = ('open' if records.in_transaction else 'ended') if self._has_transactions else None
        lag = None if records.lag is None else max(0, int(records.lag))
        position = self.freeze(records.position)
        stale_since = dict(self._stale_since) or None
        return Run(shares, position, self.split(split), transaction, lag, committed_at, self._commits, stale_since)

    def _note_stale(self, stale: str, records: TableRecords) -> None:
        """The rule is in `src/connectors/changes/lookup-migration.ts`."""
        for table in self._readers(stale):
            if table.migration == 'new':
                self._stale_since.setdefault(stale, (self._commits or 0) + 1)
            elif table.migration is None or stale in records.interrupted:
                for index in table.lookup.get('streams', ()):
                    rows = as_list(records.rows.get(self._tables[index].url, ()))
                    if any(type(row) is Change and row.op == 'insert' for row in rows):
                        raise ConnectorError(table.lookup['refusal'], table=stale)

    def _shares(self, records: TableRecords) -> list[Share]:
        if unnamed := records.columns.keys() - records.rows.keys():
            raise ValueError(f'TableRecords has the columns of {min(unnamed)}, so its rows must name that table too')
        return [
            self._share(table, rows, records.columns.get(url))
            for url, rows in records.rows.items()
            for table in self._readers(url)
        ]

    def _readers(self, url: str) -> list[_Table]:
        if url not in self._by_url:
            raise ValueError(f'the source names the table {url!r}, which is not the URL of one of context.tables')
        return self._by_url[url]

    def _share(self, table: _Table, given: Any, columns: Mapping[str, str] | None) -> Share:
        if table.url in self._unnamed:
            self._unnamed.remove(table.url)
        new_columns = None
        if columns is not None and columns != table.columns:
            new_columns = table.columns = dict(columns)
            table.lines.declare(new_columns)
        if table.takes_groups and (groups := table.lines.groups(given)):
            files, sizes = b''.join(file for _, file in groups), [(count, len(file)) for count, file in groups]
            return Share(files, len(given), table.index, self._source.has_changes, new_columns, groups=sizes)
        rows = given if table.fields is None and is_table(given) else as_list(given)
        new_fields: list[str] = []
        if table.fields is not None:
            known = len(table.fields)
            rows = list(map(table.with_all_fields, rows))
            new_fields = list(table.fields)[known:]
        commit = self._commits + 1 if self._commits is not None and table.needs_order else None
        if table.migration == 'new':
            commit = self._stale_since.get(table.url, commit)
        try:
            text, size, bad = table.lines.lines(rows, commit)
        except ConnectorError as error:
            error.table = table.url
            raise
        is_snapshot = self._source.has_changes and len(rows) > 0 and (is_table(rows) or _is_of_snapshot(rows[-1]))
        bad = [BadRecord(*map(str, record)) for record in bad]
        return Share(text, size, table.index, is_snapshot, new_columns, bad, new_fields)

    def split(self, name: str | None) -> str | None:
        if self._has_splits and not isinstance(name, str):
            raise TypeError(f'this source has splits, so its Records must name one as a string, not {name!r}')
        if not self._has_splits and name is not None:
            raise ValueError(f'the source names the split {name!r}, but its splits() has returned none')
        return name


def _is_of_snapshot(row: Any) -> bool:
    return type(row) is not Change or row.op == 'snapshot'
