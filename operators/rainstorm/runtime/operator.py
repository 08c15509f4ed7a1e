"""The base of all operators: passing on records and watermarks, and reporting failed records."""

from __future__ import annotations

from functools import cache
from gc import get_referents
from itertools import chain

from .._bytecode import kept_bytecode
from .._rows import Row
from ..formats.record import Record
from ..state.copies import SCALARS, copier, is_immutable, snapshot_of
from .chunk import ALONE, FOREVER, NEVER, TOGETHER, Chunk
from .context import Failure, TooLateError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from typing import Any

    from ..graph.nodes import Node
    from ..variables.shared import SharedObjects
    from .context import Context
    from .undo import Undo

    Failed = tuple[int, Exception, Any]  # the index of a record in its chunk, the error, and the record


def copy_record(value: Any) -> Any:
    if type(value) is dict:
        for field in value.values():
            if type(field) not in SCALARS:
                return copier(value)()
        return value.copy()
    return value if type(value) in SCALARS or isinstance(value, Row) else copier(value)()


def copier_for(values: Sequence[Any]) -> Callable[[Any], Any]:
    """The fastest function that does what `copy_record` does for each of `values`."""
    kinds = set(map(type, values))
    if kinds == {dict}:
        fields = get_referents(*values)  # the fastest way to their values
        return dict.copy if all(map(is_immutable, set(map(type, fields)))) else copy_record
    if kinds == {Record}:
        is_flat = all(map(is_immutable, set(map(type, chain.from_iterable(map(dict.values, values))))))
        return Record if is_flat else copy_record
    return _itself if all(kind in SCALARS or issubclass(kind, Row) for kind in kinds) else copy_record


def _itself(value: Any) -> Any:
    return value


class Operator:
    side = 0  # the input at which its failed records are retried
    only_reads = False  # it neither keeps nor changes records, so it needs no copies

    def __init__(self, context: Context, node: Node) -> None:
        self.context = context
        self.node = node
        self.outputs: list[tuple[Operator, int]] = []
        self.upstream: dict[int, Operator] = {}
        self.keeps_times = False  # a later step needs the times of the results
        self.output_of: Node | None = None  # the node whose output it emits, if it is the first to do so
        self.name = context.graph.names[node]

    def connect(self, consumer: Operator, side: int = 0) -> None:
        self.outputs.append((consumer, side))
        self.outputs.sort(key=lambda output: not output[0].only_reads)
        consumer.upstream[side] = self

    def push(self, side: int, chunk: Chunk) -> None:
        raise NotImplementedError

    def advance(self, side: int, watermark: int) -> None:
        self.forward(watermark)

    def rebuild(self) -> None:
        """Derive indexes from the store, which has been restored or has lost keys."""

    def retry(self, side: int, saved: Any, origin: Any) -> None:
        """Process a record that failed earlier. `origin` is as in `Chunk.origins`."""
        record, time, rank, key, event = saved
        chunk = Chunk([record], None if time is None else [time], None if rank is None else [rank], origin and [origin])
        chunk.keys, chunk.events = key, None if event is None else [event]
        self.push(side, chunk)

    def slowest(self) -> set[int]:
        """The inputs that the operator needs in order to make progress."""
        return set().union(*(operator.slowest() for operator in self.upstream.values()))

    def ahead(self, limit: int) -> set[int]:
        """The inputs whose records only pile up, once more than `limit` are waiting."""
        return set()

    def all_inputs(self) -> set[int]:
        return set().union(*(operator.all_inputs() for operator in self.upstream.values()))

    def emit(self, chunk: Chunk) -> None:
        """Each consumer gets its own copy of the records."""
        if not chunk.values:
            return
        if self.context.tap is not None:
            self.context.tap.emitted(self, chunk.values)
        if not self.keeps_times:
            chunk.times = chunk.ranks = None
        if len(self.outputs) == 1:
            consumer, side = self.outputs[0]
            consumer.push(side, chunk)
            return
        for consumer, side in self.outputs:
            is_shared = consumer.only_reads or (consumer, side) == self.outputs[-1]
            consumer.push(side, chunk.replace(chunk.values if is_shared else list(map(copy_record, chunk.values))))

    def forward(self, watermark: int) -> None:
        for consumer, side in self.outputs:
            consumer.advance(side, watermark)

    def earlier_newest(self) -> tuple[int, str] | None:
        """The newest event time that earlier scheduled runs have given this step, and its file or partition."""
        return max(filter(None, (one.earlier_newest() for one in self.upstream.values())), default=None)

    def mistyped_time(self, side: int | None = None) -> str:
        """For the error of a late record: the record of an earlier run that has set the watermark, if there is one."""
        newest = (self if side is None else self.upstream[side]).earlier_newest()
        if newest is None:
            return ''
        from .stamps import shown_time

        time, file = newest
        step = self.context.graph.names[self.node]
        return (
            f'an earlier run read {shown_time(time)} in {file}; if that is mistyped, correct it and reload, '
            f'or start empty with --drop-state {step}; otherwise '
        )

    def count(self, node: Node, taken: int, given: int) -> None:
        counts = self.context.counts[node]
        counts[0] += taken
        counts[1] += given

    def protect(self, chunk: Chunk) -> None:
        """Call this before user code gets the records. It may change one and then fail, and a retry needs the original.

        A record that is alone with its source record is retried from the source's text instead.
        """
        if self.context.can_retry and chunk.siblings != ALONE and chunk.originals is None:
            originals = snapshot_of(chunk.values)
            chunk.originals = originals and cache(originals)

    def failure(self, chunk: Chunk, index: int, error: Exception, record: Any, roles: dict[int, str]) -> Failure:
        failure = Failure(error, record, roles)
        failure.origin = None if chunk.origins is None else chunk.origins[index]
        failure.is_whole = chunk.siblings == ALONE and failure.origin is not None
        time, rank, event = (None if one is None else one[index] for one in (chunk.times, chunk.ranks, chunk.events))
        if chunk.originals is not None:
            record = chunk.originals()[index]
        failure.retry = self.name, self.side, (record, time, rank, chunk.keys and [chunk.keys[index]], event)
        return failure

    def stop_if_fatal(self, chunk: Chunk, failed: Failed, role: str) -> None:
        """Raises UnsupportedError if this record cannot become a dead letter, so that no further call is made."""
        self.context.check(self.failure(chunk, *failed, {0: role}))

    def report(
        self, chunk: Chunk, failed: Sequence[Failed], roles: dict[int, str], output: Chunk | None = None
    ) -> Sequence[int] | None:
        """Report the records of `chunk` that failed. A failed source record should have no results at all.

        If it has some in `output`, return the indexes of the other results.
        """
        failures = [self.failure(chunk, index, error, record, roles) for index, error, record in failed]
        origins, kept = chunk.origins, None
        is_together = chunk.siblings == TOGETHER and (output is None or self._is_beside_source())
        if is_together and origins is not None and all(type(one) is int and one >= 0 for one in origins):
            whole = {failure.origin for failure in failures}
            if output is None:  # the step has consumed the other values
                skipped = {index for index, _, _ in failed}
                whole.difference_update(origin for index, origin in enumerate(origins) if index not in skipped)
            else:
                kept = [index for index, origin in enumerate(output.origins or ()) if origin not in whole]
                whole -= self.untraced(origins, output)
            for failure in failures:
                failure.is_whole = failure.origin in whole
        reported = set()
        for failure in failures:
            if not (failure.is_whole and chunk.siblings != ALONE and failure.origin in reported):
                self.context.failed(failure)
            if failure.is_whole and chunk.siblings != ALONE:
                reported.add(failure.origin)
        return kept

    def _is_beside_source(self) -> bool:
        """Otherwise, whether the values of one source record are still together would depend on tasks and batches."""
        return not any(node.is_stateful or node.is_limited for node in self.context.graph.upstream(self.node))

    def untraced(self, origins: Sequence[int], output: Chunk) -> set[int]:
        """The origins of inputs that may have contributed to results whose own origin is unknown."""
        return set()


class StatefulOperator(Operator):
    """Has tables in the store, and remembers its watermark there."""

    def __init__(self, context: Context, node: Node, name: str | None = None) -> None:
        super().__init__(context, node)
        name = name or context.graph.state_names[node]
        self.state = context.store.step(name, node.signature())
        # Attribute access costs time, so results are plain dictionaries if they are only written.
        self.has_readers = context.returns_results or any(
            one.kind != 'sink' for one, _ in context.graph.consumers[node]
        )
        self.watermark = NEVER
        self.is_ranked = False  # the results of several tasks will be merged in the order of one
        self._last_time = NEVER
        self._numbered = 0
        self.undo: Undo | None = None  # for a function of the user's that may change its state
        self._shared: dict[bool, SharedObjects] = {}
        self.state.shared_in = self._shared_in

    def rebuild(self) -> None:
        self.watermark = self.state.task.data.get('watermark', NEVER)
        self._numbered = self.state.task.data.get('numbered', 0)

    def rebuild_for(self, tables: set[Any]) -> None:
        """Another process of this task has changed these tables."""
        self.rebuild()

    def holds_states(self, table: Any) -> bool:
        """Whether the values of a table contain states of the user's function."""
        return False

    def _shared_in(self, table: Any, values: list[Any], holders: int, is_logging: bool) -> dict[int, Any]:
        undo = self.undo if self.holds_states(table) else None
        may_change = undo is not None
        if may_change not in self._shared:
            with kept_bytecode():
                from ..variables.shared import SharedObjects

            self._shared[may_change] = SharedObjects(may_change, undo or ())
        return self._shared[may_change].among(values, holders, is_logging)

    def converted(self, value: Any, convert: Callable[[Any], Any]) -> Any:
        """A value of such a table, with `convert` applied to each state in it."""
        return convert(value)

    def ranks_of(self, chunk: Chunk) -> Sequence[Any]:
        """A unique, ascending value for each record."""
        if chunk.ranks is not None:
            return chunk.ranks
        first = self._numbered
        self._numbered += len(chunk.values)
        self.state.task.put('numbered', self._numbered)
        return range(first, self._numbered)

    def catch_up(self, chunk: Chunk) -> None:
        """A retried record can be behind the watermark. It then takes its turn there, and `events` keeps its time."""
        if chunk.times is not None and chunk.times[0] < self.watermark < FOREVER:
            chunk.events = chunk.events or chunk.times
            chunk.times = [max(time, self.watermark) for time in chunk.times]

    def own_time(self, chunk: Chunk) -> int | None:
        """The entry in `events` of the record that was read last."""
        return None if chunk.events is None else chunk.events[chunk.index()]

    def too_late(self, reason: str) -> TooLateError:
        if self.context.is_retried:
            return TooLateError(f'{self.node.label} can no longer count the retried record: {reason}')
        remedy = f'{self.mistyped_time()}set late= to wait longer, or to leave such records out'
        return TooLateError(f'{self.node.label} can no longer count the late record: {reason}; {remedy}')

    def refuse(self, chunk: Chunk, picks: Sequence[int], reason: str, side: int = 0) -> None:
        """Send some late or retried records to the dead-letter queue."""
        for index in picks:
            failure = self.failure(chunk, index, self.too_late(reason), chunk.values[index], {0: self.node.label})
            failure.retry = failure.retry and (self.name, side, failure.retry[2])
            self.context.failed(failure)

    def emit(self, chunk: Chunk) -> None:
        if chunk.times:
            self._last_time = chunk.times[-1]
        if not self.is_ranked:
            chunk.ranks = None
        super().emit(chunk)

    def forward(self, watermark: int) -> None:
        """The last finite watermark is the time of the last result, so every task sees the same end of the stream."""
        if watermark <= self.watermark:
            return
        if watermark == FOREVER and self.node.is_timed and self._last_time > self.watermark:
            super().forward(self._last_time)
        self.watermark = watermark
        self.state.task.put('watermark', watermark)
        super().forward(watermark)
