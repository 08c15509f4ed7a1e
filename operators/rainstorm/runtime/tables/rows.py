"""Holds the rows of a table, and passes on a group for each row that changes.

1. Each row is stored with a digest of the steps that have processed it. After an edit of those steps, the other rows
   are *outdated*, and pass through the steps again, a portion with each commit. All of that is one transaction.
2. A dead letter names only the key of its row. A retry takes the row as it is then, so it cannot undo a later change.
3. A change that cannot be applied ends the run. As a dead letter, it would leave an outdated row.
"""

from __future__ import annotations

from functools import cached_property
from pickle import dumps, loads
from time import monotonic

from ..._errors import UnsupportedError
from ..._report import cause_of, shown
from ...graph.graph import reachable
from ...graph.supplied import Supplied
from ...graph.tables import RowStep
from ..chunk import FOREVER
from ..context import Failure
from ..operator import StatefulOperator
from .groups import digest_of, emit_groups, key_of, may_spill

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence
    from typing import Any

    from ...graph.nodes import Node
    from ...graph.tables import TableRows
    from ..chunk import Chunk
    from ..context import Context
    from ..query.step import QueryOperator
    from .groups import Group

# Outdated rows pass through the steps so many at a time, and a commit follows after so long.
REFRESHED_ROWS = 64
PORTION_SECONDS = 0.5


class Rows(StatefulOperator):
    """The base for the table of a source, and that of a query."""

    node: TableRows

    def __init__(self, context: Context, node: TableRows) -> None:
        super().__init__(context, node)
        self._rows = self.state.table('rows')  # by key, the digest of the steps and the pickled row
        self.state.order_of = may_spill('rows', 'copies')
        self._code = _digest_of_steps(context, node) if self.state.is_logged else b''
        self._outdated: list[Any] | None = None

    @property
    def is_consistent(self) -> bool:
        """Whether its groups so far are a whole version of the table."""
        return (self.watermark == FOREVER or self._is_between_transactions) and not self.has_portion

    @property
    def _is_between_transactions(self) -> bool:
        raise NotImplementedError

    def _groups_of(self, record: Any) -> Iterator[Group]:
        """Applies a change. Raises ValueError."""
        raise NotImplementedError

    def notify(self, index: int, notice: Mapping[str, Any]) -> None:
        """Call this before the records of a batch whose notice has `transaction`."""

    def check(self, failure: Failure) -> None:
        """Raise if `failure` must not become a dead letter."""

    def rebuild(self) -> None:
        super().rebuild()
        self._outdated = None

    def push(self, side: int, chunk: Chunk) -> None:
        self._outdated_keys()
        groups: list[Group] = []
        for record in chunk.values:
            try:
                groups += self._groups_of(record)
            except ValueError as error:  # (3)
                raise UnsupportedError(f'{self.name} cannot apply {shown(record)}: {error}') from None
        self.count(self.node, len(chunk.values), 0)
        self._emit(groups)

    def advance(self, side: int, watermark: int) -> None:
        while watermark == FOREVER and self.has_portion:
            self.refresh()
        self.forward(watermark)

    def fail(self, key: Any, row: Any, error: Exception, step: str) -> None:
        """Makes a dead letter for the row of the table with this key, from which `row` stems (2)."""
        failure = Failure(error, row, {0: step})
        failure.retry = self.name, 0, (key,)
        self.context.failed(failure)

    def retry(self, side: int, saved: Any, origin: Any) -> None:
        self._outdated_keys()
        self._repeat(list(saved))

    @property
    def has_portion(self) -> bool:
        return bool(self._outdated_keys())

    def refresh(self) -> None:
        """Passes the next portion of the outdated rows through the steps (1)."""
        outdated = self._outdated_keys()
        until = monotonic() + PORTION_SECONDS
        while outdated:
            keys = outdated[-REFRESHED_ROWS:]
            del outdated[-REFRESHED_ROWS:]
            self._repeat(keys[::-1])
            if self.context.commits_parts and monotonic() >= until:
                break
        if not outdated and self.state.task.data.get('code') != self._code:
            self.state.task.put('code', self._code)

    def _outdated_keys(self) -> list[Any]:
        """The task's `code` is that of all rows, or None while they may differ."""
        if self._outdated is None:
            self._outdated = []
            if self.state.task.data.get('code') != self._code:
                self._outdated = [key for key, (code, _) in self._rows.items() if code != self._code][::-1]
                self.state.task.put('code', None if self._outdated else self._code)
        return self._outdated

    def _repeat(self, keys: list[Any]) -> None:
        groups: list[Group] = []
        for key in keys:
            if (stored := self._rows.get(key)) is not None:
                self._rows.put(key, (self._code, stored[1]))
                groups.append((key, [loads(stored[1])]))
        self._emit(groups)

    def _emit(self, groups: list[Group]) -> None:
        self.context.is_unmatched = True
        self.count(self.node, 0, sum(len(rows) for _, rows in groups))
        emit_groups(self, groups)

    def _put(self, key: Any, row: Any) -> Iterator[Group]:
        entry = self._code, dumps(row)
        if self._rows.get(key) != entry:
            self._rows.put(key, entry)
            yield key, [row]

    def _delete(self, key: Any) -> Iterator[Group]:
        if self._rows.get(key) is not None:
            self._rows.delete(key)
            yield key, []


class SourceRows(Rows):
    """A record without `op` replaces the row with its key, so that a test can pass plain rows."""

    def __init__(self, context: Context, node: TableRows) -> None:
        super().__init__(context, node)
        self._upstream = context.graph.upstream(node.inputs[0])

    @property
    def _is_between_transactions(self) -> bool:
        return self.state.task.data.get('transaction') == 'end'

    def notify(self, index: int, notice: Mapping[str, Any]) -> None:
        if self.context.inputs[index].source not in self._upstream:
            return
        if notice['transaction'] != self.state.task.data.get('transaction'):
            self.state.task.put('transaction', notice['transaction'])
        if notice['transaction'] == 'snapshot':
            self._emit(list(self._truncate()))

    def check(self, failure: Failure) -> None:
        parsers = {self.context.graph.names[node] for node in self._upstream}
        if failure.retry and failure.retry[0] in parsers and not self.context.is_retried:  # (3)
            problem = f'{self.name} cannot read {shown(failure.record)} ({cause_of(failure)})'
            raise UnsupportedError(f'{problem}, and a table leaves out no change') from failure.error

    def _groups_of(self, record: Any) -> Iterator[Group]:
        fields = self.node.key
        if not isinstance(record, dict) or 'op' not in record:
            yield from self._put(key_of(record, fields), record)
            return
        op, before, row = record['op'], record.get('before'), record.get('after')
        if op == 'truncate':
            yield from self._truncate()
            return
        old_key = None if before is None else self._old_key(before)
        if op == 'delete':
            yield from self._delete(old_key)
            return
        key = key_of(row, fields)
        is_new_key = op != 'update' or old_key not in (None, key)
        if is_new_key and self._rows.get(key) is not None:
            raise ValueError(f'another row has the same {", ".join(fields)}; give table() a key that is unique')
        if 'unchanged' in record and (stored := self._rows.get(old_key or key)):
            old_row = loads(stored[1])  # the source has read these values later, so they may be too new
            record['after'].update({name: old_row[name] for name in record['unchanged'] if name in old_row})
        if old_key not in (None, key):
            yield from self._delete(old_key)
        yield from self._put(key, row)

    def _old_key(self, before: Any) -> Any:
        try:
            return key_of(before, self.node.key)
        except ValueError as error:
            raise ValueError(f'in the old row, {error}; give table() the primary key') from None

    def _truncate(self) -> Iterator[Group]:
        for key in [key for key, _ in self._rows.items()]:
            yield from self._delete(key)


class QueryRows(Rows):
    """The key of a row is its digest, and its number among the equal rows."""

    def __init__(self, context: Context, node: TableRows, queries: Sequence[QueryOperator]) -> None:
        super().__init__(context, node)
        self._queries = queries
        self._copies = self.state.table('copies')

    @cached_property
    def _query(self) -> QueryOperator:
        return next(query for query in self._queries if query.node is self.node.inputs[0])

    @property
    def _is_between_transactions(self) -> bool:
        return 'has flushed' in self._query.state.task.data and not self._query.has_parts

    def _groups_of(self, record: Any) -> Iterator[Group]:
        plan = self._query.state.binding.plan
        assert plan is not None
        before, row = (None, record) if plan.append_only else (record['before'], record['after'])
        if before is not None:
            digest = digest_of(before)
            left = self._copies.get(digest, 0) - 1
            if left < 0:
                raise ValueError('the table lacks the old row; start over with --restart')
            if left:
                self._copies.put(digest, left)
            else:
                self._copies.delete(digest)
            yield from self._delete((digest, left))
        if row is not None:
            digest = digest_of(row)
            number = self._copies.get(digest, 0)
            self._copies.put(digest, number + 1)
            yield from self._put((digest, number), row)


def _digest_of_steps(context: Context, rows: TableRows) -> bytes:
    """Changes with all that decides what a row becomes, and whenever state has been dropped."""
    from ...variables.code_digest import code_digest

    graph = context.graph

    def readers(node: Node) -> list[Node]:
        return [reader for reader, _ in graph.consumers[node]] if node.is_table else []

    described: list[Any] = [sorted(context.dropped.items())]
    for node in reachable([rows], readers):
        described.append([graph.names[node], [graph.names[reader] for reader in readers(node)]])
        if isinstance(node, RowStep):
            function = node.step.fn
            functions = [function.__wrapped__, function.setup] if isinstance(function, Supplied) else [function]
            field = node.caching and node.caching.field
            described.append([node.kind, node.edition, field, *map(code_digest, filter(None, functions))])
    return digest_of(described)
