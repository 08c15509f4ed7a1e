"""The operators of a step over a table, and of a cached step over a stream.

If a step fails on any row of a group, the whole group becomes empty. The table then has no results of that row, as it
would have none in a new job.
"""

from __future__ import annotations

from ..chunk import ALONE
from ..operator import Operator, StatefulOperator
from .cache import Cache
from .groups import emit_groups
from .row_calls import RowCalls

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from typing import Any

    from ...graph.tables import RowStep
    from ..chunk import Chunk
    from ..context import Context
    from .groups import Group
    from .row_calls import Outcome
    from .rows import Rows


class PlainTableStep(Operator):
    def __init__(self, context: Context, node: RowStep, table: Rows) -> None:
        super().__init__(context, node)
        self._table = table
        self._calls = RowCalls(context, node)

    def push(self, side: int, chunk: Chunk) -> None:
        rows = [row for _, group in chunk.values for row in group]
        _pass_on(self, self._table, chunk.values, self._calls.outcomes(rows))


class _Cached(StatefulOperator):
    def __init__(self, context: Context, node: RowStep) -> None:
        super().__init__(context, node)
        self._cache = Cache(context, node, self.state)

    def rebuild(self) -> None:
        super().rebuild()
        self._cache.rebuild()


class CachedTableStep(_Cached):
    def __init__(self, context: Context, node: RowStep, table: Rows) -> None:
        super().__init__(context, node)
        self._table = table

    def push(self, side: int, chunk: Chunk) -> None:
        outcomes, entries = self._cache.outcomes([row for _, group in chunk.values for row in group])
        start = 0
        for key, rows in chunk.values:
            self._cache.use(key, entries[start : start + len(rows)])
            start += len(rows)
        _pass_on(self, self._table, chunk.values, outcomes)


class CachedStreamStep(_Cached):
    def push(self, side: int, chunk: Chunk) -> None:
        self.protect(chunk)
        records = list(chunk.values)
        outcomes, entries = self._cache.outcomes(records)
        self._cache.touch(entries)
        results, picks, failed = [], [], []
        for index, outcome in enumerate(outcomes):
            if isinstance(outcome, Exception):
                failed.append((index, outcome, records[index]))
            elif outcome:
                results.append(outcome[0])
                picks.append(index)
        output = chunk.derive(results, lambda: picks, ALONE)
        if failed and (kept := self.report(chunk, failed, {0: self.node.label}, output)) is not None:
            output = output.select(kept)
        self.count(self.node, len(records), len(output.values))
        self.emit(output)


def _pass_on(step: Operator, table: Rows, groups: Sequence[Group], outcomes: list[Outcome]) -> None:
    """`outcomes` are those of all rows in `groups`."""
    mapped: list[Group] = []
    start = 0
    for key, rows in groups:
        results: list[Any] = []
        for row, outcome in zip(rows, outcomes[start : start + len(rows)]):
            if isinstance(outcome, Exception):
                table.fail(key, row, outcome, step.node.label)
                results = []
                break
            results += outcome
        mapped.append((key, results))
        start += len(rows)
    step.count(step.node, len(outcomes), sum(len(results) for _, results in mapped))
    emit_groups(step, mapped)
