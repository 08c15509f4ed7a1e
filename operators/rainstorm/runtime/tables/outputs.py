"""Stores what each row of a table has produced, and emits how each new group differs from that.

Results are stored as pickles, so that later steps cannot change them. Equal results may have different pickles, and
are then merely written again.

1. With a key, the results of several rows may claim the same one, as when a file is copied before it is deleted. The
   newest claim shows, and the others wait. So the output is right whenever the keys of the table are unique again.
2. A key that still has several claims at the end of a transaction is a dead letter.
3. A sink gets each transaction whole. The first one replaces what the sink held.
"""

from __future__ import annotations

from collections import Counter
from pickle import dumps, loads

from ..._changes import BEGIN, END, TRUNCATE, Delete
from ..._errors import UnsupportedError
from ..._report import cause_of, shown
from ...graph.nodes import Sink
from ..chunk import CHUNK_RECORDS, FOREVER, Chunk
from ..operator import StatefulOperator
from .groups import key_of, may_spill

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable
    from typing import Any

    from ...graph.tables import TableOutput
    from ..context import Context, Failure
    from .rows import Rows

_ROLE = 'the result'


class Output(StatefulOperator):
    node: TableOutput

    def __init__(self, context: Context, node: TableOutput, table: Rows) -> None:
        super().__init__(context, node)
        self._table = table
        self._groups = self.state.table('groups')  # by the key of a row, its results
        self.state.order_of = may_spill('groups', 'claims')

    def settle(self) -> None:
        """Call this after a batch, and after the flush of a query."""

    def check(self, failure: Failure) -> None:
        """Raise if `failure` must not become a dead letter."""

    def _store(self, key: Any, results: Any) -> None:
        """The caller has read the old results, so they are in memory."""
        if results:
            self._groups.put(key, results)
        else:
            self._groups.delete(key)

    def _pickled(self, key: Any, rows: list[Any]) -> list[bytes]:
        """Empty if one of the rows fails."""
        pickles = []
        for row in rows:
            try:
                pickles.append(dumps(row))
            except Exception as error:
                self._table.fail(key, row, TypeError(f'a table cannot store this result ({error})'), _ROLE)
                return []
        return pickles


class FinalRows(Output):
    def push(self, side: int, chunk: Chunk) -> None:
        for key, rows in chunk.values:
            self._groups.fetch([key])
            self._store(key, self._pickled(key, rows))

    def advance(self, side: int, watermark: int) -> None:
        if watermark == FOREVER and self.watermark < FOREVER:
            rows: list[Any] = []
            for _, results in self._groups.items():
                rows += map(loads, results)
                if len(rows) >= CHUNK_RECORDS:
                    self.emit(Chunk(rows))
                    rows = []
            self.emit(Chunk(rows))
        self.forward(watermark)


class BagChanges(Output):
    """Without a key, a result that changes is deleted and inserted."""

    def push(self, side: int, chunk: Chunk) -> None:
        changes = []
        for key, rows in chunk.values:
            results = self._pickled(key, rows)
            old, new = Counter(self._groups.get(key, ())), Counter(results)
            self._store(key, results)
            changes += [_change(result, None) for result in (old - new).elements()]
            changes += [_change(None, result) for result in (new - old).elements()]
        self.emit(Chunk(changes))


class KeyedChanges(Output):
    def __init__(self, context: Context, node: TableOutput, table: Rows) -> None:
        super().__init__(context, node, table)
        self._claims = self.state.table('claims')  # by the key of a result, those of the rows that claim it (1)
        self._clashes = self.state.table('clashes')  # the keys that have got a further claim (2)

    def push(self, side: int, chunk: Chunk) -> None:
        # By the key of a result: its pickle before this chunk, its pickle now, and the result itself if it is at hand.
        changed: dict[Any, tuple[bytes | None, bytes | None, Any]] = {}
        for key, rows in chunk.values:
            old: dict[Any, bytes] = self._groups.get(key, {})
            by_key = self._by_key(key, rows)
            new = dict(zip(by_key, self._pickled(key, rows))) if by_key else {}
            for result_key in {**old, **new}:
                result = new.get(result_key)
                if old.get(result_key) == result:
                    continue
                before, after = self._claim(result_key, key, result)
                first = changed[result_key][0] if result_key in changed else before
                changed[result_key] = first, after, None if result is None else by_key[result_key]
            self._store(key, new)
        self._emit_changes([change for change in changed.values() if change[0] != change[1]])

    def settle(self) -> None:
        if not self._table.is_consistent:
            return
        for result_key in self._clashes.clear() if self._clashes.data else ():
            claims = self._claims.get(result_key, ())
            for key in claims[:-1]:
                hidden = loads(self._groups.get(key)[result_key])
                problem = f'a later row has a result with the same {", ".join(self.node.key)}, which hides this one'
                self._table.fail(key, hidden, ValueError(f'{problem}; choose a key that is unique'), _ROLE)

    def _emit_changes(self, changes: Iterable[tuple[bytes | None, bytes | None, Any]]) -> None:
        self.emit(Chunk([_change(before, after) for before, after, _ in changes]))

    def _by_key(self, key: Any, rows: list[Any]) -> dict[Any, Any]:
        """Empty if one of the rows fails."""
        found: dict[Any, Any] = {}
        for row in rows:
            try:
                result_key = key_of(row, self.node.key)
                if result_key in found:
                    raise ValueError(f'one row has two results with the same {", ".join(self.node.key)}')
            except (TypeError, ValueError) as error:
                self._table.fail(key, row, error, _ROLE)
                return {}
            found[result_key] = row
        return found

    def _claim(self, result_key: Any, key: Any, result: bytes | None) -> tuple[bytes | None, bytes | None]:
        """Gives the row `key` this result, or none. Returns the result that shows before and afterwards (1)."""
        claims = self._claims.get(result_key, ())
        before = self._groups.get(claims[-1])[result_key] if claims else None
        others = tuple(other for other in claims if other != key) if claims else ()
        if result is not None:
            if claims != (key,):
                self._claims.put(result_key, (*others, key))
            if others:
                self._clashes.put(result_key, True)
            return before, result
        if not others:
            self._claims.delete(result_key)
            return before, None
        self._claims.put(result_key, others)
        return before, self._groups.get(others[-1])[result_key]


class Upserts(KeyedChanges):
    """Its only consumer is a sink."""

    def settle(self) -> None:
        super().settle()
        task = self.state.task
        if self._table.is_consistent and task.data.get('transaction') != 'ended':
            self.emit(Chunk([*self._begin(), END]))
            task.put('transaction', 'ended')

    def check(self, failure: Failure) -> None:
        sink = self.outputs[0][0]
        if failure.retry and failure.retry[0] == sink.name:  # the other results of its row are on their way
            problem = f'{sink.name} cannot take {shown(failure.record)} ({cause_of(failure)})'
            raise UnsupportedError(f'{problem}; correct the step that made it, and run the job again')

    def _emit_changes(self, changes: Iterable[tuple[bytes | None, bytes | None, Any]]) -> None:
        deletions, rows = [], []
        for before, after, row in changes:
            if after is not None:
                rows.append(loads(after) if row is None else row)
            elif before is not None:
                old_row = loads(before)
                deletions.append(Delete({name: old_row[name] for name in self.node.key}))
        if deletions or rows:
            self.emit(Chunk([*self._begin(), *deletions]))
            self.emit(Chunk(rows))

    def _begin(self) -> list[Any]:
        """The signals that precede results (3)."""
        task = self.state.task
        sink = self.outputs[0][0].node
        assert isinstance(sink, Sink)
        terms = self.context.transactions.get(self.context.graph.names[sink], {})
        is_replaced = terms.get('replaces') and (terms.get('isMaintained') or sink.options.get('apply'))
        is_first = 'transaction' not in task.data
        if task.data.get('transaction') != 'open':
            task.put('transaction', 'open')
        return [BEGIN, TRUNCATE] if is_first and is_replaced else [BEGIN]


def _change(before: bytes | None, after: bytes | None) -> dict[str, Any]:
    op = 'insert' if before is None else 'delete' if after is None else 'update'
    return {'op': op, 'before': before and loads(before), 'after': after and loads(after)}
