"""A running query that exchanges rows with its other parts, and moves its state to other tasks.

A parallel query has three parts (`part_plans.py`), between which rows travel as *blocks* of Parquet:

    read (one task) -> keyed (several tasks) -> merge (one task)

Each key hashes to a *slot*, and each slot belongs to one keyed task. A *flush* brings a part's results up to date.
A *round* is one flush of the reading part, and all that follows from it.

A *store* is a table of the query's state, with the columns h (a hash), c0, c1, ..., w (the weight) and step.
The *step* tells when a row was added (`run/progress.py`). Rows up to the step `flushed` have been processed, and
results up to the step `released` have been handed out.

When the tasks change, `leaving` exports the rows of some slots, and `adopt` adds them to another view.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import cached_property
from itertools import groupby
from typing import Any

from ..._dataclass import asdict, dataclass
from ..compile.partitioning import SLOTS
from ..duckdb.hashing import Hasher, hashing_of
from ..duckdb.library import LIBRARY_VERSION
from ..duckdb.text import as_columns, bind, commas, literal, parameter
from ..duckdb.types import parquet_safe, parse_duck
from ..plan import RESULT, TIME, Plan, StoreLayout, deferred_store
from ..plan_exchanges import KEYED, READ
from ..read.results import changed_keys_query
from ..run.failures import reported
from ..run.progress import TableProgress
from ..run.rehashing import Rehashing
from ..run.state import StoredForm
from ..run.switching import SwitchingView
from ..run.view import PART_BYTES
from .mixed_libraries import OutboxRehashing, split_hashing, with_hashing, with_original_slots
from .part_plans import ARRIVED, ROUNDS, Outbox, part_plan, reader_outbox, statement_positions
from .range_length import RangeLength
from .scans import scan_outbox, scanned_stores

# The watermark of each table, and whether it has ended.
Clocks = Sequence[Sequence[Any]]

# *Shares* divide rows among their receivers: they map each target to the SQL condition for its rows.
_ALL_TO_FIRST_TARGET = {0: 'true'}
# Stands for the exported rows in a query around them.
_ROWS = '{}'
_PARQUET_OPTIONS = 'FORMAT parquet, USE_TMP_FILE false, DICTIONARY_SIZE_LIMIT 0, PARQUET_VERSION V2'


@dataclass(frozen=True)
class Block:
    """`count` rows for the receiver with the number `target`."""

    target: int
    count: int
    data: bytes


class PartView(SwitchingView):
    """Runs the part `role` of a plan, or without a role the whole plan.

    `runnable` runs in its place (`edit/other_library.py`). The other arguments are those of `View`.
    """

    def __init__(
        self, plan: Plan, role: str | None, *arguments: Any, runnable: Plan | None = None, **options: Any
    ) -> None:
        self._whole = runnable or plan
        self._functions = options.get('functions', ())
        self._fingerprint = plan.fingerprint
        self._role = role
        if role is None:
            own_plan, stored_plan, self.statement_positions = self._whole, plan, list(range(len(plan.statements)))
        else:
            own_plan, stored_plan, self.statement_positions = self._part_plans(plan, role)
        options['form'] = StoredForm(stored_plan.fingerprint, self._rehashing())
        super().__init__(own_plan, *arguments, **options)
        self._layouts = {layout.name: layout for layout in self._plan.stores}
        self._range_lengths: dict[str, RangeLength] = {}  # by store

    def _part_plans(self, stored: Plan, role: str) -> tuple[Plan, Plan, list[int]]:
        """The plan that the part runs, the one that marks its state, and where its statements are in the whole plan."""
        return part_plan(self._with_slots, role), part_plan(stored, role), statement_positions(stored, role)

    def _rehashing(self) -> Rehashing:
        if self._outbox is None:
            return Rehashing(self._whole, self._functions)
        return OutboxRehashing(self._whole, self._functions, self._outbox)

    @property
    def _outbox(self) -> Outbox | None:
        """Set if its results are rows for the stores of later parts."""
        return reader_outbox(self._whole) if self._role == READ else None

    @cached_property
    def _with_slots(self) -> Plan:
        return with_original_slots(self._whole, self._functions)

    @property
    def _slots(self) -> Mapping[str, str]:
        """By store, an expression for the slot of a row."""
        partitioning = self._with_slots.partitioning
        return partitioning.slots if partitioning else {}

    def figures(self) -> dict[str, Any]:
        """Its time and state in terms of the whole plan, as an answer reports them (native-proto/batch.md)."""
        statements = [0] * len(self._whole.statements)
        for own_position, position in enumerate(self.statement_positions):
            statements[position] += _microseconds(self.timings.statements[own_position])
        return {
            'plan': self._fingerprint,
            'total': _microseconds(self.timings.total),
            'tables': [_microseconds(self.timings.tables[n]) for n in range(len(self._whole.inputs))],
            'statements': statements,
            'rows': self.held_rows(),
        }

    @property
    def has_statements(self) -> bool:
        return bool(self._plan.statements)

    def changed_keys(
        self, output: int, key: Sequence[str], jsons: Sequence[str], texts: Sequence[str]
    ) -> list[tuple[Any, ...]]:
        """The rows of `changed_keys_query` for the next results. It may be called while those are being read."""
        if not self._has_results:
            return []
        rows = f'FROM {self._plan.rows_of_output(output)} WHERE {self._reader.next_results}'
        with reported():
            return self._database.rows(changed_keys_query(self._outputs[output], rows, key, jsons, texts))

    def take_stores(
        self, other: SwitchingView, origins: Mapping[str, str], reshaped: Mapping[str, Sequence[int | None]]
    ) -> None:
        """A part takes only its own stores. Results can be waiting only if the new plan is a correction."""
        if self._role is not None:
            own = [store for store in self._layouts if store != RESULT or other._state.progress.unreleased]
            origins = {store: origin for store, origin in origins.items() if store in own}
        super().take_stores(other, origins, reshaped)

    def computes(self, query: str) -> bool:
        """Whether this part runs a query of an edit, because it has the stores."""
        return self._role in (None, KEYED)

    def insertion(self, store: str, query: str) -> tuple[str, str]:
        """The store and query with which this part adds rows to a store of the whole plan."""
        return self._outbox.redirected(store, query) if self._outbox else (store, query)

    # Rounds.

    def clocks(self) -> Clocks | None:
        """The clocks at the last flush. None while the query waits for a table to end, and so cannot flush."""
        tables = self._state.progress.tables
        if not all(tables[self._indexes[name]].had_ended for name in self._whole.waits_for):
            return None
        return [(table.flushed_watermark, table.had_ended) for table in tables]

    def follow(self, clocks: Clocks) -> None:
        """Advances the tables to the `clocks` of another part."""
        for table, (watermark, has_ended) in zip(self._plan.inputs, clocks):
            if watermark is not None:
                self.advance(table.name, watermark)
            if has_ended:
                self.end(table.name)

    @property
    def has_new_round(self) -> bool:
        """For the merging part: whether a round has been completed since the last flush."""
        return TIME in self._state.progress.causes

    @property
    def has_merged_all(self) -> bool:
        return self._state.progress.tables[self._indexes[ROUNDS]].had_ended

    # The exchange.

    def blocks(self, owners: Sequence[int] | None) -> Iterator[Block]:
        """Hands out the flushed results as blocks for the next part, in place of `results`.

        `owners` has the target of each slot; without it, all rows go to target 0.

        A large flush takes several calls, each of which stops after about PART_BYTES. `progress.sent` then counts
        the rows that have left so far. It is None at all other times.
        """
        return self._handed_out(_ALL_TO_FIRST_TARGET if owners is None else shares_of(Outbox.SLOT, owners))

    def _handed_out(self, shares: dict[int, str]) -> Iterator[Block]:
        progress = self._state.progress
        if not self._has_results:
            progress.sent = None
            return
        rows = f'step > {progress.released} AND step <= {progress.flushed}'
        with reported():
            start = self._database.value(f'SELECT rowid FROM {RESULT} WHERE {rows} LIMIT 1 OFFSET {progress.sent or 0}')
            if start is None:  # no row is left to send
                start = self._state.stores[RESULT].count
            size = 0
            for blocks in self._exported(self._layouts[RESULT], rows, shares, start):
                yield from blocks
                size += sum(len(block.data) for block in blocks)
                if progress.sent is not None:
                    progress.sent += sum(block.count for block in blocks)
                    if size >= PART_BYTES:
                        return
        self._release_flushed()

    def _release_flushed(self) -> None:
        """Records that all flushed results have left."""
        progress = self._state.progress
        progress.sent = None
        progress.released = progress.flushed
        has_unflushed_results = RESULT in progress.causes
        if not has_unflushed_results:
            progress.unreleased = 0
            with reported():
                self._state.compact()

    def receive(self, data: bytes, round_number: int, slots: set[int] | None = None) -> None:
        """Takes a block of the previous part, or its rows in `slots`. Only the merging part needs to know its round."""
        with reported():
            rows, hasher = self._opened(data)
            if slots is not None:
                rows = f'{rows} WHERE {is_among(Outbox.SLOT, slots)}'
            if self._role == KEYED:
                outbox = reader_outbox(self._whole)
                queries = {name: outbox.rows_for(name, rows) for name in outbox.columns}
            else:
                queries = {ARRIVED: f'SELECT * EXCLUDE (w), {round_number}, w FROM ({rows})'}
            for name, query in queries.items():
                rehashed = self._state.rehash(name, hasher)(query)
                self._added(name, self._state.stores[name].insert(rehashed, self._state.progress.step))
            self._state.compact()

    def take_scanned(self, table: str, blocks: Sequence[bytes]) -> None:
        """Takes blocks of a table's scanning tasks (`scans.py`), as if this view had absorbed their batches."""
        outbox = scan_outbox(self._whole, table)
        with reported(), self.timings.charging(self.timings.tables, self._indexes[table]):
            for rows, hasher in self._opened_together(blocks):
                for layout in scanned_stores(self._whole, table):
                    typed = as_columns(f'c{n}::{kind}' for n, kind in enumerate(layout.types))
                    query = f'SELECT {commas("h", typed, "w")} FROM ({outbox.rows_for(layout.name, rows)})'
                    query = self._state.rehashing.rows(self._database, layout, hasher, query)
                    is_sent_on = layout.name not in self._layouts
                    if is_sent_on and layout.merge and not self._whole.needs_order:
                        query = bind(layout.merge.replace(parameter('rows'), query), self._state.progress.parameters())
                    self._insert(*self.insertion(layout.name, query))
            self._state.compact()

    def note_routed(self) -> None:
        """Makes a flush due, because scanning tasks have sent rows to later parts."""
        self._state.cause(TIME)

    def _opened_together(self, blocks: Sequence[bytes]) -> Iterator[tuple[str, Hasher]]:
        """As `_opened`, for as many consecutive blocks at a time as there are scratch files."""
        files = self._database.group_files
        for hashing, alike in groupby(map(split_hashing, blocks), key=lambda block: block[1]):
            waiting = [data for data, _ in alike]
            for start in range(0, len(waiting), len(files)):
                paths = []
                for file, data in zip(files, waiting[start:]):
                    file.write(data)
                    paths.append(literal(file.path))
                yield f'FROM read_parquet([{commas(paths)}])', Hasher(hashing, LIBRARY_VERSION)

    def absorbed(self, owners: Sequence[int]) -> Iterator[tuple[str, Block]]:
        """The rows of each store of a view that has never flushed. Without a shared key, all go to target 0."""
        slots = self._slots
        with reported():
            for name, layout in self._layouts.items():
                shares = shares_of(slots[name], owners) if name in slots else _ALL_TO_FIRST_TARGET
                for blocks in self._exported(layout, 'true', shares):
                    for block in blocks:
                        yield name, block

    def take_absorbed(self, store: str, data: bytes) -> None:
        """Takes a block of `absorbed`, as if this view had absorbed its input."""
        with reported():
            self._insert(store, self._rows_for(store, data))
            self._state.compact()

    def _opened(self, data: bytes) -> tuple[str, Hasher]:
        """A query for the rows of a block, and their library. It is valid until the scratch file is written again."""
        block, hashing = split_hashing(data)
        self._database.file.write(block)
        # A block names no version, so a library other than the bundled one always computes the hashes again.
        return f'FROM read_parquet({literal(self._database.file.path)})', Hasher(hashing, LIBRARY_VERSION)

    def _rows_for(self, store: str, data: bytes) -> str:
        rows, hasher = self._opened(data)
        return self._state.rehash(store, hasher)(rows)

    def _exported(
        self, layout: StoreLayout, condition: str, shares: dict[int, str], start: int = 0, selection: str = _ROWS
    ) -> Iterator[list[Block]]:
        """Exports the rows of a store that meet `condition`, from the row `start` on, in ranges of a few megabytes.

        Each range gives a block for each target, whose rows `shares` selects. `selection` is a query around the rows.
        """
        self._state.rehashing.check_current()
        columns = _exported_columns(layout)
        file = self._database.file
        store = self._state.stores[layout.name]
        length = self._range_lengths.setdefault(layout.name, RangeLength(store.has_fixed_size))
        while start < store.count:
            range_rows = length.rows
            blocks = []
            for target, share in shares.items():
                where = f'rowid >= {start} AND rowid < {start + range_rows} AND {condition} AND {share}'
                rows = selection.replace(_ROWS, f'SELECT {columns} FROM {layout.name} WHERE {where}')
                if count := self._database.run(f'COPY ({rows}) TO {literal(file.path)} ({_PARQUET_OPTIONS})'):
                    blocks.append(Block(target, count, with_hashing(file.read(), hashing_of(self._database))))
            sizes = [(block.count, len(block.data)) for block in blocks]
            if length.accepts(sizes, store.count - start):  # otherwise the range is exported again, with fewer rows
                start += range_rows
                yield blocks

    # Moving state.

    def slots_in_use(self) -> set[int]:
        used: set[int] = set()
        with reported():
            for store, slot in self._slots.items():
                rows = self._database.rows(f'SELECT DISTINCT {slot}::BIGINT FROM {store}')
                used.update(number for (number,) in rows)
        return used

    def leaving(
        self, owners: Sequence[int | None], stores: Collection[str] | None = None
    ) -> Iterator[tuple[str, bool, Block]]:
        """The rows that are still needed, each block with its store and whether it was flushed.

        `owners` has the target of each slot, or None if it stays. The rows of stores without slots go to target 0.
        With `stores`, only the rows for those leave.
        """
        progress = self._state.progress
        slots = self._slots
        values = progress.parameters()
        flushed = parameter('flushed')
        with reported():
            for name, layout in self._layouts.items():
                if self._state.is_spent(name, progress) or name == ARRIVED:
                    continue
                if name == RESULT:
                    yield from self._unreleased(layout, owners, stores)
                    continue
                if stores is not None and name not in stores:
                    continue
                shares = shares_of(slots[name], owners) if name in slots else _ALL_TO_FIRST_TARGET
                old = f'step <= {flushed}'
                if layout.dead:  # rows that will never be read again, as in a closed window
                    old += f' AND NOT ({layout.dead})'
                for is_flushed, condition in ((True, old), (False, f'step > {flushed}')):
                    for blocks in self._exported(layout, bind(condition, values), shares):
                        for block in blocks:
                            yield name, is_flushed, block

    def _unreleased(
        self, layout: StoreLayout, owners: Sequence[int | None], stores: Collection[str] | None
    ) -> Iterator[tuple[str, bool, Block]]:
        """The results that have not left yet. Those of an outbox move as rows of the stores they are for."""
        outbox = self._outbox
        selections = {name: outbox.rows_for(name, _ROWS) for name in outbox.columns} if outbox else {RESULT: _ROWS}
        for name, selection in selections.items():
            if stores is not None and name not in stores:
                continue
            shares = shares_of(Outbox.SLOT, owners) if name in self._slots else _ALL_TO_FIRST_TARGET
            for blocks in self._exported(layout, f'step > {self._state.progress.released}', shares, 0, selection):
                for block in blocks:
                    yield name, False, block

    def adopt(self, store: str, is_flushed: bool, data: bytes) -> None:
        """Adds a block of `leaving`. The caller logs it, and the view must have no other unlogged changes."""
        with reported(), self._state.logged_by_caller() as step:
            count = self._state.stores[store].insert(self._rows_for(store, data), 0 if is_flushed else step)
            self._state.stores[store].count += count
            if not is_flushed:
                self._state.cause(store)
                if store == RESULT:
                    self._state.progress.unreleased += count

    def remove(self, slots: Sequence[int]) -> None:
        """Deletes the rows of some slots. The caller logs that."""
        with reported():
            for name, slot in self._slots.items():
                if name in self._layouts:
                    self._state.stores[name].remove(is_among(slot, set(slots)))

    @property
    def is_between_rounds(self) -> bool:
        """Whether `leaving` has all of its state."""
        is_deferring = any(deferred_store(n) in self._state.progress.causes for n in range(len(self._plan.inputs)))
        if self.has_parts or is_deferring:
            return False
        if ARRIVED not in self._layouts:
            return True
        return not self._state.stores[ARRIVED].live_count(self._state.progress.parameters())

    def positions(self) -> tuple[list[dict[str, Any]], list[str]]:
        """How far the tables have been read, and what else the next flush must know, for `resume`."""
        progress = self._state.progress
        tables = [asdict(table) for table in progress.tables]
        causes = [cause for cause in progress.causes if cause not in self._layouts]
        return tables, causes

    def resume(self, tables: list[dict[str, Any]], causes: list[str]) -> None:
        """Continues to read where another view has stopped. The caller logs that."""
        unflushed = {'flushed_watermark': None, 'had_ended': False}  # the keyed tasks may not have got that far
        with self._state.logged_by_caller():
            self._state.progress.tables = [TableProgress(**{**table, **unflushed}) for table in tables]
            for cause in (*causes, TIME):
                self._state.cause(cause)


def _exported_columns(layout: StoreLayout) -> str:
    """The select list of a block. Values that Parquet would round are cast to text."""
    columns = []
    for position, kind in enumerate(layout.types):
        name = f'c{position}'
        safe_type = parquet_safe(parse_duck(kind))
        needs_text = safe_type.count('VARCHAR') != kind.count('VARCHAR')
        columns.append(f'{name}::{safe_type} AS {name}' if needs_text else name)
    return commas('h', columns, 'w')


def shares_of(slot: str, owners: Sequence[int | None]) -> dict[int, str]:
    """For each target, the condition for the rows of its slots. `slot` is the expression for a row's slot."""
    slots_by_target: dict[int, set[int]] = {}
    for number, target in enumerate(owners):
        if target is not None:
            slots_by_target.setdefault(target, set()).add(number)
    return {target: is_among(slot, slots_by_target[target]) for target in sorted(slots_by_target)}


def is_among(slot: str, slots: set[int]) -> str:
    bits = ''.join('1' if number in slots else '0' for number in range(SLOTS))
    return f"get_bit('{bits}'::BIT, {slot}) = 1"


def _microseconds(seconds: float) -> int:
    return round(seconds * 1e6)
