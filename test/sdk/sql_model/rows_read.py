"""Counts the stored rows that the statements of a view read, from DuckDB's profile of each."""

import json
import re
from contextlib import contextmanager
from dataclasses import dataclass
from unittest import mock

from rainstorm.sql.duckdb.text import with_variables

_PASSING = ('PROJECTION', 'FILTER')
_VECTOR_ROWS = 2048


@dataclass
class Count:
    """`read` leaves out the rows that a scan's filter or a lookup by `h` skips at once. `scanned` includes them."""

    read: int = 0
    scanned: int = 0
    sequential: int = 0  # those of `scanned` in lookups that have used no index
    statements: int = 0
    widest: int = 0  # the most rows that an inner join has produced


@contextmanager
def counting(view):
    """Counts the insertions of the flushes within it. Compaction is left out. Each query runs twice."""
    count, database = Count(), view._database
    insert = view._growth.insert

    def counted(store, query, *others):
        profile = json.loads(database.texts(f'EXPLAIN (ANALYZE, FORMAT json) {with_variables(query)}')[0][1])
        count.read += sum(map(_rows_read, profile.get('operator', ())))
        count.scanned += profile['query']['total_rows_scanned']
        count.sequential += sum(map(_rows_without_index, profile.get('operator', ())))
        count.statements += 1
        count.widest = max([count.widest, *map(_widest_join, profile.get('operator', ()))])
        return insert(store, query, *others)

    with mock.patch.object(view._growth, 'insert', counted):
        yield count


def _rows_read(operator):
    children = operator.get('children', ())
    if _scans_store(operator):
        return operator['intermediate_rows']
    if _is_lookup(operator):
        return operator['intermediate_rows'] + _rows_read(children[1])
    if operator['extra_info'].get('Join Type') in ('INNER', 'SEMI') and not children[1]['intermediate_rows']:
        # A join finds that it has nothing to match only once the first vector of its other side has been read.
        return max(_rows_read(children[0]) - _VECTOR_ROWS, 0) + _rows_read(children[1])
    return sum(map(_rows_read, children))


def _rows_without_index(operator):
    if _scans_store(operator):
        info = operator['extra_info']
        reads_new_rows = re.search(r'step ?> ?\d', str(info.get('Filters')))
        return 0 if reads_new_rows or info['Type'] == 'Index Scan' else operator['rows_scanned']
    return sum(map(_rows_without_index, operator.get('children', ())))


def _widest_join(operator):
    own = operator['intermediate_rows'] if operator['extra_info'].get('Join Type') == 'INNER' else 0
    return max([own, *map(_widest_join, operator.get('children', ()))])


def _scans_store(operator):
    return operator['type'] == 'TABLE_SCAN' and '.store' in operator['extra_info'].get('Table', '')


def _is_lookup(operator):
    """Whether it is `text.with_keys_of`, directly on a store."""
    info = operator['extra_info']
    if (info.get('Join Type'), info.get('Conditions')) != ('SEMI', 'h = h'):
        return False
    probed = operator['children'][0]
    while probed['type'] in _PASSING:
        probed = probed['children'][0]
    return _scans_store(probed)
