"""A *store* is a DuckDB table that holds a part of a query's state. This module fills, exports and compacts it.

A row has the hash `h` of its key, the values `c0, c1, ...`, a weight `w` that is negative for a retraction, and the
`step` that added it. Rows are only appended, so a store is *compacted* whenever it has about doubled. Its layout says
which of these things compaction does:

- It drops *dead* rows, such as those of a closed window.
- It *merges* the rows of a key, so that a row and its retraction cancel out.
- It sorts by `h`, so that a lookup of a few keys can skip most of the table.

Only the merge of hot keys deletes rows in place. Their ids stay unused, and `count` includes them.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from typing import NamedTuple

from ..._patterns import lazy_pattern
from ..duckdb.background import BackgroundStatement
from ..duckdb.database import Database
from ..duckdb.text import bind, columns, commas, literal, parameter, union_all, variable, with_keys_of
from ..duckdb.types import parquet_safe, parse_duck
from ..plan import StoreLayout
from .hot_keys import HotKeys, listed_keys
from .row_texts import have_texts, line_of_row, rows_of_lines

# A lookup reads all rows that have been added since a store was sorted: about 7 ms for each million.
UNSORTED_ROWS_MIN = 200_000
# A larger store is sorted even while its changes are large.
PRESORTED_ROWS_MIN = 1_000_000
# Insertions of at most this many rows show that the query has caught up with its input.
FEW_ROWS = 1000
# Compacting so many rows takes about 50 ms.
BACKGROUND_ROWS_MIN = 100_000
# Before the first flush, a store whose rows have hardly merged grows by this factor until the next attempt.
_LOADING_GROWTH = 8
# Fewer rows do not show how well they merge.
LOADING_ROWS_MIN = 100_000
# The first flush merges all rows anyway. Until then, the slack is larger by this factor while memory is ample.
_LOADING_SLACK = 16
# A smaller store is compacted so often that no key collects many rows.
HOT_KEYS_ROWS_MIN = 2000
# Numbers, booleans and times, but not lists of them, such as INTEGER[].
_FIXED_SIZE = lazy_pattern(r'(U?(TINY|SMALL|BIG|HUGE)?INT(EGER)?|BOOLEAN|DOUBLE|FLOAT|DECIMAL|DATE|TIME)[^[]*')

# Wraps a query for the rows that are being loaded. `str` leaves it as it is.
Rehash = Callable[[str], str]


def total_size(row_sizes: list[str]) -> str:
    """A query that adds up several of `StoredRows.row_sizes`."""
    return f'SELECT coalesce(sum(size), 0)::BIGINT FROM ({union_all(row_sizes)})'


class _Compaction(NamedTuple):
    """A compacted copy that is being made in the background."""

    statement: BackgroundStatement
    rows_read: int


class StoredRows:
    """A store of a running query. Its methods take the present values of the statements' parameters.

    With `keeps_order`, compaction leaves the rows of each key in the order of their arrival, as first() needs.
    """

    def __init__(self, database: Database, layout: StoreLayout, keeps_order: bool) -> None:
        database.run(layout.creation)
        self._database = database
        self._layout = layout
        if layout.merge:
            self._order = 'step, h'
        elif keeps_order:
            self._order = 'h, rowid'
        else:
            self._order = 'h'
        self._has_free_order = bool(layout.merge) and not keeps_order  # a merge reorders its rows anyway
        self.count = 0
        self._begin_table()
        self.row_bytes_min = 8 * (len(layout.types) + 3)  # with h, w and step
        self.has_fixed_size = all(map(_FIXED_SIZE.fullmatch, layout.types))
        self.is_transient = layout.dead == 'true'  # each row dies in its flush
        self.can_merge = bool(layout.merge)
        self.has_dying_rows = layout.dead is not None
        self.expires_by_clock = parameter('before.clock') in (layout.dead or '')
        self._count_after_compaction = 0
        self._compacted_rows = 0  # the rows that the latest compaction read
        self._has_kept_most = False  # whether it kept more than half of them
        self._first_run = 0  # the rows that were last sorted together; newer ones form a second sorted run
        self._sorts = False  # whether the latest compaction sorts the rows
        self._last_inserted = 0
        self._has_staged = False
        self._compaction: _Compaction | None = None
        self._is_live = f'NOT (step <= {parameter("flushed")} AND {layout.dead})' if layout.dead else 'true'
        self.has_texts = have_texts(layout.types)
        self._line = line_of_row(layout.types)
        self._exported = commas('h', map(_for_parquet, columns(len(layout.types)), layout.types), 'w', 'step')

    def _begin_table(self) -> None:
        """Forgets what belonged to the table that has just been replaced."""
        self.is_indexed = False
        self._deleted = 0
        self._hot_keys = HotKeys(self._database, self._layout.name, self.count)

    def insert(self, query: str, step: int) -> int:
        rows = f'SELECT *, {variable(step)} FROM ({query})'
        self._last_inserted = self._database.run(f'INSERT INTO {self._layout.name} {rows}')
        return self._last_inserted

    def clear(self) -> None:
        self.cancel_compaction()
        self._database.run(self._layout.creation)
        self.count = 0
        self._count_after_compaction = 0
        self._first_run = 0
        self._begin_table()

    def remove(self, condition: str) -> None:
        """Deletes rows. The table is made again, so that their memory is freed."""
        name = self._layout.name
        if self._database.value(f'SELECT count(*) FROM {name} WHERE {condition}'):
            self.cancel_compaction()
            kept = self._database.run(f'CREATE OR REPLACE TABLE {name} AS FROM {name} WHERE NOT ({condition})')
            self.note_copied(kept)

    def note_copied(self, count: int) -> None:
        """A copy with `count` of its rows, in their order, has replaced the table."""
        if count != self.count:
            self._first_run = 0
        self.count = count
        self._count_after_compaction = min(self._count_after_compaction, count)
        self._begin_table()

    def live_count(self, values: Mapping[str, str]) -> int:
        if not self._layout.dead or not self.count:
            return self.count - self._deleted
        return int(
            self._database.value(bind(f'SELECT count(*) FROM {self._layout.name} WHERE {self._is_live}', values))
        )

    def live_rows(self, values: Mapping[str, str]) -> str:
        """A query for the rows that are still needed, without their steps."""
        return bind(f'SELECT * EXCLUDE (step) FROM {self._layout.name} WHERE {self._is_live}', values)

    def size(self, condition: str, values: Mapping[str, str], row_bytes: int = 0) -> int:
        """Estimates the bytes of the rows that meet a condition and are still needed. Each has `row_bytes` more."""
        rows = self.row_sizes(f'{condition} AND {self._is_live}', row_bytes)
        return int(self._database.value(bind(total_size([rows]), values)))

    def row_sizes(self, condition: str, row_bytes: int = 0) -> str:
        """A query for the estimated `size` of each row that meets a condition."""
        types = self._layout.types
        texts = [
            f'coalesce(strlen(c{n}::VARCHAR), 0)'
            for n, type_name in enumerate(types)
            if not _FIXED_SIZE.fullmatch(type_name)
        ]
        size = ' + '.join([f'{row_bytes + 8 * len(types) + 1}::BIGINT', *texts])
        return f'SELECT {size} AS size FROM {self._layout.name} WHERE {condition}'

    def export(self, condition: str, values: Mapping[str, str]) -> bytes:
        """The rows that meet a condition and are still needed, as Parquet, or nothing if there are none."""
        rows = bind(f'SELECT {self._exported} FROM {self._layout.name} WHERE {condition} AND {self._is_live}', values)
        options = 'FORMAT parquet, USE_TMP_FILE false, DICTIONARY_SIZE_LIMIT 0, PARQUET_VERSION V2'
        if self._has_free_order:  # to keep the order, several threads would first copy all rows
            options += ', PRESERVE_ORDER false'
        file = self._database.file
        return file.read() if self._database.run(f'COPY ({rows}) TO {literal(file.path)} ({options})') else b''

    def export_lines(self, condition: str) -> bytes:
        """The rows that meet a condition, as in `row_texts.py`. Only a store that `has_texts` can give them."""
        rows = self._database.rows(f'SELECT {self._line} FROM {self._layout.name} WHERE {condition}')
        return b''.join(line + b'\n' for (line,) in rows)

    def load(self, *exports: memoryview, selected: str = '*', rehash: Rehash = str) -> None:
        """Appends the rows of Parquet files, in their order. `selected` is a select list that converts them."""
        database = self._database
        files = database.group_files if len(exports) > 1 else [database.file]
        for start in range(0, len(exports), len(files)):
            paths = []
            for file, data in zip(files, exports[start:]):
                file.write(data)
                paths.append(literal(file.path))
            rows = rehash(f'SELECT {selected} FROM read_parquet([{commas(paths)}])')
            self.count += database.run(f'INSERT INTO {self._layout.name} {rows}')

    def load_lines(self, *exports: memoryview, rehash: Rehash = str) -> None:
        file = self._database.file
        file.write(b''.join(exports))
        rows = rehash(rows_of_lines(self._layout.types, file.path))
        self.count += self._database.run(f'INSERT INTO {self._layout.name} {rows}')

    def stage(self, data: memoryview, rehash: Rehash) -> None:
        """Keeps restored rows aside, until it is known whether their flush was logged to its end."""
        name = self._layout.name
        file = self._database.file
        file.write(data)
        self._database.run(f'CREATE TABLE IF NOT EXISTS staged_{name} AS FROM {name} LIMIT 0')
        rows = rehash(f'FROM read_parquet({literal(file.path)})')
        self._database.run(f'INSERT INTO staged_{name} {rows}')
        self._has_staged = True

    def end_staging(self, keeps_rows: bool) -> None:
        if self._has_staged:
            name = self._layout.name
            self._has_staged = False
            if keeps_rows:
                self.count += self._database.run(f'INSERT INTO {name} FROM staged_{name}')
            self._database.run(f'DROP TABLE staged_{name}')

    @property
    def is_full(self) -> bool:
        capacity = self._layout.capacity
        return capacity is not None and self.count >= capacity

    @property
    def has_small_changes(self) -> bool:
        return 0 < self._last_inserted <= FEW_ROWS

    @property
    def _wants_sorting(self) -> bool:
        """Order helps only the lookup of a few keys. A very large store is sorted in advance, since that takes long."""
        return self._layout.is_sorted and (self.has_small_changes or self.count > PRESORTED_ROWS_MIN)

    def _is_due(self, slack: int, has_flushed: bool) -> bool:
        """Whether too many unsorted rows slow down lookups, or the store has grown enough to be worth compacting."""
        layout = self._layout
        kept = self._count_after_compaction
        unsorted = self.count - kept if self._sorts else self.count
        lookups_need_order = layout.is_sorted and self.has_small_changes and not self.is_indexed
        if lookups_need_order and unsorted > max(kept // 8, UNSORTED_ROWS_MIN, slack):
            return True
        is_useful = layout.merge or (layout.dead and has_flushed) or self._wants_sorting
        growth = _LOADING_GROWTH if self._has_kept_most and layout.merge and not has_flushed else 2
        return self.count > growth * kept + slack and bool(is_useful)

    def expect_shrinking(self) -> None:
        """The next compaction is due although the store has not doubled."""
        if self._compaction is None and (self._layout.merge or self._layout.dead):
            self._count_after_compaction = 0
            self._first_run = 0

    def compact_if_due(self, slack: int, boundaries: set[int], values: Mapping[str, str], is_pinned: bool) -> None:
        """Drops dead rows and merges the others. Rows on different sides of a step in `boundaries` stay apart.

        A large store is copied in the background. A later call adds the newer rows to the copy, and switches to it.
        While the table `is_pinned`, such a copy may begin, but no row moves.
        """
        layout = self._layout
        in_background = bool(layout.merge or layout.is_sorted) and self.count >= BACKGROUND_ROWS_MIN
        if self._compaction is not None:
            statement, count = self._compaction
            has_doubled = self.count > 2 * count + slack  # the query then waits for the copy
            if is_pinned or not (statement.is_done or has_doubled):
                return
            if not self._switch_to_copy(statement, count):
                in_background = False
        has_flushed = values['flushed'] != variable(0)
        if not self._is_due(slack, has_flushed):
            return
        in_background = in_background and self._database.has_ample_memory
        if in_background and not has_flushed and self.count < _LOADING_SLACK * slack:
            return
        if in_background or not is_pinned:
            self._compact(boundaries, values, in_background)

    def _compact(self, boundaries: set[int], values: Mapping[str, str], in_background: bool) -> None:
        layout = self._layout
        database = self._database
        self._sorts = self._wants_sorting
        self._compacted_rows = self.count
        # The first sorted run is copied as it is, until the newer rows outnumber it.
        if not self._first_run < self.count <= 2 * self._first_run:
            self._first_run = 0
        rows = self._compacted(boundaries, values)
        if in_background:
            statement = BackgroundStatement(database, f'CREATE TABLE compacted_{layout.name} AS {rows}')
            self._compaction = _Compaction(statement, self.count)
        else:
            self._note_compacted(database.run(f'CREATE OR REPLACE TABLE {layout.name} AS {rows}'))

    def _note_compacted(self, count: int) -> None:
        self._has_kept_most = self._compacted_rows >= LOADING_ROWS_MIN and 2 * count > self._compacted_rows
        self.count = count
        self._count_after_compaction = count
        if self._sorts and not self._first_run:
            self._first_run = count
        self._begin_table()

    def _compacted(self, boundaries: set[int], values: Mapping[str, str]) -> str:
        """A query for the rows that replace the table."""
        layout = self._layout
        table = f'FROM {layout.name}'
        start = self._first_run
        rows = bind(f'{table} WHERE rowid >= {start} AND rowid < {self.count} AND {self._is_live}', values)
        if layout.merge:
            rows = self._merged(rows, boundaries)
        if self._sorts:
            rows += f' ORDER BY {self._order}'
        return union_all([f'{table} WHERE rowid < {start}', rows]) if start else rows

    def _merged(self, rows: str, boundaries: set[int]) -> str:
        """Merges the rows between each two boundaries separately. `rows` is a FROM clause with a WHERE clause."""
        assert self._layout.merge is not None
        steps = sorted(boundaries)
        parts = []
        for after, until in zip([-1, *steps], steps):
            part = f'SELECT * EXCLUDE (step) {rows} AND step > {after} AND step <= {until}'
            parts.append(f'SELECT *, {until}::BIGINT AS step FROM ({bind(self._layout.merge, {"rows": part})})')
        return f'FROM ({union_all(parts)})'

    def merge_hot_keys(self, boundaries: set[int]) -> None:
        """Replaces the rows of the keys that `hot_keys.py` finds, and copies no others. Not while it is pinned."""
        name = self._layout.name
        database = self._database
        if not (self.can_merge and self._layout.is_sorted) or self._compaction or self.count < HOT_KEYS_ROWS_MIN:
            return

        def merged(keys: Collection[int]) -> str:
            return self._merged(f'FROM ({with_keys_of(f"FROM {name}", listed_keys(keys))}) WHERE true', boundaries)

        due = self._hot_keys.due(self.count)
        keys = self._hot_keys.shrinking(due, self._hot_keys.counts(merged(due))) if due else []
        if not keys:
            return
        end = self.count
        self.count += database.run(f'INSERT INTO {name} {merged(keys)} ORDER BY {self._order}')
        replaced = f'{name}.h = hot.h AND {name}.rowid < {end}'
        self._deleted += database.run(f'DELETE FROM {name} USING ({listed_keys(keys)}) AS hot WHERE {replaced}')
        self._hot_keys.skip_to(self.count)

    @property
    def can_be_indexed(self) -> bool:
        """Other stores are soon replaced, and their index with them."""
        return self._layout.is_sorted and not self.is_indexed and self._compaction is None

    def create_index(self) -> None:
        """It lasts until the next compaction, which then waits until the store has doubled."""
        name = self._layout.name
        self._database.run(f'CREATE INDEX index_of_{name} ON {name} (h)')
        self.is_indexed = True

    def _switch_to_copy(self, statement: BackgroundStatement, count: int) -> bool:
        """The copy replaces the first `count` rows. False if there was not enough memory to make it."""
        name = self._layout.name
        self._compaction = None
        kept = statement.result()
        if kept is None:
            return False
        self._note_compacted(kept)
        self.count += self._database.run(f'INSERT INTO compacted_{name} FROM {name} WHERE rowid >= {count}')
        self._database.run(f'DROP TABLE {name}; ALTER TABLE compacted_{name} RENAME TO {name}')
        return True

    def await_compaction(self) -> None:
        if self._compaction is not None:
            self._compaction.statement.wait()

    def cancel_compaction(self) -> None:
        """Call this before changing the table other than by appending to it."""
        if self._compaction is not None:
            self._compaction.statement.cancel()
            self._compaction = None
            self._database.run(f'DROP TABLE IF EXISTS compacted_{self._layout.name}')


def _for_parquet(column: str, kind: str) -> str:
    """Selects a column, with text in place of any type that Parquet would not store exactly."""
    safe = parquet_safe(parse_duck(kind))
    needs_text = safe.count('VARCHAR') != kind.count('VARCHAR')
    return f'{column}::{safe} AS {column}' if needs_text else column
