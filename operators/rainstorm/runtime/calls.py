"""Runs a step whose calls overlap. All calls of a chunk end before its results go on, in the order of their records.

Only the last attempt of a call counts. The engine logs the results, so a crash can repeat a request but never changes
an answer that a later step has seen.
"""

from __future__ import annotations

import asyncio
from functools import cache
from inspect import isasyncgen, isawaitable, iscoroutine, isgenerator
from queue import SimpleQueue
from threading import Thread
from time import monotonic

from .._errors import Unavailable, UnsupportedError
from .._waiting import waiting
from ..graph.supplied import Supplied
from .attribution import Attribution, Call, UnknownTimesError
from .chunk import ALONE, SCATTERED, TOGETHER
from .operator import Operator, copy_record

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence
    from typing import Any

    from ..graph.calls import Calls
    from ..graph.nodes import Node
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
    def __init__(self, context: Context, node: Node, step: Calls) -> None:
        super().__init__(context, node)
        self.step = step
        self._threads = _Threads()
        self._next_start = 0.0
        self._resume_at = 0.0  # after an outage
        self._attribution = Attribution(self)
        context.chunk_records = None
        calls = ROUNDS * step.concurrency if step.concurrency > 1 else 1
        context.least_records = max(context.least_records, min(calls, int(step.rate or calls) + 1) * step.size)

    def push(self, side: int, chunk: Chunk) -> None:
        self.protect(chunk)
        size = self.step.size
        calls, failed = self.run(chunk)
        if size > 1:
            output = self._attribution.output(chunk, calls, SCATTERED)
        else:
            picks = [call.start for call in calls for _ in call.results]
            siblings = TOGETHER if any(len(call.results) > 1 for call in calls) else ALONE
            self.context.is_unmatched |= siblings == TOGETHER
            output = chunk.derive([result for call in calls for result in call.results], lambda: picks, siblings)
        if failed:
            failed.sort(key=lambda one: one[0])
            kept = self.report(chunk, failed, {0: self.step.name}, output if size == 1 else None)
            output = output if kept is None else output.select(kept)
        self.count(self.node, len(chunk.values), len(output.values))
        self.emit(output)

    def run(self, chunk: Chunk) -> tuple[list[Call], list[Failed]]:
        """The calls that have succeeded, in the order of their records, and the records that have failed alone."""
        if isinstance(self.step.fn, Supplied):
            self.step.fn.prepare()  # outside the timeout of a call
        calls: list[Call] = []
        failed: list[Failed] = []
        self._wait(self._run_all(chunk, list(chunk.values), calls, failed))
        calls.sort(key=lambda call: call.start)
        return calls, failed

    def _wait(self, work: Any) -> None:
        try:
            asyncio.run_coroutine_threadsafe(work, _event_loop()).result()
        except _Exit as carrier:
            raise carrier.args[0] from None

    def _ranges(self, chunk: Chunk, start: int, most: int) -> Iterator[tuple[int, int]]:
        """Each range is chosen when its call can start, because earlier calls show how long it may be."""
        size = self.step.size
        while start < most:
            end = self._attribution.end_of_call(chunk, start, min(start + size, most)) if size > 1 else start + 1
            yield start, end
            start = end

    async def _run_all(self, chunk: Chunk, records: list[Any], calls: list[Call], failed: list[Failed]) -> None:
        ranges = self._ranges(chunk, 0, len(records))

        async def run(start: int, end: int) -> None:
            try:
                call = Call(start, end, *await self._attempts(records[start:end]))
                if self.step.size > 1:
                    self._attribution.assign(chunk, call, lambda: call.given)
                calls.append(call)
            except _Exit:
                raise
            except Exception as error:
                if end - start == 1:
                    failed.append((start, error, records[start]))
                    self._stop_if_fatal(chunk, failed[-1])
                    return
                if isinstance(error, UnknownTimesError) and self.step.is_stateful:
                    raise _Exit(self._attribution.unrepeatable('its state')) from None
                for half in ((start, (start + end) // 2), ((start + end) // 2, end)):
                    for part in self._ranges(chunk, *half):
                        await run(*part)

        async def slot() -> None:
            for start, end in ranges:
                await run(start, end)

        # Every call has a timeout of its own, so the process is not hung as long as the event loop runs.
        slots = {asyncio.ensure_future(slot()) for _ in range(min(self.step.concurrency, len(records)))}
        while slots:
            ended, slots = await asyncio.wait(slots, timeout=HEARTBEAT_SECONDS, return_when=asyncio.FIRST_EXCEPTION)
            self.context.beats += 1
            for task in ended:
                if task.exception() is not None:
                    for other in slots:
                        other.cancel()
                task.result()

    def _stop_if_fatal(self, chunk: Chunk, failed: Failed) -> None:
        try:
            self.stop_if_fatal(chunk, failed, self.step.name)
        except UnsupportedError as error:
            raise _Exit(error) from None

    async def _attempts(self, records: Sequence[Any]) -> tuple[Sequence[Any], list[Any]]:
        """What the last attempt was given, and its results."""
        step, attempt = self.step, 0
        while True:
            await self._await_turn()
            # A failed attempt may have changed its records.
            given = list(map(copy_record, records)) if step.retries or len(records) > 1 else records
            call = asyncio.ensure_future(self._results_of(given))
            if not (await asyncio.wait([call], timeout=step.timeout))[0]:
                call.cancel()
            try:
                if not call.done():
                    raise TimeoutError(
                        f'{step.name} did not answer within {step.timeout:g} s; raise timeout= on the step'
                    )
                return given, call.result()
            except _Exit:
                raise
            except Unavailable as error:
                # The calls that were in flight together count as one try.
                if error.retry_after is not None or monotonic() >= self._resume_at:
                    self._resume_at = max(self._resume_at, monotonic() + waiting.begin_pause(step.name, error))
                continue
            except Exception:
                if attempt == step.retries:
                    raise
            await asyncio.sleep(min(FIRST_BACKOFF_SECONDS * 2**attempt, BACKOFF_SECONDS_MAX))
            attempt += 1

    async def _await_turn(self) -> None:
        """Calls start evenly spaced, retries included. None starts during the pause of an outage."""
        while (pause := self._resume_at - monotonic()) > 0:
            await asyncio.sleep(pause)
        if self.step.rate:
            now = monotonic()
            start = max(now, self._next_start)
            self._next_start = start + 1 / self.step.rate
            await asyncio.sleep(start - now)

    async def _results_of(self, records: Sequence[Any]) -> list[Any]:
        rule = self.step.deletion_rule
        if rule is None:
            return await self._call(records)
        results: list[Any] = []
        calls = rule.calls(list(records), results)
        records = next(calls)
        while True:
            found = await self._call(records)
            try:
                records = calls.send(found)
            except StopIteration:
                return results

    async def _call(self, records: Sequence[Any]) -> list[Any]:
        step = self.step
        argument = list(records) if step.kind == 'batch' else records[0]
        try:
            if step.is_async:
                found = step.fn(argument)
            else:
                found = await self._threads.call(lambda: _drained(step.fn(argument)))
            while isawaitable(found):
                found = await found
            found = _Yielded([value async for value in found]) if isasyncgen(found) else _drained(found)
        except (SystemExit, KeyboardInterrupt) as error:
            raise _Exit(error) from None
        if step.kind == 'filter':
            return [argument] if found else []
        if not (step.yields or step.kind == 'batch' or type(found) is _Yielded):
            return [] if found is None else [found]
        results = list(found or ())
        if coroutines := list(filter(iscoroutine, results)):
            for coroutine in coroutines:
                coroutine.close()
            raise TypeError(f'{step.name} returned coroutines as results; define it with async def, and await them')
        return results


class _Yielded(list):  # type: ignore[type-arg]
    """The values of a generator."""


def _drained(found: Any) -> Any:
    """What a call returns decides, since a lambda or a partial does not show what kind of function it calls."""
    return _Yielded(found) if isgenerator(found) else found
