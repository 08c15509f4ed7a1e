"""Gives each store and output a signature, which is equal in two plans only if it gets the same rows in both.

A *store* is a table of a query's state, and its *writers* are the statements that fill it. After an edit, a store keeps
its rows if the old plan has one with the same signature, which is a hash of what its writers compute. Each column has a
signature of its own, so a store does not depend on the columns that it does not read.

The text of a statement changes when another output reads a further column or gets another filter, because the outputs
are planned together. So a column is identified by how it is computed from the tables, and rows by their conditions:

    SELECT c1 AS c0, w FROM (SELECT c0, c1, w FROM batch(t) WHERE c1 > 5 OR c0 = 'a') WHERE c1 > 5
    SELECT c0, w FROM batch(t) WHERE c0 > 5

These are equal if c1 in the first and c0 in the second are the same column of t. Whatever is not understood counts with
its whole syntax tree. A doubt therefore makes two stores differ, which at worst refuses an edit.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from ..._dataclass import replace
from ..duckdb.syntax import Syntax
from ..duckdb.text import columns, parameter
from ..plan import Plan
from .query_signatures import QuerySignatures
from .signed_rows import NO_COLUMNS, OTHERS, Column, Rows, digest, passed_on, shared_parts
from .store_graph import Session, StoreGraph, Writer, output_store

# Stands for a store in its own `merge` and `dead`.
_OWN_ROWS = 'own_rows'


class Signatures(QuerySignatures):
    """Besides its columns c0, c1, ..., a store has the hash `h` of its key, the weight `w`, and the `step` of a row.

    `unshared` are the tables that the other plan lacks. `marked` has positions of columns by store, and whatever
    depends on those gets another signature.
    """

    def __init__(
        self,
        syntax: Syntax,
        plan: Plan,
        graph: StoreGraph,
        unshared: Collection[int] = (),
        marked: Mapping[str, Collection[int]] | None = None,
    ) -> None:
        super().__init__(syntax, plan.functions)
        self._plan = plan
        self._graph = graph
        self._unshared = unshared
        self._marked = marked or {}
        self._own_rows = NO_COLUMNS
        self._stored: dict[tuple[str, tuple[Rows, ...]], Rows] = {}  # the results of `of_store`
        self._written: dict[str, list[Rows]] = {}  # the results of `_writes`, by store
        # The same for a store in a cycle, by the path to it, and with the `_cycle_start` that it has caused.
        self._written_in_cycle: dict[tuple[str, ...], tuple[list[Rows], int]] = {}
        self._path: list[str] = []  # the stack of stores whose writers are being read
        self._cycle_start = 0  # the lowest index in that stack to which a writer has referred back

    def of_store(self, store: str) -> Rows:
        """The rows of a store, with the columns h, c0, c1, ... and w."""
        written = tuple(self._writes(store))
        if (store, written) not in self._stored:
            self._stored[store, written] = self._sign_store(store, written)
        return self._stored[store, written]

    def _sign_store(self, store: str, written: Sequence[Rows]) -> Rows:
        layout = self._graph.stores[store]
        names = ['h', *columns(len(layout.types)), 'w']
        source = digest([(rows.selection, rows.value('h'), rows.value('w')) for rows in written])
        found = []
        for position, (name, kind) in enumerate(zip(names, ['h', *layout.types, 'w']), start=-1):
            origin = digest(source, kind, position in self._marked.get(store, ()))
            found.append(Column('', name, passed_on(origin, [rows.value(name) for rows in written])))

        # Which rows remain also depends on those that the store drops and merges.
        self._own_rows = Rows(source, tuple(found))
        own = f'SELECT * FROM {_OWN_ROWS}'
        dead = layout.dead and self._rows_of(f'{own} WHERE {layout.dead}').selection
        merged = self._rows_of(layout.merge.replace(parameter('rows'), own)) if layout.merge else self._own_rows
        source = digest(source, dead, merged.selection, layout.merge is None)
        if len(merged.columns) != len(names):
            merged = Rows.opaque(digest(merged.whole, found), names)
        pairs = zip(found, merged.columns)
        return Rows(
            source,
            tuple(column._replace(value=passed_on(source, [column.value, kept.value])) for column, kept in pairs),
            is_aggregated=any(rows.is_aggregated for rows in (merged, *written)),
            is_unshared=bool(written) and written[0].is_unshared,
        )

    def of_output(self, number: int, names: Collection[str] | None = None) -> str:
        """The signature of an output's rows with all of its columns, or with those in `names`."""
        shown = [column for column in self.of_columns(number).items() if names is None or column[0] in names]
        return digest(shown, [(rows.selection, rows.value('w')) for rows in self._writes(output_store(number))])

    def of_columns(self, number: int) -> dict[str, str]:
        """The signature of each column of an output."""
        described = self._plan.each_output()[number]
        positions = self._plan.outputs[number].positions if self._plan.outputs else range(len(described.columns))
        written = self._writes(output_store(number))
        found = {}
        for position, (name, kind) in zip(positions, described.columns.items()):
            found[name] = digest(kind, [rows.value(f'c{position}') for rows in written])
        return found

    def of_session(self, session: Session) -> str:
        """Equal if the sessions have the same bounds, whatever else is stored about their rows."""
        inputs = self._writes(session.held)
        if not self._graph.is_transient(session.held):
            inputs = inputs[:-1]  # the last writer frees the rows
        return digest(session.gap, [(rows.selection, rows.value('h'), rows.value(session.time)) for rows in inputs])

    def of_event_time(self, table: int) -> str:
        spec = self._plan.inputs[table]
        if spec.computed_time is None:
            return digest(None if spec.time is None else list(spec.columns.items())[spec.time])
        query = spec.computed_time.query.replace('\0batch\0', f'\0batch{table}\0')
        return self._rows_of(query).whole

    def _writes(self, store: str) -> list[Rows]:
        """The rows that each writer adds to a store.

        Stores can read each other in a cycle. The result then depends on where the cycle was entered, so it is cached
        by the whole path.
        """
        if store in self._written:
            return self._written[store]
        depth = len(self._path)
        outer_start = self._cycle_start
        path = (*self._path, store)
        if path in self._written_in_cycle:
            written, start = self._written_in_cycle[path]
            self._cycle_start = min(outer_start, start)
            return written
        self._path.append(store)
        self._cycle_start = depth + 1
        written = shared_parts([self._rows_of(writer.query) for writer in self._graph.writers_to(store)])
        self._path.pop()
        others = self._graph.upstream(store) - {store}
        is_in_cycle = any(store in self._graph.upstream(other) for other in others)
        if not is_in_cycle and self._cycle_start >= depth:
            self._written[store] = written
        else:
            self._written_in_cycle[path] = written, self._cycle_start
        self._cycle_start = min(outer_start, self._cycle_start)
        return written

    def _store(self, store: str) -> Rows:
        """The rows that a reader of a store gets."""
        layout = self._graph.stores[store]
        writers = self._graph.writers_to(store)
        names = ['h', *columns(len(layout.types)), 'w', 'step']
        tables = self._graph.tables(store)
        # A looked-up file can be sent again, so its readers do not depend on which other columns were stored.
        is_reloaded = bool(tables) and all(self._plan.inputs[table].is_versioned for table in tables)
        if is_reloaded and self._holds_version(store, writers):
            *shown, _ = self._batch(min(tables)).columns
            return Rows(digest('version', min(tables)), (*shown, Column('', 'w', 'w'), Column('', 'step', 'step')))
        if store in self._path:  # a cycle, which is identified by its length
            self._cycle_start = min(self._cycle_start, self._path.index(store))
            cycle = digest('cycle', len(self._path) - self._path.index(store))
            return Rows(cycle, tuple(Column('', name, digest(cycle, name)) for name in names), is_cycle=True)
        # A store that only passes rows on is transparent, so adding or removing one changes no signature.
        only_passes = self._graph.is_transient(store) or (is_reloaded and layout.dead is None)
        if only_passes and all(store not in writer.reads for writer in writers) and len(self._writes(store)) == 1:
            (rows,) = self._writes(store)
            passed = [column._replace(name=name) for column, name in zip(rows.columns, names)]
            return replace(rows, columns=(*passed, Column('', 'step', 'step')))
        rows = self.of_store(store)
        return replace(rows, columns=(*rows.columns, Column('', 'step', 'step')), is_aggregated=False)

    @staticmethod
    def _holds_version(store: str, writers: Sequence[Writer]) -> bool:
        """Whether it has the current version of a looked-up file, which its writer replaces at each `cut`."""
        return any(store in writer.reads and '\0cut' in writer.query for writer in writers)

    def _batch(self, table: int) -> Rows:
        """The rows of an input. A column is identified by its name and type, and not by its position."""
        spec = self._plan.inputs[table]
        names = list(spec.columns)
        key = [names[position] for position in spec.key] if spec.changing else []
        source = digest(spec.name, key, spec.changing, spec.has_null_keys, bool(spec.other_changes))
        typed = [Column('', f'c{place}', digest(source, *item)) for place, item in enumerate(spec.columns.items())]
        return Rows(source, (*typed, Column('', OTHERS, source)), is_unshared=table in self._unshared)

    def _named(self, name: str) -> Rows:
        if name.startswith('$batch'):
            return self._batch(int(name.removeprefix('$batch')))
        if name == _OWN_ROWS:
            return self._own_rows
        return self._store(name) if name in self._graph.stores else Rows.opaque(name)
