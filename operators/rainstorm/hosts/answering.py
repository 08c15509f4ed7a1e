"""Writes the answers of a worker to the engine (`worker.py`; native-proto/batch.md has the members).

An *answer* is a `results` frame. It says that so many more input records are done, and has everything that they caused:
results, dead letters, counts, and the changes of state (the *changelog*). A slow batch of 1,000 records may get answers
for 400 and 600, and several quick batches may share one.
"""

from __future__ import annotations

from time import monotonic

from .._report import counters
from .._waiting import waiting
from .._warnings import take_messages
from ..runtime.context import Rollback
from ..variables.watch import CHEAP_CHECK_REFERENCES
from .state_cost import StateCost
from .state_frames import StateFrames
from .watermarks import lowest_watermark, take_newest

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Collection

    from ..graph.graph import Graph
    from ..runtime.context import Failure
    from ..variables.watch import Watch
    from .combining import Combination
    from .letters import Letters
    from .part_output import PartOutput
    from .protocols import Connection, Head
    from .samples import Sampler
    from .state_guard import StateGuard

# Records that may wait for another input before the inputs that run ahead are paused.
WAITING_RECORDS = 10_000


class Answering(StateFrames):
    # `PartSetup.on_open` sets these.
    watch: Watch
    _combination: Combination
    _delimiters: dict[int, str]
    _guard: StateGuard
    _letters: Letters
    _unsent: PartOutput

    def __init__(self, graph: Graph, connection: Connection) -> None:
        super().__init__(graph, connection)
        self.has_replicas = False  # other processes run this task too
        self.on_logged: Callable[[bytes], None] | None = None  # gets each entry of the changelog
        self._is_ending = False
        self._answered = 0  # records of the batch that earlier answers covered; negative: those of earlier batches
        self._marks = 0  # inputs since the last answer that were markers or control messages
        self._is_opaque = False  # the batch has serialized records, and not the text of a source
        self._blanks: Collection[int] = ()  # the indexes of the batch's blank rows
        self._blanks_at_end = 0  # of the previous batch
        self._overhead = 0.0  # the seconds that have been reported
        self._state_cost = StateCost()
        self._watermark: Head | None = None
        self._keys: int | None = None  # as last reported
        self._sampler: Sampler | None = None

    def _query_seconds(self) -> float:
        return sum(query.state.seconds() for query in self.built.queries)

    def _failed(self, failure: Failure) -> None:
        blanks = 0 if failure.line is None else self._blanks_before(failure.line)
        self._letters.add(failure, self._answered, blanks, self._is_opaque, self._delimiters)

    def _blanks_before(self, index: int) -> int:
        """How many blank rows directly precede an index in the batch."""
        first = index
        while first - 1 in self._blanks:
            first -= 1
        return index - first + (0 if first else self._blanks_at_end)

    def _output(self) -> tuple[list[bytes], Head]:
        return self._unsent.take(self.built)

    def _send_results(self) -> None:
        """Sends the results so far, without marking any input as done."""
        data, members = self._output()
        self.connection.write('results', b''.join(data), records=0, **members)

    def _answer(self, records: int) -> None:
        """Marks the next `records` inputs as done."""
        context = self.context
        self.runner.refresh()
        waiting.end()
        if self.built.scanner:
            self.built.scanner.send_rows()
        for outlet in self.built.outlets:
            outlet.flush()
        data, members = self._output()
        members.update(records=records, counts=[context.counts[node] for node in self.graph.steps])
        context.counts = {node: [0, 0] for node in self.graph.nodes}
        if self.runner.has_parts:
            members['postponed'] = True
        if any(query.has_unflushed for query in self.built.queries):
            members['unflushed'] = True
        if own_state := self._guard.state():  # a step keeps state in the user's own variables
            if self.has_replicas:
                raise Rollback(context.undo, True)
            members['ownState'] = own_state
            context.store.memory = None  # the variables may share objects with the state of keys
        if context.store.is_logged and not self._is_ending:
            self._add_changelog(data, members, bool(own_state))
        members.update(self._reports(records))
        if self.watch.size > CHEAP_CHECK_REFERENCES or self.built.queries or self._state_cost.seconds:
            reported = self._overhead
            self._overhead = self.watch.seconds + self._query_seconds()
            members['overheadMs'] = round(1000 * (self._overhead - reported + self._state_cost.seconds))
        self.connection.write('results', b''.join(data), **members)
        size = sum(map(len, data))
        self._combination.answered(size, result_bytes=size - members.get('state', 0), is_divided='postponed' in members)
        self._answered += records
        self._marks = context.texts = 0
        context.is_unmatched = False
        context.awaited.clear()
        context.late.clear()
        context.found_outliers.clear()
        counters.clear()
        if not self._is_ending:
            self._relieve()

    def _add_changelog(self, data: list[bytes], members: Head, has_own_state: bool) -> None:
        store = self.context.store
        self.runner.release_records()
        if self.has_replicas and store.has_shared_changes():
            raise Rollback(self.context.undo, True)
        values, start = store.changed_values(), monotonic()
        changes = store.changes()
        if has_own_state:  # the engine recovers by replaying the input
            self._state_cost = StateCost()
            return
        entry = self.codec.encode_logged(changes)
        # A query logs only the rows that have changed, and a replica cannot cut a batch whose entry grows too large.
        if not (self.built.queries or self.has_replicas):
            self._state_cost.stored(values, len(entry), self.codec.patched_bytes(), monotonic() - start)
        data.append(entry)
        members['state'] = len(entry)
        if self.on_logged is not None:
            self.on_logged(entry)
        if (keys := store.size()) != self._keys:
            members['keys'] = self._keys = keys

    def _reports(self, records: int) -> Head:
        """The members that an answer for so many records has only if they are not empty."""
        context = self.context
        names = self.graph.names
        blank_rows = sum(self._answered <= index < self._answered + records for index in self._blanks)
        optional = {
            'marks': self._marks + blank_rows,
            'failed': self._letters.take(),
            'late': {names[node]: number for node, number in context.late.items()},
            'outliers': [[*name, run] for name, run in context.found_outliers.items()],
            'counters': dict(counters),
            'texts': context.texts,
            'unmatched': context.is_unmatched or not all(query.is_matched for query in self.built.queries),
            'awaited': sorted(context.awaited),
            **take_messages(),
            'satisfied': self.runner.satisfied(),
            'queries': {query.name: query.state.view.figures() for query in self.built.queries if query.state.has_view},
            'samples': self._sampler and self._sampler.take(),
            **(self._event_time() if self.built.has_hints and not self._is_ending else {}),
        }
        return {name: value for name, value in optional.items() if value}

    def _paused_inputs(self) -> set[int]:
        return self.runner.paused(WAITING_RECORDS)

    def _event_time(self) -> Head:
        members: Head = {'paused': sorted(self._paused_inputs()), 'newest': take_newest(self.built)}
        if (watermark := lowest_watermark(self.built)) not in (None, self._watermark):
            members['watermark'] = self._watermark = watermark
        return members
