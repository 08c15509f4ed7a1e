"""What the operators of one part share, and what they report to their host.

A *part* is the piece of a job's graph that one task runs. Its *host* is the program that feeds it: a worker's process,
a standalone run, or Spark. The host fills the `Context` with the job's settings, the runner keeps the facts about the
current records in it, and operators hand each failed record to `Context.failed`.
"""

from __future__ import annotations

from collections import Counter
from time import time_ns

from .._errors import UnsupportedError as UnsupportedError
from ..state.store import Store
from .chunk import CACHED_RECORDS, NEVER, Chunk
from .deadline import DeadlinePause

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Mapping, Sequence
    from typing import Any

    from .._inlined import Inliner
    from .._pieces import Piece
    from ..graph.graph import Graph
    from ..graph.nodes import Node, Source
    from ..variables.watch import Watch
    from .tap import Tap

    Place = tuple[int, str | None, tuple[int, ...], int | None, bool, bool]

# The input of results that belong to no file. That of a retried record is -1.
NO_FILE = -2
# The input of the splits that a clock knows from the readers of their source (`relayed_clock.py`).
RELAYED = -3


class RetryUnsafeError(BaseException):
    """The effects of a failed call cannot be undone. It ends the run, whatever the user's code catches."""


class Rollback(BaseException):
    """Asks for a return to the last commit. The arguments are the next process's `undo`, and whether it runs alone."""


class TooLateError(Exception):
    """A late or retried record can no longer count."""


class Failure:
    """A record on which a step raised. `roles` says what each line of a generated loop does; 0 stands for any line.

    origin    Where its source record is; see `Chunk.origins`.
    is_whole  Nothing else that was made from the source record has had an effect.
    retry     The step, the input and the record with which to try again; None if that is not possible.
    """

    def __init__(self, error: Exception, record: Any, roles: dict[int, str]) -> None:
        self.error = error
        self.record = record
        self.roles = roles
        self.origin: Any = None
        self.is_whole = False
        self.retry: tuple[str, int, Any] | None = None
        self.line: int | None = None  # the runner derives these from `origin`
        self.near: int | None = None


class Input:
    """One producer: a file, pattern or topic of `source`, or a task of the part named `part`."""

    def __init__(
        self, name: str = '', source: Source | None = None, part: str | None = None, has_snapshot: bool = False
    ) -> None:
        self.name = name
        self.source = source
        self.part = part
        self.has_snapshot = has_snapshot  # its first transaction holds the rows of a table, or all that a rebuild needs
        self.is_relayed = False  # it is another stage, and the engine reports when that has caught up
        self.is_awaited = False  # a lookup waits until it has caught up after a start or an outage
        self.is_scanned = False  # it stands for the tasks that scan `source` for a query, and sends their messages


class Context:
    def __init__(
        self,
        graph: Graph,
        inputs: Sequence[Input],
        failed: Callable[[Failure], None],
        *,
        is_counted: bool = False,
        is_logged: bool = False,
        is_short: bool = False,
        unbounded: Collection[Source] = (),
    ) -> None:
        self.graph = graph
        self.inputs = inputs
        self.failed = failed
        self.check: Callable[[Failure], None] = lambda failure: None  # raises if a failure must end the run
        self.store = Store(is_logged)
        self.is_counted = is_counted
        self.is_short = is_short  # the input is small and complete, so windows can wait for its end
        self.unbounded = unbounded
        self.followed: Collection[Source] = [source for source in graph.sources if source.follow]
        self.scheduled: Collection[Source] = ()  # followed sources that each run reads until it has caught up
        self.is_caught_up = False  # this run has. The engine says so to each process, so it is not stored.
        self.queries: Mapping[str, Mapping[str, Any]] = {}  # by step, as the job has stored them
        self.dropped: Mapping[str, int] = {}  # by step, the revision of the job in which its state was dropped
        self.reloaded: Collection[Source] = ()  # the lookup tables that come in versions
        self.joined_tables: Sequence[Mapping[str, Any]] = ()  # of a scheduled run, as in the `open` frame
        self.awaited: set[int] = set()  # the numbers of those in which a further row could match a record
        self.transactions: Mapping[str, Mapping[str, bool]] = {}  # by name, the sinks that apply transactions whole
        self.generation = 0  # of the tables that the current records must be joined to
        self.keeps_arrival_order = False  # records are never sorted by time
        self.counts: dict[Node, list[int]] = {node: [0, 0] for node in graph.nodes}
        self.late: Counter[Node] = Counter()
        self.inherited_outliers: Mapping[str, Sequence[str]] = {}  # by split, the runs of `outlier_runs.py`
        self.found_outliers: dict[tuple[str, str], str] = {}  # by split and id, the runs that the host has to report
        self.texts = 0  # results of the job's own output that are strings, and so are written without quotes
        self.is_unmatched = False  # since the last answer, a result was not the only one of a record
        self.inliner: Inliner | None = None
        self.watch: Watch | None = None
        self.tap: Tap | None = None
        self.commits_parts = False  # the host can spread a large flush of a query over several commits
        self.started_at = time_ns() // 1000  # `now()` of a bounded query, unless its state has an earlier time
        self.flush_seconds = 0.0  # the time that all queries have spent in flushes
        self.unhurried = DeadlinePause()  # for work that no record's deadline counts
        self.can_rebuild = False  # the engine can read all input again, and replace the results
        self.never_rebuilds = False  # it is certain not to
        self.sends_origins = False  # retry payloads and messages name their source records
        self.unanswered = 0  # records of earlier batches that will be answered with the present one
        self.least_records = 1  # a smaller slice would leave concurrent calls idle
        self.chunk_records: int | None = CACHED_RECORDS  # None if a step works better on long lists
        self.undo: str | None = None  # the least effort that undoing needs; None unless the host handles `Rollback`
        self.can_retry = False  # failed records are kept for `dlq retry`
        self.returns_results = False  # the caller reads them as objects
        # The records that are being processed.
        self.input = 0
        self.split: str | None = None
        self.is_retried = False
        self.route: tuple[int, ...] = ()  # the inputs that they have taken at unions
        self.is_unordered = False  # they are rows of a table's snapshot
        self.now: int | None = None  # the logged wall clock in microseconds
        self.received_at: int | None = None  # when the task received them; unlike `now`, every source has it
        self.position = NEVER
        self.is_out_of_order = False  # several tasks read the source, and these records have no place in its order
        self.may_hold = False  # more chunks of the same piece follow, and `Clock.park` is called after them
        self.holders: dict[object, Callable[[], None]] = {}  # to call after those chunks, for joins that hold records
        self.parse_json: Callable[[str], Any] | None = None  # a faster parser that suits the current lines
        self.taken: Piece | None = None  # the source's records that are passing through the steps
        self.detach: Callable[[int], Any] = lambda index: None
        # The arguments of `source_positions.Numbering` for the current piece, if it is from a source.
        self.numbering: tuple[int, Sequence[int], Sequence[list[Any]]] | None = None
        # Gives `detach` for a batch that a query takes as text.
        self.origins_in: Callable[[Piece], Callable[[int], Any]] = lambda piece: lambda index: None
        self.active = Chunk(())
        self.beats = 0  # rises during work that belongs to no record

    def _unfinished_sources(self, node: Node) -> set[Node]:
        followed = [source for source in self.followed if not source.is_follow_optional]
        return {*self.graph.upstream(node)} & {*self.unbounded, *followed}

    def is_finished(self, node: Node) -> bool:
        """Whether all the input that leads to the node exists already."""
        return self.is_short or not self._unfinished_sources(node)

    def is_scheduled(self, node: Node) -> bool:
        """Whether all that input exists for the present run, but a later run may add more."""
        sources = self._unfinished_sources(node)
        return bool(sources) and sources.issubset(self.scheduled)

    @property
    def place(self) -> Place:
        """What a clock needs to know about the records that are being processed."""
        return self.input, self.split, self.route, self.now, self.is_unordered, self.is_retried

    @place.setter
    def place(self, place: Place) -> None:
        self.input, self.split, self.route, self.now, self.is_unordered, self.is_retried = place
