"""A complete graph: the nodes that lead to some sinks, their unique names, and what follows from their connections."""

from __future__ import annotations

from .._bytecode import kept_bytecode
from .._markers import markers
from .lookups import check_reloads
from .nodes import GraphError, Node, Sink, Source, function_path, keeps_records
from .own_history import OWN_HISTORY, is_within
from .routes import Route, depends_on_order, is_direct, routes_of
from .time import Timed

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping, Sequence
    from typing import Any

    from .._steps import Step
    from .fusion import Fusions
    from .query import Query


class Graph:
    """`variables` are further places, besides each source's module, where the name of a source may be found."""

    def __init__(self, sinks: Sequence[Sink], variables: Mapping[str, object] | None = None) -> None:
        self.is_per_file = True  # False for a job that was stored when only direct routes were tracked
        self.fusions: Fusions | None = None  # of its queries, under the engine
        self.schema_entries: dict[Node, dict[str, Any]] = {}  # only for `plan --write-schema`
        self.pinned_names: dict[Node, str] = {}  # the state names that a stored job has fixed
        self.max_dead_letters: int | None = None  # how many failed records the program tolerates
        self._connect(sinks, variables or {})
        if copies := [entry for node in self.nodes for entry in node.applied_inputs()]:
            from .dropped_updates import delete_dropped_rows

            delete_dropped_rows(copies, self.consumers)

    def reconnect(self) -> None:
        """Call this after the inputs of some nodes have been replaced."""
        self._connect(self.sinks, {})

    def _connect(self, sinks: Sequence[Sink], variables: Mapping[str, object]) -> None:
        self.nodes = reachable(sinks, lambda node: node.inputs)
        self.consumers: dict[Node, list[tuple[Node, int]]] = {node: [] for node in self.nodes}
        for node in self.nodes:
            for side, upstream in enumerate(node.inputs):
                self.consumers[upstream].append((node, side))
        self.sources = [node for node in self.nodes if isinstance(node, Source)]
        self.sinks = [node for node in self.nodes if isinstance(node, Sink)]
        self.steps = [node for node in self.nodes if not node.is_hidden]
        for source in self.sources:
            _name_after_variable(source, variables)
        others = [node for node in self.nodes if node.is_hidden and not isinstance(node, (Source, Sink))]
        self.names = {**_unique([*self.steps, *self.sources, *others], ' '), **_unique(self.sinks, '-')}
        for source in self.sources:
            if source.frame_rows is not None:  # two queries may give their frames the same name
                source.path = function_path(self.names[source])
        # Adding a stateless step of the same name must not change where state is stored.
        self.state_names = _unique([node for node in self.nodes if node.is_stateful], ' ', self.pinned_names)
        for source in self.sources:
            dialect = source.form.dialect
            if dialect is None:
                continue
            dialect.needed.update(self.columns_needed(source))
            dialect.queried = source.queried_columns
            dialect.is_only_queried = self._is_only_queried(source)
            if dialect.chooses_decimals and self._declares_types():
                from .declared_texts import checked_texts, declared_texts

                dialect.declared_texts = sorted(declared_texts(self._queries(), source))
                dialect.checked_texts = checked_texts(self, self._queries()[0], dialect.declared_texts)

    def _is_only_queried(self, node: Node) -> bool:
        others = [reader for reader, _ in self.consumers[node] if reader.kind != 'sql']
        return all(reader.kind == 'timed' and self._is_only_queried(reader) for reader in others)

    def _queries(self) -> list[Any]:
        return [node for node in self.nodes if node.kind == 'sql']

    def _declares_types(self) -> bool:
        return any(query.types or table.types for query in self._queries() for table in query.tables)

    def timed_tables(self) -> list[tuple[Query, int]]:
        """Each query and input that has a `TableClock`, whether or not that is in the graph."""
        queries = self._queries()
        return [(query, side) for query in queries for side, table in enumerate(query.tables) if table.clock]

    def use_clocks(self, is_needed: Callable[[Query, int], bool]) -> None:
        """Keep only the needed clocks, and those with an idle time or a history. A single file needs none."""
        tables = self.timed_tables()
        wanted = {(query, side): query.tables[side].needs_clock or is_needed(query, side) for query, side in tables}
        if any(query.tables[side].has_own_clock != is_used for (query, side), is_used in wanted.items()):
            for (query, side), is_used in wanted.items():
                query.use_clock(side, is_used)
            self.reconnect()

    def check(self, declared: Iterable[Node] = ()) -> None:
        """Raise GraphError unless the graph can run. `declared` are further nodes that must be part of it."""
        for node in reachable([*self.nodes, *declared], lambda node: (*node.inputs, *node.readers)):
            # A mirror or a query reads the text of its source, without the step that parses it.
            is_bypassed = node.is_hidden and node.kind == 'transform' and node.inputs[0] in self.consumers
            is_bypassed |= node.kind == 'table' and any(step in self.consumers for step in self.upstream(node)[:1])
            if node not in self.consumers and not node.readers and not is_bypassed:
                what = f'the stream {node.label}' if isinstance(node, Source) else f'the output of {node.label}'
                raise node.error(f'{what} goes nowhere; write it with to(), use it in another stream, or remove it')
        self.check_ends()

    def check_ends(self) -> None:
        """Raise GraphError if the sources or the sinks conflict."""
        unnamed = [source for source in self.sources if source.path is None]
        if len(unnamed) > 1:
            raise unnamed[1].error('only one source can read the files on the command line; give this one a path')
        functions = [source for source in self.sources if source.function is not None]
        addresses = [str(source.path).partition('?')[0] for source in functions]
        for place, source in enumerate(functions):
            if addresses[place] in addresses[:place]:
                raise source.error('two source functions have the same name; give one of them name=')
        paths = [sink.path for sink in self.sinks]
        for place, sink in enumerate(self.sinks):
            if sink.path in paths[:place]:
                raise sink.error(f'two streams are written to {sink.path}; combine them with rainstorm.union()')
        check_reloads(self)
        for node in self.nodes:
            if node.kind == 'lookup':
                later = reachable([node], lambda each: (reader for reader, _ in self.consumers[each]))
                node.check_readers(later)  # type: ignore[attr-defined]
        self._check_histories()
        self.check_followed([source for source in self.sources if source.follow])

    def history_sources(self) -> list[Source]:
        histories = [node.history for node in self.nodes if isinstance(node, Timed) and node.history]
        return [node for node in reachable(histories, lambda each: each.inputs) if isinstance(node, Source)]

    def _check_histories(self) -> None:
        written = [sink.path for sink in self.sinks if sink.path]
        for source in self.history_sources():
            if source.path and any(is_within(source.path, path) for path in written):
                raise GraphError(OWN_HISTORY)

    def check_followed(self, followed: Sequence[Source]) -> None:
        """Raise GraphError if a step would wait for the end of one of these sources."""
        for node in self.nodes if followed else ():
            if node.kind == 'join' and not node.uses_time and set(followed) & set(self.upstream(node.inputs[0])):
                raise node.unbounded_error()  # type: ignore[attr-defined]
            if isinstance(node, Timed) and node.history and set(followed) & set(self.upstream(node.history)):
                problem = f'the history of {node.step} is followed, so it would never end'
                raise node.error(f'{problem}; read it without follow')

    def keep_markers(self) -> None:
        """From now on, pickles and copies keep the identity of the markers in the user's code."""
        found: dict[tuple[str, ...], dict[str, object]] = {}  # by the user's modules

        def search() -> dict[str, object]:
            with kept_bytecode():
                from ..variables.constants import find_markers, user_modules

            if (modules := tuple(user_modules())) not in found:
                found[modules] = find_markers(modules, {self.names[node]: node.functions() for node in self.nodes})
            return found[modules]

        markers.use(search)

    @property
    def has_table(self) -> bool:
        """Whether Python steps read a table. Only its source knows where its transactions end, so it is one part."""
        return any(node.is_table for node in self.nodes)

    def user_steps(self) -> list[Step]:
        return [step for node in self.nodes for step in node.steps()]

    def upstream(self, node: Node) -> list[Node]:
        """The node and everything that leads to it."""
        return reachable([node], lambda each: each.inputs)

    def sole_consumer(self, node: Node) -> Node | None:
        consumers = self.consumers[node]
        return consumers[0][0] if len(consumers) == 1 else None

    def has_rows(self, node: Node) -> bool:
        """Whether the node's output consists of the rows of a CSV source."""
        while keeps_records(node):
            node = node.inputs[0]
        return isinstance(node, Source) and node.form.dialect is not None

    def columns_needed(self, node: Node) -> dict[str, str]:
        """The columns that steps read from the node's output by name, each with one such step."""
        needed: dict[str, str] = {}
        for consumer, side in self.consumers[node]:
            if keeps_records(consumer):
                needed.update(self.columns_needed(consumer))
            step = consumer.step if isinstance(consumer, Timed) else consumer.label
            needed.update(dict.fromkeys(consumer.columns(side), step))
        return needed

    def origin(self, node: Node) -> str:
        """The sources that `node` depends on, for display. A URL may hold a password, so it is not shown."""
        sources = [one for one in reachable([node], lambda each: each.inputs) if isinstance(one, Source)]
        return ', '.join(one.path if one.path and '://' not in one.path else self.names[one] for one in sources)

    def routes(self, timed: Timed) -> list[Route]:
        """The routes whose splits each get a watermark in `timed`. Empty if it has a single watermark."""
        if timed.history is timed.inputs[0]:
            return []
        routes = routes_of(timed.inputs[0])
        return routes if self.is_per_file or is_direct(timed, routes, self.consumers) else []

    def split_sources(self, timed: Timed) -> list[Source]:
        """The sources of those routes, in the order that breaks ties."""
        return list(dict.fromkeys(route.source for route in self.routes(timed) if route.source))

    def is_read_in_order(self, source: Source) -> bool:
        """Whether a clock of `source`, or a step before it, needs its files one after the other."""
        routes = [route for clock in self.clocks_of(source) for route in self.routes(clock) if route.source is source]
        has_step = self.is_per_file and any(depends_on_order(route.nodes, self.consumers) for route in routes)
        return has_step or any(clock.needs_file_order for clock in self.clocks_of(source))

    def clocks_of(self, source: Source) -> list[Timed]:
        return [node for node in self.nodes if isinstance(node, Timed) and source in self.split_sources(node)]

    def splits_mode(self, source: Source) -> str | None:
        """Whether the source's files are merged by time: 'always', 'unless-short' or None."""
        clocks = self.clocks_of(source)
        if not clocks:
            return None
        return 'unless-short' if all(clock.waits_if_short for clock in clocks) else 'always'


def reachable(first: Iterable[Node], neighbours: Callable[[Node], Iterable[Node]]) -> list[Node]:
    """`first` and all nodes that can be reached from them, with inputs before their consumers."""
    found = set(first)
    pending = list(found)
    while pending:
        new = set(neighbours(pending.pop())) - found
        found |= new
        pending += new
    return sorted(found, key=lambda node: node.number)


def _unique(nodes: Sequence[Node], separator: str, pinned: Mapping[Node, str] | None = None) -> dict[Node, str]:
    names = {node: name for node, name in (pinned or {}).items() if node in nodes}
    for node in nodes:
        if node in names:
            continue
        name, number = node.label, 1
        while name in names.values():
            number += 1
            name = f'{node.label}{separator}{number}'
        names[node] = name
    return names


def _name_after_variable(source: Source, variables: Mapping[str, object]) -> None:
    if source.is_named:
        return
    for name, value in (*source.namespace.items(), *variables.items()):
        if source.is_held_by(value):
            source.label, source.is_named = name, True
            return
