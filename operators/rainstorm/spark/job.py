"""What the driver and its tasks tell each other: a `Job` goes to every task, and each returns a `Summary`."""

from __future__ import annotations

from collections import Counter
from copy import deepcopy
from time import time_ns
from typing import NamedTuple

from .planning import ONE_TASK

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from typing import Any

    from .._files import Format
    from ..graph.graph import Graph
    from ..variables.watch import Watch
    from .query_tasks import Column
    from .reading import File


class Job:
    """What the driver has decided. The tasks plan the same parts from their own copy of the graph."""

    def __init__(self, load: Callable[[], tuple[Graph, Watch]], partitions: int) -> None:
        self.load = load
        self.partitions = partitions
        self.inputs: list[tuple[Format, list[File]]] = []  # by the number of a source
        self.files: dict[str, list[File]] = {}  # by its name
        # By each CSV sink that takes no formulas, the columns that it selects, if any.
        self.formula_columns: dict[str, Sequence[str]] = {}
        self.is_short = False  # as in `graph/short_input.py`
        self.started_at = time_ns() // 1000
        self.memory: int | None = None  # the bytes beyond which a query spills
        # By query (`query_plans.py`).
        self.bindings: dict[str, str] = {}
        self.sharing: dict[str, str] = {}
        self.filled: set[Column] = set()  # columns that are empty in the sample, and whose values fit their types
        self.result_types: dict[str, dict[str, str]] = {}  # by sink, as far as they are known before the run

    def configure(self, graph: Graph) -> None:
        """Gives the sources their formats. A timed table needs its clock only if one view gets several files."""
        files = {}
        for source, (form, source_files) in zip(graph.sources, self.inputs):
            source.form = deepcopy(form)
            files[source] = source_files
        for query, side in graph.timed_tables():
            has_several = any(source is query.tables[side].origin and len(files[source]) > 1 for source in files)
            query.use_clock(side, has_several and self.sharing.get(graph.names[query]) == ONE_TASK)
        graph.reconnect()
        self.files = {graph.names[source]: source_files for source, source_files in files.items()}


class Stop(NamedTuple):
    """Why the run cannot continue. `request` has the wider types that a query needs, if that is the cause."""

    task: int
    message: str
    request: Any


class Summary:
    """What one or more tasks have found.

    `counts` are added up. Their keys are ('read',), ('results', sink), ('late', step), ('counted', counter) and
    ('failed', error type, place). Of `highest`, the maximum is taken. Its keys are ('watermark', part, side), and
    ('newest', clock, file number, start of the segment) for the newest event time.
    """

    def __init__(self) -> None:
        self.counts: Counter[tuple[Any, ...]] = Counter()
        self.highest: dict[tuple[Any, ...], int] = {}
        self.stop: Stop | None = None  # the earliest in the input
        self.filled: set[tuple[int, Column]] = set()  # as in `Job`, each with the task that has found values
        self.result_types: dict[str, dict[str, str]] = {}

    def counts_of(self, kind: str) -> dict[Any, int]:
        """The counts above zero whose keys begin with `kind`, by the rest of their keys."""
        return {key[1:]: number for key, number in self.counts.items() if key[0] == kind and number}

    def raise_to(self, key: tuple[Any, ...], value: int) -> None:
        self.highest[key] = max(value, self.highest.get(key, value))

    def fail(self, task: int, error: BaseException) -> None:
        self.stop = Stop(task, str(error), getattr(error, 'request', None))

    def add(self, other: Summary) -> None:
        self.counts.update(other.counts)
        for key, value in other.highest.items():
            self.raise_to(key, value)
        if other.stop and (self.stop is None or other.stop.task < self.stop.task):
            self.stop = other.stop
        self.filled |= other.filled
        self.result_types.update(other.result_types)
