"""Calls the function of a step, and keeps the results of each row apart.

A batch function shows which result belongs to which row by their order, so it must return one for each.
"""

from __future__ import annotations

from types import GeneratorType

from ..._errors import Unavailable, UnsupportedError
from ..._steps import Batch, Filter, Spread
from ..._unfinished import ALWAYS_TRUE, UNAWAITED, finished
from ..._waiting import waiting
from ...graph.calls import Calls
from ...variables.watch import Watch
from ..chunk import Chunk
from ..fused import refuse_same

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from ...graph.tables import RowStep
    from ..batches import Batches
    from ..calls import CallsOperator
    from ..context import Context

    # The results of one row, or its error.
    Outcome = list[Any] | Exception

_NOT_A_RESULT = UNAWAITED | {GeneratorType}


class RowCalls:
    def __init__(self, context: Context, node: RowStep) -> None:
        self._context = context
        self._step = step = node.step
        self._operator: Batches | CallsOperator | None = None
        if isinstance(step, Calls):
            from .. import calls

            self._operator = calls.CallsOperator(context, node, step)
        elif isinstance(step, Batch):
            from .. import batches

            context.watch = context.watch or Watch(node.functions())
            self._operator = batches.Batches(context, node, step, context.watch)

    def outcomes(self, rows: list[Any]) -> list[Outcome]:
        if self._operator is None or not rows:
            return list(map(self._outcome, rows))
        calls, failed = self._operator.run(Chunk(rows))
        found: list[Outcome] = [[]] * len(rows)
        for index, error, _ in failed:
            found[index] = error
        for call in calls:
            if self._step.kind == 'batch':
                found[call.start : call.end] = self._one_for_each(call.results, call.end - call.start)
            else:
                found[call.start] = call.results
        return found

    def _one_for_each(self, results: list[Any], rows: int) -> list[Outcome]:
        if len(results) != rows:
            raise UnsupportedError(
                f'{self._step.name} returned {len(results)} results for {rows} rows; over a table or with cache=, '
                'return one for each row, in the same order, and None for a row to drop'
            )
        return [[] if result is None else [result] for result in results]

    def _outcome(self, row: Any) -> Outcome:
        self._context.beats += 1
        while True:
            try:
                return self._results(row)
            except Unavailable as error:
                waiting.pause(self._step.name, error)
            except Exception as error:
                return error

    def _results(self, row: Any) -> list[Any]:
        fn = self._step.fn
        if isinstance(self._step, Filter):
            return [row] if finished(fn(row), fn, ALWAYS_TRUE) else []
        if not isinstance(self._step, Spread):
            result = finished(fn(row), fn, _NOT_A_RESULT)
            return [] if result is None else [result]
        results = list(finished(fn(row), fn, UNAWAITED))
        if len(results) > 1 and results[0] is results[-1]:
            refuse_same(results[0])
        return results
