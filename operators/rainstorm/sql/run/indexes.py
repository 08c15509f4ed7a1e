"""Gives a large store an index, once flushes of hundreds of keys have scanned it several times.

A *store* is a table of a query's state, and its column `h` is the hash of each row's key. A *flush* updates the
results, for which it looks up the stored rows that have the same keys as the new ones.

A lookup of a few keys skips most of a sorted store. One of a hundred keys finds some in nearly every block, and takes
10 ms for each million stored rows. With an index it takes about 10 µs for each row that it finds. An index needs up to
50 bytes a row and cannot spill, so a store gets one only while memory is ample. Otherwise all stores move to a file in
which a scan can skip more (`duckdb/table_file.py`).

DuckDB uses an index only if the scan has no filter on another column. So each lookup moves before the other filters,
and OFFSET 0 keeps those behind it:

    FROM (FROM T WHERE step <= $flushed) SEMI JOIN new(U) USING (h)
    FROM (FROM T SEMI JOIN new(U) USING (h) OFFSET 0) WHERE step <= $flushed

Neither the index nor that rewriting changes a result, so they are no part of a plan, and apply to those of any release.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping
from functools import lru_cache

from ..._dataclass import dataclass
from ..._patterns import lazy_pattern
from ..duckdb.database import Database
from ..plan import Statement
from .stores import StoredRows

# A smaller store is scanned in 5 ms.
INDEXED_ROWS_MIN = 500_000
# Building an index takes as long as about 30 scans. A few of them show that more will follow.
SCANS_BEFORE_INDEXING = 8
# Up to so many keys, DuckDB's default lets a scan skip the blocks that have none of them.
_SKIPPING_KEYS_MAX = 50
# A join passes at most so many keys to an index.
_INDEXED_KEYS_MAX = 4096
# Scanning so many rows takes as long as fetching one.
SCANNED_ROWS_PER_KEY = 1000
_INDEX_BYTES_PER_ROW = 50

_QUOTED = lazy_pattern(r"""'[^']*'|"[^"]*\"""")
_PARENTHESIS = lazy_pattern(r'[()]')
# Matches `FROM (FROM store3 WHERE step <= $flushed) SEMI JOIN (`, and the compiler's other ways to join all or the old
# rows of a store on `h`. A parameter's name stands between NUL characters.
_JOINED_ROWS = lazy_pattern(
    r'FROM \((?:SELECT \* EXCLUDE \(step\) |SELECT \*, step <= \0flushed\0 AS is_old )?'
    r'FROM (?P<store>(?:store|earlier)\d+)(?: WHERE step <= \0flushed\0)?\)'
    r'(?P<join> SEMI JOIN| AS [lr]\([\w, ]+\) JOIN) (?=\()'
)
_USING_HASH = lazy_pattern(r' USING \(h\)')
_ON_HASH = lazy_pattern(r' AS [lr]\([\w, ]+\) ON left_h = right_h AND ')


@dataclass(frozen=True)
class _Lookup:
    """Positions in a statement: of the store's name, and of the subquery that has the keys, with its parentheses."""

    store: str
    name: slice
    keys: slice
    # A semi join has no other effect, so it can move whole. This is where it begins and ends.
    semi_join: slice | None


class Indexes:
    def __init__(self, database: Database, stores: Mapping[str, StoredRows]) -> None:
        self._database = database
        self._stores = stores
        self._new_rows: Counter[str] = Counter()  # since the last flush, by store
        self._scans: Counter[str] = Counter()  # that an index would have saved, by store
        self._lacks_memory = False  # for an index that was due

    def note_added(self, store: str, count: int) -> None:
        self._new_rows[store] += count

    def query_to_run(self, statement: Statement) -> str:
        """The query of a statement that is due, in the form that uses the present indexes."""
        keys = sum(self._new_rows[cause] for cause in statement.causes)
        if keys > _INDEXED_KEYS_MAX:
            return statement.query
        indexed = set()
        for lookup in _lookups(statement.query):
            store = self._stores[lookup.store]
            if store.is_indexed:
                indexed.add(lookup.store)
            elif store.count >= max(INDEXED_ROWS_MIN, keys * SCANNED_ROWS_PER_KEY) and keys > _SKIPPING_KEYS_MAX:
                self._scans[lookup.store] += 1
        return with_lookups_first(statement.query, frozenset(indexed)) if indexed else statement.query

    def end_flush(self) -> None:
        """Builds at most one index, because the query waits for it."""
        self._new_rows.clear()
        for name, scans in self._scans.most_common():
            store = self._stores[name]
            if scans < SCANS_BEFORE_INDEXING or not store.can_be_indexed:
                continue
            del self._scans[name]
            self._database.run(f'SET dynamic_or_filter_threshold = {_INDEXED_KEYS_MAX}')
            if self._database.has_ample_memory_beside(store.count * _INDEX_BYTES_PER_ROW):
                store.create_index()
                return
            self._lacks_memory = True

    def move_to_file_if_due(self) -> None:
        """Rows get new ids, so no snapshot or large flush may be in progress."""
        file = self._database.table_file
        if file is None:
            return
        is_due = file.is_overgrown if file.is_used else self._lacks_memory
        if not is_due:
            return
        for store in self._stores.values():
            store.cancel_compaction()
        for name, count in self._database.move_to_file(list(self._stores)).items():
            self._stores[name].note_copied(count)


@lru_cache(maxsize=4096)
def with_lookups_first(query: str, stores: frozenset[str]) -> str:
    """Rewrites each lookup in one of these stores as the module's header shows."""
    lookup = next((found for found in _lookups(query) if found.store in stores), None)
    if lookup is None:
        return query
    keys = with_lookups_first(query[lookup.keys], stores)
    found = f'(FROM {lookup.store} SEMI JOIN (SELECT h FROM {keys}) USING (h) OFFSET 0)'
    if lookup.semi_join:
        kept = query[lookup.name.stop : lookup.semi_join.start]
        rest = query[lookup.semi_join.stop :]
    else:
        kept = ''
        rest = query[lookup.name.stop :]
    return query[: lookup.name.start] + found + kept + with_lookups_first(rest, stores)


@lru_cache(maxsize=4096)
def _lookups(query: str) -> tuple[_Lookup, ...]:
    # A user's string is then never taken for a part of the statement.
    masked = _QUOTED.sub(lambda quoted: '?' * len(quoted[0]), query)
    return tuple(_find_lookups(masked))


def _find_lookups(query: str) -> Iterator[_Lookup]:
    for rows in _JOINED_ROWS.finditer(query):
        name = slice(*rows.span('store'))
        keys = slice(rows.end(), _end_of_parentheses(query, rows.end()))
        if rows['join'] != ' SEMI JOIN':
            if _ON_HASH.match(query, keys.stop):
                yield _Lookup(rows['store'], name, keys, None)
        elif using := _USING_HASH.match(query, keys.stop):
            yield _Lookup(rows['store'], name, keys, slice(rows.start('join'), using.end()))


def _end_of_parentheses(query: str, start: int) -> int:
    depth = 0
    for parenthesis in _PARENTHESIS.finditer(query, start):
        depth += 1 if parenthesis[0] == '(' else -1
        if depth == 0:
            return parenthesis.end()
    raise AssertionError('a generated statement has an open parenthesis')
