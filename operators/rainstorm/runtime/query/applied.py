"""Keeps a sink with `apply=True` up to date, where Python steps lie between it and a query.

Each *flush* of the query emits changes such as `{'op': 'update', 'before': {...}, 'after': {...}}`, which the steps
may alter. This operator turns each change into a write of the new row, a `Delete` of the old key, or both.

1. The results of a flush are one transaction. The first one replaces what the sink held.
2. The changes of a flush have no order, and one row may take over the key of another. A key that has been written is
   therefore not deleted in the same flush. The keys of a flush that takes several commits are stored.
3. A change that fails after the query ends the run. As a dead letter, it would leave an outdated row.
4. Two rows with one key end the run too. The query's own key is exempt, so a step may turn a deletion into an update.
5. A step must not change a column of the query that is part of the key. Two rows could get the same key, and a step
   that forgot `before` would delete nothing. A key field that a step adds is safe, because of (4) and `_key`.
"""

from __future__ import annotations

from ..._changes import BEGIN, END, TRUNCATE, Delete
from ..._report import Place, cause_of, shown
from ..._results import json_writer
from ...graph.query import output_before
from ..chunk import TOGETHER, Chunk
from ..context import UnsupportedError
from ..mirror import Transactions
from .sink_keys import SinkKeys, is_proven

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from typing import Any

    from ...graph.nodes import Sink
    from ...sql.api import Plan
    from ..context import Context, Failure
    from ..operator import Operator
    from ..sinks import LineSink
    from .step import QueryOperator

_OPERATIONS = ('insert', 'update', 'delete')


class AppliedResults(Transactions):
    def __init__(self, context: Context, node: Sink, sink: LineSink, query: QueryOperator) -> None:
        super().__init__(context, node, sink, context.transactions.get(context.graph.names[node], {}))
        self._state = query.state
        self.output = output_before(node) or 0
        self._steps_after_query = set(self._upstream).difference(context.graph.upstream(query.node))
        self._stored = self._state.table(f'written by {self.name}')  # (2)
        self._written: set[str] = set()
        self._keys: SinkKeys | None = None  # (4)
        self._emitted_values: dict[Any, set[str]] = {}  # (5) by column, its values in this part of the flush
        self._has_rows = False  # the query only appends, so its results are plain rows instead of changes
        self._is_open = False  # a transaction has begun
        self._stores_keys = False  # (2)
        self._text = json_writer().text

    def notify(self, index: int, notice: Mapping[str, Any]) -> None:
        """The query never flushes inside a transaction of a source."""

    def check(self, failure: Failure, operators: Sequence[Operator]) -> None:
        failed = failure.retry and failure.retry[0]
        if any(operator.name == failed and operator.node in self._steps_after_query for operator in operators):  # (3)
            problem = f'{Place(failure).role} failed on {shown(failure.record)} ({cause_of(failure)})'
            raise UnsupportedError(f'{problem}, and apply=True leaves out no change') from failure.error

    def begin(self, plan: Plan, is_first: bool) -> None:
        """Call this before each part of the results of a flush."""
        view = self._state.view
        key = self.sink.key
        if isinstance(key, str):
            raise UnsupportedError(f'apply=True cannot delete: {key}')
        if not key and plan.key is None:
            raise UnsupportedError('apply=True needs a key, but no columns of the query identify its rows; pass key=')
        self.sink.key = key or list(plan.key or ())
        if not (plan.append_only or is_proven(self.sink.key, plan)):
            self._keys = SinkKeys(self._state, self.name, self.sink.key)
        checked = [] if plan.append_only else self.sink.key
        self._emitted_values = {name: set() for name in checked if name in plan.columns}
        self._has_rows = plan.append_only
        self._stores_keys = view.has_parts and not is_first
        is_replacing = is_first and self.terms.get('isMaintained') and self.terms['replaces']
        if view.has_parts or is_replacing:
            self._open()
        if is_replacing and not view.has_begun_results:
            self.sink.push(0, Chunk([TRUNCATE]))

    def expect(self, changes: Sequence[Mapping[str, Any]]) -> None:
        """Call this with the query's changes, before a step gets them."""
        for name, values in self._emitted_values.items():
            for change in changes:
                for row in (change['before'], change['after']):
                    if row:
                        values.add(self._text(row[name]))

    def _open(self) -> None:
        if not self._is_open:
            self._is_open = True
            self.sink.push(0, Chunk([BEGIN]))

    def end(self) -> None:
        """Call this after the last part."""
        if self._keys:
            self._keys.check()
        if self._is_open:
            self.sink.push(0, Chunk([END]))
        self._is_open = False
        self._written = set()
        if not self._stored.is_empty():
            self._stored.fetch([key for key, _ in self._stored.items()])  # some may have spilled
            self._stored.clear()

    def push(self, side: int, chunk: Chunk) -> None:
        results: list[Any] = []
        picks: list[int] = []
        for index, record in enumerate(chunk.values):
            try:
                found = self._results({'op': 'insert', 'after': record} if self._has_rows else record)
            except ValueError as error:
                raise UnsupportedError(f'apply=True cannot write {shown(record)}: {error}') from None
            results += found
            picks += [index] * len(found)
        if results:
            self._open()
            self.sink.push(side, chunk.derive(results, lambda: picks, TOGETHER))

    def _results(self, change: Any) -> list[Any]:
        """What the sink gets for one change: the delete of its old key, if one is needed, and then its new row."""
        if not isinstance(change, dict) or change.get('op') not in _OPERATIONS:
            raise ValueError("the results of this query are changes; alter change['after'], and return the change")
        results = []
        op = change['op']
        has_before = change.get('before') is not None
        if op != 'delete':
            results.append(change.get('after'))
            written = self._text(self._key(results[0], "change['after']"))
            self._written.add(written)
            if self._stores_keys:
                self._stored.put(written, True)
            if self._keys:
                replaces_own_key = op == 'update' and not has_before
                self._keys.remove([written] if replaces_own_key else ())
                self._keys.add([written])
        if op == 'delete' or (op == 'update' and has_before):
            old = self._key(change.get('before'), "change['before']")
            if (text := self._text(old)) not in self._written and not self._stored.get(text):  # (2)
                results.insert(0, Delete(old))
            if self._keys:
                self._keys.remove([text])
        return results

    def _key(self, row: Any, place: str) -> dict[Any, Any]:
        place = 'the row' if self._has_rows else place
        if not isinstance(row, dict):
            raise ValueError(f'{place} is not a dictionary')
        if missing := [name for name in self.sink.key if name not in row]:
            raise ValueError(f'{place} lacks the key field {missing[0]!r}; keep it, or name other fields with key=')
        for name, values in self._emitted_values.items():
            if self._text(row[name]) not in values:
                raise ValueError(
                    f'a step has changed the key field {name!r}; convert it in the query, or put the new value into '
                    'another field of both rows, and name that field with key='
                )
        return {name: row[name] for name in self.sink.key}
