"""Whether a change of a timed table is late depends on the order of the input, and not on its batches or flushes."""

from __future__ import annotations

import json
import random
import unittest
from dataclasses import replace
from typing import Any

from rainstorm.sql.api import JSON_LINES, RELAYED_CHANGES, Plan, Table, View, compile_query
from soak import covering, scaled

TABLE = Table({'id': 'int64', 'v': 'int64', 'ts': 'timestamp'}, True, ('id',), True, is_sequential=True)
TIMED = "timed(t, 'ts', late := '2s')"
SUMS = f"SELECT second(window_start) AS start, sum(v) AS total FROM tumble({TIMED}, '10s') GROUP BY window_start"
QUERIES = (
    SUMS,
    f"SELECT window_start, median(v), max(v) FROM hop({TIMED}, '5s', '15s') WHERE v > 0 GROUP BY 1",
    f"SELECT window_end, name, count(*) FROM tumble({TIMED}, '10s') LEFT JOIN s USING (v) GROUP BY ALL",
    f"FROM tumble({TIMED}, '10s') QUALIFY row_number() OVER (PARTITION BY window_start ORDER BY v, id) <= 2",
    f'WITH e AS (FROM {TIMED}) SELECT epoch(ts)::INT // 7, sum(v) FROM e GROUP BY 1 '
    'UNION ALL SELECT epoch(ts)::INT // 20, count(DISTINCT v) FROM e GROUP BY 1',
    "WITH e AS (FROM t WHERE v <> 3) SELECT DISTINCT epoch(ts)::INT // 10, v FROM timed(e, 'ts')",
)
Change = dict[str, Any]


def put(key: int, seconds: int, value: int) -> Change:
    return {'op': 'u', 'after': {'id': key, 'v': value, 'ts': f'1970-01-01 00:{seconds // 60:02}:{seconds % 60:02}'}}


def random_change(rng: random.Random, now: int) -> Change:
    old, new = {'before': {'id': rng.randrange(8)}}, put(rng.randrange(8), now + rng.randrange(12), rng.randrange(5))
    kinds: list[Change] = [new, {**new, **old}, {'op': 'd', **old}, {'op': 't'}]
    return rng.choices(kinds, [20, 3, 4, 1])[0]


def results(sql: str, table: Table, flushes: list[list[Change]], batch_size: int = 1000) -> tuple[list[str], int]:
    """The rows, and the number of late changes. The view is restored between the batches of a flush."""
    plan = Plan.from_json(compile_query(sql, {'t': table, 's': Table({'v': 'int64', 'name': 'string'})}).to_json())
    view, log, rows, late = View(plan), list[bytes](), list[str](), 0
    if 's' in plan.used:
        view.absorb('s', b'{"v":1,"name":"a"}\n{"v":1,"name":"b"}\n{"v":2,"name":"a"}\n', JSON_LINES)
        view.end('s')
    for changes in flushes:
        for start in range(0, len(changes), batch_size):
            if start:
                log.append(view.checkpoint())
                view.close()
                view = View(plan, slack=0)
                for entry in log:
                    view.restore(entry)
            lines = (json.dumps(one) + '\n' for one in changes[start : start + batch_size])
            late += view.absorb('t', ''.join(lines).encode(), RELAYED_CHANGES).late
        view.flush()
        rows += [line for one in view.results('rows') for line in one.data.decode().splitlines()]
        late += view.take_late_changes()
    view.close()
    return sorted(rows), late


class Stamps(unittest.TestCase):
    def test_a_change_is_late_after_a_row_of_its_batch_has_completed_its_window(self) -> None:
        changes = [put(1, 1, 1), put(2, 11, 1), put(1, 1, 5), put(3, 12, 1), put(1, 1, 9)]
        self.assertEqual(results(SUMS, TABLE, [changes]), (['{"start":0,"total":5}'], 1))

    def test_a_snapshot_raises_the_watermark_only_with_the_next_change(self) -> None:
        snapshot = [{**put(n, seconds, 1), 'op': 'r'} for n, seconds in enumerate((1, 25, 2, 11))]
        changes = [*snapshot, {**put(4, 24, 1), 'op': 'c'}, {**put(5, 3, 1), 'op': 'c'}]
        expected = ['{"start":0,"total":2}', '{"start":10,"total":1}'], 1
        for table in (TABLE, TABLE.as_inserts('skip')):
            self.assertEqual(results(SUMS, table, [changes]), expected)
            self.assertEqual(results(SUMS, table, [[one] for one in changes]), expected)

    def test_without_stamps_a_punctual_change_counts_and_a_dropped_one_is_reported(self) -> None:
        rng = random.Random(1)
        times = [n + rng.randrange(25) for n in range(30)] + [59]
        changes = [put(n, seconds, 1 << n) for n, seconds in enumerate(times)]
        closed = sum(1 << n for n, seconds in enumerate(times) if seconds < 50)

        def counted(table: Table, size: int) -> int:
            """A bit for each change in a result."""
            rows, late = results(SUMS, table, [changes[n : n + size] for n in range(0, len(changes), size)])
            bits: int = sum(json.loads(row)['total'] for row in rows)
            self.assertEqual(late, bin(closed ^ bits).count('1'))
            return bits

        punctual = counted(TABLE, 1)
        self.assertNotEqual(punctual, closed)
        for size in scaled((3, 16), (1, 3, 7, 16)):
            self.assertEqual(counted(replace(TABLE, is_sequential=False), size) & punctual, punctual)

    def test_late_updates_of_one_group_are_counted_one_by_one(self) -> None:
        flushes = [[put(1, 1, 1), put(2, 2, 2), put(3, 20, 1)], [put(1, 1, 5), put(2, 2, 6)]]
        self.assertEqual(results(SUMS, replace(TABLE, is_sequential=False), flushes)[1], 2)

    def test_any_batches_give_the_results_of_a_flush_after_each_transaction(self) -> None:
        for sql, has_commits in covering(QUERIES, (True, False)):
            rng = random.Random(QUERIES.index(sql) + has_commits * len(QUERIES))
            table = replace(TABLE, has_commits=has_commits, database=0 if has_commits else None)
            sizes = {second: rng.randint(1, 4) if has_commits else 1 for second in range(0, 40, scaled(2, 1))}
            commits = [[{**random_change(rng, n), 'commit': n} for _ in range(size)] for n, size in sizes.items()]
            cut = scaled(7, 15)
            halves = [[one for each in half for one in each] for half in (commits[:cut], commits[cut:])]
            with self.subTest(sql, has_commits=has_commits):
                expected, _ = results(sql, replace(table, is_sequential=False), commits)
                self.assertTrue(expected)
                self.assertEqual(results(sql, table, halves, batch_size=scaled(10, 20))[0], expected)


if __name__ == '__main__':
    unittest.main()
