"""Random edits from now on, with crashes and snapshots, against an oracle in plain Python that sees all input.

Each output has the column `rev`, the number of the edit that last changed it, so a row says which query made it.
`RAINSTORM_EDIT_SEEDS=FIRST:COUNT` runs other seeds.
"""

import os
import unittest
from collections import Counter, defaultdict
from datetime import datetime, timedelta
from math import lcm
from random import Random
from typing import NamedTuple
from unittest import mock

from edited_job import EditedJob, Refused
from rainstorm.runtime.query import step
from soak import scaled

START = datetime(2026, 3, 1)
LATE, GAP, SPLITS = 20, 25, ('a', 'b')
TABLE = [{'k': key, 'name': key.upper(), 'factor': factor} for factor, key in enumerate('xyz', 2)]
FACTORS = {row['k']: row['factor'] for row in TABLE}
# The SQL of a value and of a filter, and the same in Python.
VALUES = {'v': lambda row: row['v'], 'u': lambda row: row['u'], 'v * factor': lambda row: row['v'] * FACTORS[row['k']]}
FILTERS = {'true': lambda row: True, 'v < 8': lambda row: row['v'] < 8, 'u <> 3': lambda row: row['u'] != 3}
CALLS = {'sum': sum, 'max': max, 'min': min}


class Variant(NamedTuple):
    """`column` is the name of the computed column. `slide` is in seconds."""

    rev: int
    value: str
    test: str
    call: str
    column: str
    slide: int

    def passing(self, rows):
        return list(filter(FILTERS[self.test], rows))

    def result(self, rows):
        return {self.column: CALLS[self.call](map(VALUES[self.value], rows)), 'n': len(rows), 'rev': self.rev}


def sql_of(kind, variant):
    computed = f'{variant.call}({variant.value})::BIGINT AS {variant.column}, count(*) AS n, {variant.rev} AS rev'
    where, length = f'WHERE {variant.test}', f'INTERVAL {variant.slide} SECOND'
    return {
        'plain': f'SELECT id, {variant.value} AS {variant.column}, {variant.rev} AS rev FROM events {where}',
        'tumbling': f'SELECT window_start, k, {computed} FROM tumble(events, ts, {length}) {where} GROUP BY 1, 2',
        'buckets': f'SELECT time_bucket({length}, ts) AS window_start, k, {computed} FROM events {where} GROUP BY 1, 2',
        'sliding': f'SELECT window_start, k, {computed} '
        f'FROM hop(events, ts, INTERVAL 30 SECOND, INTERVAL 100 SECOND) {where} GROUP BY 1, 2',
        'sessions': f'SELECT window_start, k, {computed} '
        f'FROM session(events, ts, INTERVAL {GAP} SECOND, key := k) GROUP BY 1, 2',
        'totals': f'SELECT k, {computed} FROM events {where} GROUP BY 1',
    }[kind]


def seconds_of(time):
    return int((datetime.fromisoformat(time) - START).total_seconds())


def shape_of(kind, variant):
    """The slide and the size of its windows."""
    return (30, 100) if kind == 'sliding' else (variant.slide, variant.slide)


def without_nulls(row, *hidden):
    return {name: value for name, value in row.items() if value is not None and name not in hidden}


class Run:
    """`edits` has, for each output and revision, its variant, the rows sent by then, and those of them flushed."""

    def __init__(self, seed):
        self.random = random = Random(seed)
        self.has_lookup, self.splits = random.random() < 0.5, SPLITS * (random.random() < 0.5)
        kinds = ['plain', 'tumbling', 'buckets', 'sliding', 'sessions', 'totals']
        self.variants = {kind: self._variant(0) for kind in random.sample(kinds, random.choice((1, 2, 3)))}
        self.edits = {kind: [(variant, 0, 0)] for kind, variant in self.variants.items()}
        self.rows, self._flushed, self._time, self.events = [], 0, 0, Counter()
        self.job = EditedJob(self._script(self.variants), TABLE, self.splits)

    def _variant(self, rev):
        choice, values = self.random.choice, list(VALUES)[: 2 + self.has_lookup]
        return Variant(rev, choice(values), choice([*FILTERS]), choice([*CALLS]), choice('ab'), choice((30, 60, 90)))

    def _script(self, variants):
        lookup = "JOIN lookup('dim') USING (k)" * self.has_lookup
        view = f"CREATE VIEW events AS FROM timed('in', 'ts', late := '{LATE}s') {lookup};"
        return view + ''.join(f"COPY ({sql_of(kind, variant)}) TO '{kind}';" for kind, variant in variants.items())

    def run(self):
        for rev in range(1, 5):
            for _ in range(self.random.choice((0, 1, 2, 6))):
                self._send()
            self._edit(rev)
        while self._time < self.newest(self.edits) + 500 and self.random.random() < 0.95:
            self._send()
        self.job.postpones = False
        return self.job.end()

    def newest(self, edits):
        sent = max(count for revisions in edits.values() for _, count, _ in revisions)
        return max((seconds_of(row['ts']) for row in self.rows[:sent]), default=0)

    def _send(self):
        """Every 30 seconds have a row that passes all filters, and no row is late."""
        random, rows = self.random, []
        for _ in range(random.choice((1, 3, 12))):
            self._time += 6
            is_plain = self._time % 30 == 0 or not self.rows
            values = (1, 1) if is_plain else (random.randrange(10), random.randrange(5))
            time = START + timedelta(seconds=self._time - (0 if is_plain else random.randrange(min(LATE, self._time))))
            row = {'id': len(self.rows), 'ts': time.isoformat(), 'k': random.choice('xyz')}
            self.rows.append({**row, 'v': values[0], 'u': values[1]})
            rows.append(self.rows[-1])
        self.job.postpones = random.random() < 0.4
        self.job.send(rows, random.choice(self.splits or [None]), loses_answer=random.random() < 0.1)
        self._flushed = self._flushed if self.job.postpones else len(self.rows)
        self.events['handover'] += self.job.binding.handover is not None
        for _ in range(random.choice((0, 0, 0, 2, 30))):
            self.job.continue_snapshot()
        if random.random() < 0.1:
            self.job.restart()

    def _edit(self, rev):
        changed = {}
        for kind in self.random.sample(list(self.variants), self.random.randint(1, len(self.variants))):
            fields = self.random.sample(Variant._fields[1:], self.random.choice((0, 1, 1, 4)))
            fresh = self._variant(rev)
            changed[kind] = self.variants[kind]._replace(rev=rev, **{name: getattr(fresh, name) for name in fields})
        script = self._script({**self.variants, **changed})
        if 'totals' in changed and changed['totals'].test != self.variants['totals'].test:
            try:
                self.job.edit(script)
                raise AssertionError('changed totals were accepted')
            except Refused as refusal:
                assert '--drop-state totals' in str(refusal), refusal
        actions = self.job.edit(script, drop=['totals'] * ('totals' in changed))
        self.job.send([], self.splits[0] if self.splits else None)  # the task switches with its next batch
        for kind in self.variants:
            assert (actions[kind] == 'keep-state') == (kind not in changed), (kind, actions)
        self.variants.update(changed)
        for kind, variant in changed.items():
            self.edits[kind].append((variant, len(self.rows), self._flushed))
            self.events[actions[kind]] += 1


class Edits(unittest.TestCase):
    def setUp(self):
        patch = mock.patch.multiple(step, FLUSH_SECONDS=1e9)
        patch.start()
        self.addCleanup(patch.stop)

    def check(self, seed):
        run = Run(seed)
        results = run.run()
        for kind, edits in run.edits.items():
            check = getattr(self, f'check_{kind}', self.check_windows)
            check(kind, results.get(kind, []), edits, run.rows)
        self.assertEqual(run.job.failed, 0)
        return run.events

    def check_plain(self, _, results, edits, rows):
        """A row that was waiting for its lookup may come from either query."""
        by_id = {row['id']: without_nulls(row) for row in results}
        self.assertEqual(len(by_id), len(results))
        for row in rows:
            sure = max(n for n, (_, sent, _) in enumerate(edits) if sent <= row['id'])
            possible = [variant for n, (variant, _, flushed) in enumerate(edits) if n >= sure and flushed <= row['id']]
            expected = [
                {'id': row['id'], variant.column: VALUES[variant.value](row), 'rev': variant.rev}
                if variant.passing([row])
                else None
                for variant in possible
            ]
            self.assertIn(by_id.get(row['id']), expected)
        revisions = [row['rev'] for _, row in sorted(by_id.items())]
        self.assertEqual(revisions, sorted(revisions))

    def check_windows(self, kind, results, edits, rows):
        """The revisions follow each other at common ends of their windows, and each has all its windows in between."""
        variants = {variant.rev: variant for variant, *_ in edits}
        found = defaultdict(list)
        for row in results:
            end = seconds_of(row['window_start']) + shape_of(kind, variants[row['rev']])[1]
            found[row['rev']].append((end, row['k'], without_nulls(row, 'window_start', 'k')))
        after, revisions = -1, sorted(found)
        for rev, later in zip(revisions, [*revisions[1:], None]):
            (slide, size), groups = shape_of(kind, variants[rev]), defaultdict(list)
            until = float('inf') if later is None else max(end for end, *_ in found[rev])
            for row in variants[rev].passing(rows):
                time = seconds_of(row['ts'])
                for start in range(time // slide * slide, time - size, -slide):
                    groups[start + size, row['k']].append(row)
            expected = [(*key, variants[rev].result(group)) for key, group in groups.items() if after < key[0] <= until]
            self.assertCountEqual(found[rev], expected)
            if later is not None and kind != 'sliding':
                self.assertEqual(until % lcm(slide, variants[later].slide), 0)
            after = until
        last, sent, _ = edits[-1]
        deadline = max((seconds_of(row['ts']) for row in rows[:sent]), default=0) + 180 * len(edits)
        outdated = [end for rev in found if rev != last.rev for end, *_ in found[rev]]
        self.assertLessEqual(max(outdated, default=0), deadline)

    def check_sessions(self, _, results, edits, rows):
        variants, sessions, latest = {variant.rev: variant for variant, *_ in edits}, {}, {}
        for row in sorted(rows, key=lambda row: row['ts']):
            time, session = seconds_of(row['ts']), latest.get(row['k'])
            if session is None or time - seconds_of(session[-1]['ts']) >= GAP:
                session = latest[row['k']] = sessions[time, row['k']] = []
            session.append(row)
        self.assertCountEqual([(seconds_of(row['window_start']), row['k']) for row in results], sessions)
        for row in results:
            start = seconds_of(row['window_start'])
            expected = variants[row['rev']].result(sessions[start, row['k']])
            self.assertEqual(without_nulls(row, 'window_start', 'k'), expected)
            for variant, sent, _ in edits:
                if all(seconds_of(earlier['ts']) + GAP < start for earlier in rows[:sent]):
                    self.assertGreaterEqual(row['rev'], variant.rev)

    def check_totals(self, _, results, edits, rows):
        """They count from the last edit that dropped them. Rows that were waiting for a lookup may count or not."""
        variant, sent, flushed = edits[-1]
        found = {row['after']['k']: without_nulls(row['after'], 'k') for row in results}
        expected = []
        for first in range(flushed, sent + 1):
            groups = defaultdict(list)
            for row in variant.passing(rows[first:]):
                groups[row['k']].append(row)
            expected.append({key: variant.result(group) for key, group in groups.items()})
        self.assertIn({key: row for key, row in found.items() if row['rev'] == variant.rev}, expected)

    def test_every_result_comes_whole_from_one_query(self):
        seeds = scaled((0, 3), range(12))  # seeds 1 and 2 repeat the kinds of output that seed 0 has
        if given := os.environ.get('RAINSTORM_EDIT_SEEDS'):
            first, count = map(int, given.split(':'))
            seeds = range(first, first + count)
        events = Counter()
        for seed in seeds:
            with self.subTest(seed=seed):
                events += self.check(seed)
        self.assertGreater(events['handover'], 0)
        self.assertGreater(events['windows-switch'], 0)


if __name__ == '__main__':
    unittest.main()
