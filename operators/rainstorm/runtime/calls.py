"""Runs a step whose calls overlap. All calls of a chunk end before its results go on, in the order of their records.

Only the last attempt of a call counts. The engine logs the results, so a crash can repeat a request but never changes
an answer that a later step has seen.
"""

from __future__ import annotations

import asyncio
from functools import cache
from queue import SimpleQueue
from threading import Thread
from time import monotonic

from .chunk import ALONE, SCATTERED, TOGETHER
from .context import UnsupportedError
from .operator import Operator, copy_record

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence
    from typing import Any

    from ..graph.calls import Calls
    from ..graph.nodes import Map
    from .chunk import Chunk
    from .context import Context
    from .operator import Failed

# A chunk should keep every slot busy this many times, because the slots run empty at its end.
ROUNDS = 8
FIRST_BACKOFF_SECONDS = 0.1
BACKOFF_SECONDS_MAX = 10.0
HEARTBEAT_SECONDS = 0.5


@cache
def _event_loop() -> asyncio.AbstractEventLoop:
    """One for the process, since clients are bound to the loop that first uses them.

    It has a thread of its own, so it keeps serving connections between chunks, and works inside a notebook's loop.
    """
    loop = asyncio.new_event_loop()
    Thread(target=loop.run_forever, daemon=True).start()
    return loop


class _Threads:
    """Daemon threads, so that a call that never returns cannot keep the process alive. It only costs its thread."""

    def __init__(self) -> None:
        self._idle: list[SimpleQueue[Any]] = []

    async def call(self, work: Callable[[], Any]) -> Any:
        if not self._idle:
            self._idle.append(SimpleQueue())
            Thread(target=self._serve, args=(self._idle[0],), daemon=True).start()
        future = _event_loop().create_future()
        self._idle.pop().put((work, future))
        value, error = await future
        if error is not None:
            raise error
        return value

    def _serve(self, queue: SimpleQueue[Any]) -> None:
        while True:
            work, future = queue.get()
            outcome: tuple[Any, BaseException | None]
            try:
                outcome = work(), None
            except BaseException as error:
                outcome = None, error
            _event_loop().call_soon_threadsafe(self._finish, queue, future, outcome)

    def _finish(self, queue: SimpleQueue[Any], future: asyncio.Future[Any], outcome: Any) -> None:
        self._idle.append(queue)
        if not future.done():
            future.set_result(outcome)


class _Exit(Exception):
    """Carries SystemExit and the like out of the event loop, which they would stop."""


class CallsOperator(Operator):
    def __init__(self, context: Context, node: Map, step: Calls) -> None:
        super().__init__(context, node)
        self.step = step
        self._threads = _Threads()
        self._next_start = 0.0
        context.chunk_records = None
        calls = ROUNDS * step.concurrency if step.concurrency > 1 else 1
        context.least_records = max(context.least_records, min(calls, int(step.rate or calls) + 1) * step.size)

    def push(self, side: int, chunk: Chunk) -> None:
        records, size = list(chunk.values), self.step.size
        done: dict[int, tuple[int, list[Any]]] = {}  # by the index of a call's first record: their number, and results
        failed: list[Failed] = []
        ranges = ((start, min(start + size, len(records))) for start in range(0, len(records), size))
        self._wait(self._run_all(records, ranges, done, failed))
        results: list[Any] = []
        picks: list[int] = []
        for start, (taken, made) in sorted(done.items()):
            if taken > 1 and len(made) not in (0, taken) and chunk.times is not None and self.node.is_timed:
                raise UnsupportedError(
                    f'{self.step.name} returned {len(made)} values for {taken} records, so their event times are '
                    'unknown; return one result per record and filter afterwards, or call timed() after this step'
                )
            results += made
            picks += range(start, start + taken) if len(made) == taken else [start + taken - 1] * len(made)
        output = chunk.derive(
            results, lambda: picks, SCATTERED if size > 1 else TOGETHER if self.step.yields else ALONE
        )
        if size > 1:
            output.trace(None)
        if failed:
            failed.sort(key=lambda one: one[0])
            kept = self.report(chunk, failed, {0: self.step.name}, output if size == 1 else None)
            output = output if kept is None else output.select(kept)
        self.count(self.node, len(records), len(output.values))
        self.emit(output)

    def _wait(self, work: Any) -> None:
        try:
            asyncio.run_coroutine_threadsafe(work, _event_loop()).result()
        except _Exit as carrier:
            raise carrier.args[0] from None

    async def _run_all(
        self, records: list[Any], ranges: Iterator[tuple[int, int]], done: dict[int, Any], failed: list[Failed]
    ) -> None:
        async def run(start: int, end: int) -> None:
            try:
                done[start] = end - start, await self._attempts(records[start:end])
            except _Exit:
                raise
            except Exception as error:
                if end - start == 1:
                    failed.append((start, error, records[start]))
                    return
                await run(start, (start + end) // 2)
                await run((start + end) // 2, end)

        async def slot() -> None:
            for start, end in ranges:
                await run(start, end)

        # Every call has a timeout of its own, so the process is not hung as long as the event loop runs.
        slots = {asyncio.ensure_future(slot()) for _ in range(min(self.step.concurrency, len(records)))}
        while slots:
            ended, slots = await asyncio.wait(slots, timeout=HEARTBEAT_SECONDS, return_when=asyncio.FIRST_EXCEPTION)
            self.context.beats += 1
            for task in ended:
                task.result()

    async def _attempts(self, records: Sequence[Any]) -> list[Any]:
        step, attempt = self.step, 0
        while True:
            await self._await_turn()
            # A failed attempt may have changed its records.
            given = list(map(copy_record, records)) if step.retries or len(records) > 1 else records
            call = asyncio.ensure_future(self._call(given))
            if not (await asyncio.wait([call], timeout=step.timeout))[0]:
                call.cancel()
            try:
                if not call.done():
                    raise TimeoutError(
                        f'{step.name} did not answer within {step.timeout:g} s; raise timeout= on the step'
                    )
                return call.result()
            except _Exit:
                raise
            except Exception:
                if attempt == step.retries:
                    raise
            await asyncio.sleep(min(FIRST_BACKOFF_SECONDS * 2**attempt, BACKOFF_SECONDS_MAX))
            attempt += 1

    async def _await_turn(self) -> None:
        """Calls start evenly spaced, retries included."""
        if self.step.rate:
            now = monotonic()
            start = max(now, self._next_start)
            self._next_start = start + 1 / self.step.rate
            await asyncio.sleep(start - now)

    async def _call(self, records: Sequence[Any]) -> list[Any]:
        step = self.step
        argument = list(records) if step.kind == 'batch' else records[0]
        try:
            if not step.is_async:
                found = await self._threads.call(lambda: [*step.fn(argument)] if step.yields else step.fn(argument))
            elif step.yields:
                found = [value async for value in step.fn(argument)]
            else:
                found = await step.fn(argument)
        except (SystemExit, KeyboardInterrupt) as error:
            raise _Exit(error) from None
        if step.kind == 'filter':
            return [argument] if found else []
        return list(found or ()) if step.yields or step.kind == 'batch' else [] if found is None else [found]
