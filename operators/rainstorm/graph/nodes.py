"""The nodes of a graph: sources, sinks, stateless steps and unions. Options are checked when a node is created."""

from __future__ import annotations

import os
import sys
from itertools import count

from .._callables import ASYNC, GENERATOR, Inspection
from .._steps import Filter

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from typing import Any

    from .._files import Format
    from .._steps import Step
    from .keys import Key
    from .query_files import Mention

_PACKAGE = os.path.dirname(os.path.dirname(__file__)) + os.sep
_numbers = count()


class GraphError(ValueError):
    """A mistake in the way that streams are connected."""


class Node:
    """One vertex. Nodes are numbered as they are created, so inputs come first and cycles cannot be written."""

    kind = ''
    is_timed: bool
    is_stateful = False
    is_table = False  # its output is the groups of a table (`runtime/tables`), which only the next kind of node reads
    traces_rows = False  # it is one of the nodes of `tables.py`
    handles_late = False  # a query has late() for all records that it counts as late
    is_hidden = False  # the user did not write it, so it has no counts
    keys: Sequence[Key] = ()  # for each input of a keyed step
    mention: Mention | None = None  # where a query names this source or sink
    was: str | None = None
    version = 1
    upgrade: Callable[[Any, int], Any] | None = None

    def __init__(self, label: str, inputs: Sequence[Node]) -> None:
        self.number: float = next(_numbers)
        self.label = label
        self.inputs = list(inputs)
        self.is_timed = any(node.is_timed for node in inputs)
        self.readers: list[Node] = []
        self.undecorated: list[Node] = []  # the places of steps after this one that still lack their function
        frame: Any = sys._getframe(1)
        while frame.f_back is not None and frame.f_code.co_filename.startswith(_PACKAGE):
            frame = frame.f_back
        self.file: str = frame.f_code.co_filename
        self.line = frame.f_lineno
        self.namespace: dict[str, Any] = frame.f_globals

    def attach(self) -> None:
        """Make the node known to its inputs, once its options have been accepted."""
        main = [step.fn for step in self.steps() if not isinstance(step, Filter)]
        for fn in self.functions():
            if not any(fn is other for other in main):
                self._check_plain(Inspection(fn))
        for node in self.inputs:
            node.readers.append(self)

    def applied_inputs(self) -> list[tuple[Node, int]]:
        """The nodes and sides at which it gets changes that it applies to a copy of their table."""
        return []

    def renumber(self) -> None:
        """Move the node behind all others, after one of its inputs has been replaced."""
        self.number = next(_numbers)

    def _check_plain(self, function: Inspection) -> None:
        """A filter, a key function and the like are called for their value or their effect."""
        if function.own_flags & ASYNC:
            raise self.error(
                f'{function.name} is an async function, and nothing would await it here; define it with def, and move '
                'the slow call to an async transform before this step'
            )
        if function.own_flags & GENERATOR:
            raise self.error(f'{function.name} yields, so it would never run here; write return instead of yield')

    @property
    def is_keyed(self) -> bool:
        return bool(self.keys) and not self.keys[0].is_global

    @property
    def is_limited(self) -> bool:
        """Whether it has a rate limit, which one process must enforce."""
        return any(getattr(step, 'rate', None) for step in self.steps())

    @property
    def uses_time(self) -> bool:
        """Whether the step itself reads the event times of its inputs."""
        return False

    def functions(self) -> list[Callable[..., Any]]:
        """All of the user's functions that the node calls."""
        return [key.function for key in self.keys if key.function is not None]

    def steps(self) -> list[Step]:
        """The user's main functions, which may keep state of their own."""
        return []

    def columns(self, side: int) -> tuple[str, ...]:
        """The columns that the node needs if input `side` is a CSV file."""
        return (self.keys[side].fields or ()) if self.keys else ()

    def set_version(self, version: int, upgrade: Callable[[Any, int], Any] | None) -> None:
        if isinstance(version, bool) or not isinstance(version, int) or version < 1:
            raise ValueError(f'{self.label}: version= must be a whole number, at least 1, not {version!r}')
        if upgrade is not None and not callable(upgrade):
            raise TypeError(f'{self.label}: upgrade= must be a function, called as upgrade(state, version)')
        if upgrade is not None and version == 1:
            raise ValueError(f'{self.label}: upgrade= converts the states of earlier versions; add version=2')
        self.version, self.upgrade = version, upgrade

    def signature(self) -> str:
        """How state is grouped. Stored state with another signature is refused."""
        return self.keys[0].signature() if self.keys else self.kind

    def described(self) -> dict[str, Any]:
        return {'kind': self.kind}

    def error(self, message: str) -> GraphError:
        return GraphError(f'{os.path.basename(self.file)}, line {self.line}: {message}')


class Source(Node):
    """`path` is None for the source that reads the command line's files or stdin."""

    kind = 'source'
    is_hidden = True
    queried_as: str | None = None  # 'rows' or 'keyed', if its records are the rows of a query's table
    queried_columns: Sequence[str] = ()  # what a query that gives it no format may mean by its columns
    is_quoted = False  # a query names it in quotes
    is_looked_up = False  # a query reads it only within lookup(), and does not follow it as a log
    is_watched = False  # it is such a file in a followed query, so the engine sends each version of it
    is_follow_optional = False  # the engine reads it once if it is a file that cannot grow
    may_be_view = False  # a query follows it in PostgreSQL (`followed_views.py`)
    is_server_view = False  # it only stands for a view that PostgreSQL computes, and has no records
    keeps_digits = False  # it is parsed by formats/exact_json.py
    function: Callable[..., Any] | None = None  # a generator, which the engine knows as python://NAME
    # The other arguments of source().
    declared_types: Mapping[str, str] | None = None
    splits: Sequence[str] = ()
    committed: Callable[[Any], object] | None = None
    frame_rows: list[Any] | None = None  # those of a frame that was passed to sql()

    def __init__(
        self, form: Format, path: str | os.PathLike[str] | None, follow: bool, name: str | None, envelope: bool = False
    ) -> None:
        self.path = None if path is None else _checked_path(path)
        super().__init__(name or _stem(self.path) or 'input', ())
        self.form = form
        self.follow = follow
        self.envelope = envelope
        self.is_named = name is not None
        self.stream: object = None
        self.csv_options: dict[str, Any] = {}  # those of csv() in a query

    def is_held_by(self, value: Any) -> bool:
        """Whether a variable with this value names the source."""
        return issubclass(type(value), type(self.stream)) and value is not None and value._stands_for(self.stream)


class Sink(Node):
    """`path` is None for the sink that writes to stdout or `--to`."""

    kind = 'sink'
    is_hidden = True
    function: Callable[..., Any] | None = None
    takes_upserts = False  # a table gives it rows, deletions and the bounds of transactions
    is_typed = False  # the function gets the types of fields

    def __init__(self, stream: Node, path: str | os.PathLike[str] | None, options: dict[str, Any]) -> None:
        self.path = None if path is None else _checked_path(path)
        super().__init__(_stem(self.path) or 'output', [stream])
        self.options = options

    def applied_inputs(self) -> list[tuple[Node, int]]:
        return [(self, 0)] if self.options.get('apply') or self.options.get('ofQuery') else []


class Map(Node):
    """A filter, transform or batch step."""

    def __init__(self, stream: Node, step: Step, is_hidden: bool = False) -> None:
        super().__init__(step.name, [stream])
        self.step = step
        self.kind = step.kind
        self.is_hidden = is_hidden

    def functions(self) -> list[Callable[..., Any]]:
        return self.step.functions()

    def steps(self) -> list[Step]:
        return [self.step]

    def described(self) -> dict[str, Any]:
        return self.step.described()


class Union(Node):
    kind = 'union'
    is_stateful = True

    def __init__(self, streams: Sequence[Node], name: str | None) -> None:
        super().__init__(name or 'union', streams)
        if len(streams) < 2:
            raise self.error('union() needs at least two streams')
        if len({node.is_timed for node in streams}) > 1:
            untimed = next(place for place, node in enumerate(streams) if not node.is_timed) + 1
            raise self.error(
                f'cannot unite timed and untimed streams: stream {untimed} has no event time; '
                'call timed() on it before union()'
            )

    @property
    def uses_time(self) -> bool:
        return self.is_timed

    def signature(self) -> str:
        return f'{len(self.inputs)} {"timed" if self.is_timed else "untimed"} inputs'


def keeps_records(node: Node) -> bool:
    """Whether the node passes on its input records themselves."""
    return node.step.keeps_records if isinstance(node, Map) else node.kind in ('timed', 'late', 'unique')


def label_of(fn: Any, name: str | None) -> str:
    if name is not None and not (isinstance(name, str) and name):
        raise TypeError(f'name= must be a non-empty string, not {name!r}')
    return name or Inspection(fn).name


def function_path(name: str) -> str:
    label = ''.join(char if char.isalnum() else '_' for char in name)
    return f'python://{label}'


def _checked_path(path: str | os.PathLike[str]) -> str:
    text = os.fspath(path) if isinstance(path, (str, os.PathLike)) else None
    if not isinstance(text, str) or not text:
        raise TypeError(f'a path must be a non-empty string, not {path!r}')
    return text


def _stem(path: str | None) -> str:
    name = os.path.basename((path or '').partition('?')[0].rstrip('/')).partition('.')[0]
    return ''.join(char for char in name if char.isascii() and (char.isalnum() or char in '-_')).strip('-_')
