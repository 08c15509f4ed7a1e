"""`JOIN lookup(...)` in random histories, against a model that joins each row when it arrives."""

import json
import random
import unittest
from collections import Counter
from contextlib import closing
from dataclasses import replace

from rainstorm.sql.api import CHANGES, JSON_LINES, SKIP, Plan, SqlError, Table, View, compile_query, outline_of
from soak import covering, scaled

ORDERS, PRODUCTS = {'id': 'int64', 'k': 'int64', 'ts': 'timestamp'}, {'k': 'int64', 'v': 'int64', 'g': 'int64'}
STREAM, KEYED = Table(ORDERS, True), Table(PRODUCTS, True, ('k',), True)
IN_DATABASE = {'database': 0, 'has_commits': True}
TABLES = {
    'keyed': {'o': STREAM, 'p': KEYED, 'q': KEYED},
    'versions': {'o': STREAM, 'p': Table(PRODUCTS, True, is_versioned=True), 'q': KEYED},
    'commits': {
        'o': Table(ORDERS, True, ('id',), True, **IN_DATABASE),
        **dict.fromkeys('pq', replace(KEYED, **IN_DATABASE)),
    },
}


def values(rows, condition):
    return [row for row in rows.values() if condition(row)]


def through_both(o, p, q):
    found = [(one, q.get(one['g'])) for one in values(p, lambda one: one['k'] == o['k'])]
    return [(o['id'], one['v'], other and other['v']) for one, other in found]


# Each query, and its results for one order and the tables `p` and `q`.
QUERIES = {
    'SELECT id, v FROM o JOIN lookup(p) USING (k)': (
        lambda o, p, q: [(o['id'], one['v']) for one in values(p, lambda one: one['k'] == o['k'])]
    ),
    'SELECT id, v FROM o LEFT JOIN lookup(p) ON o.k = p.g AND v > 2': (
        lambda o, p, q: [
            (o['id'], one['v']) for one in values(p, lambda one: one['g'] == o['k'] and one['v'] > 2) or [{'v': None}]
        ]
    ),
    'SELECT id FROM o LEFT JOIN lookup(p) ON o.k = p.k WHERE p.k IS NULL': (
        lambda o, p, q: [] if o['k'] in p else [(o['id'],)]
    ),
    'SELECT id, p.v, q.v FROM o JOIN lookup(p) ON o.k = p.k LEFT JOIN lookup(q) ON q.k = p.g': through_both,
    'WITH big AS (SELECT k + 1 AS j, v FROM p WHERE v > 1) SELECT id, v FROM o JOIN lookup(big) ON j < o.k': (
        lambda o, p, q: [(o['id'], one['v']) for one in values(p, lambda one: one['v'] > 1 and one['k'] + 1 < o['k'])]
    ),
    'SELECT id, i FROM (SELECT id, [k, k + 1] ks FROM o) CROSS JOIN UNNEST(ks) t(i) JOIN lookup(p) ON i = p.g': (
        lambda o, p, q: [(o['id'], i) for i in (o['k'], o['k'] + 1) for one in p.values() if one['g'] == i]
    ),
    'SELECT id, i FROM (SELECT id, unnest([k, k + 1]) i FROM o) JOIN lookup(p) ON i = p.g': (
        lambda o, p, q: [(o['id'], i) for i in (o['k'], o['k'] + 1) for one in p.values() if one['g'] == i]
    ),
}


def lines(rows):
    return b''.join(json.dumps(row).encode() + b'\n' for row in rows)


def results(view):
    view.flush()
    return [tuple(json.loads(row).values()) for one in view.results('rows') for row in one.data.splitlines()]


class History:
    """Runs random transactions. The changes of each table reach the view in batches of their own."""

    def __init__(self, plan, kind, model, seed):
        self.plan, self.kind, self.model, self.random = plan, kind, model, random.Random(seed)
        self.view, self.log = View(plan, slack=0), []
        self.tables, self.waiting = {'p': {}, 'q': {}}, {'o': [], 'p': [], 'q': []}
        self.unjoined, self.commit = [], 0
        self.expected, self.found = Counter(), Counter()

    def change(self, name):
        table, key, choice = self.tables[name], self.random.randrange(5), self.random.random()
        if choice < 0.04:
            table.clear()
            change = {'op': 'truncate'}
        elif choice < 0.25:
            table.pop(key, None)
            change = {'op': 'delete', 'before': {'k': key}}
        else:
            old = self.random.randrange(5) if choice < 0.35 else key
            table.pop(old, None)
            table[key] = {'k': key, 'v': self.random.randrange(6), 'g': self.random.randrange(4)}
            change = {'op': 'update', 'before': {'k': old}, 'after': table[key]}
        self.waiting[name].append({**change, 'commit': self.commit})

    def transaction(self):
        self.commit += 1
        for number, name in enumerate(self.random.choices('ooppq', k=self.random.randrange(1, 4))):
            if name == 'o':
                order = {'id': 10 * self.commit + number, 'k': self.random.randrange(5)}
                self.unjoined.append(order)
                change = {'op': 'insert', 'after': order, 'commit': self.commit}
                self.waiting['o'].append(change if self.kind == 'commits' else order)
            else:
                self.change(name)
        if self.kind == 'commits':
            self.join()

    def join(self):
        orders, self.unjoined = self.unjoined, []
        self.expected.update(row for order in orders for row in self.model(order, **self.tables))

    def send(self):
        for name in self.random.sample(list(self.plan.used), len(self.plan.used)):
            rows, self.waiting[name] = self.waiting[name], []
            if name == 'p' and self.kind == 'versions':
                self.send_version(list(self.tables['p'].values()), is_whole=True)
                if self.random.random() < 0.5:
                    self.send_version([{'k': 1, 'v': 99, 'g': 1}], is_whole=False)
            else:
                self.view.absorb(name, lines(rows), JSON_LINES if name == 'o' and self.kind != 'commits' else CHANGES)

    def send_version(self, rows, is_whole):
        self.view.begin_version('p')
        for part in (rows[:2], rows[2:]):
            self.view.absorb('p', lines(part), JSON_LINES)
            self.may_restore()
        if is_whole:
            self.view.end_version('p')

    def may_restore(self):
        if self.random.random() < 0.1:
            self.log.append(self.view.checkpoint())
            self.log = list(self.view.snapshot()) if self.random.random() < 0.5 else self.log
            self.view.close()
            self.view = View(Plan.from_json(self.plan.to_json()), slack=0)
            self.view.restore(b''.join(self.log))

    def run(self, flushes):
        for _ in range(flushes):
            for _ in range(self.random.randrange(1, 3)):
                for _ in range(self.random.randrange(1, 12)):
                    self.transaction()
                self.send()
                self.may_restore()
            self.join()
            self.found.update(results(self.view))
            self.log.append(self.view.checkpoint())
        return self

    def growth(self):
        """How many more rows are stored after many further orders."""
        before, orders = self.view.state_rows, [{'id': n, 'k': n % 5} for n in range(500)]
        if self.kind == 'commits':
            changes = ({'op': 'c', 'after': one, 'commit': self.commit + 1} for one in orders)
            self.view.absorb('o', lines(changes), CHANGES)
        else:
            self.view.absorb('o', lines(orders), JSON_LINES)
        results(self.view)
        return self.view.state_rows - before

    def close(self):
        self.view.close()


def planted(plan, old, new):
    """The plan with a bug in its statements."""
    statements = [replace(one, query=one.query.replace(old, new)) for one in plan.statements]
    assert statements != plan.statements, old
    return replace(plan, statements=statements)


def is_wrong(history):
    with closing(history):
        return history.run(4).found != history.expected


class RandomHistories(unittest.TestCase):
    def test_each_row_sees_the_table_of_its_time_and_the_state_stays_level(self):
        cases = [(kind, sql) for sql in QUERIES for kind in TABLES]
        for sql, kind in covering(QUERIES, TABLES):
            seed = cases.index((kind, sql))
            plan = compile_query(sql, TABLES[kind])
            with self.subTest(kind=kind, sql=sql), closing(History(plan, kind, QUERIES[sql], seed)) as history:
                self.assertTrue(plan.append_only)
                history.run(scaled(3, 8))
                self.assertEqual(history.found, history.expected)
                self.assertLessEqual(history.growth(), 0)

    def test_planted_bugs_are_found(self):
        sql = next(iter(QUERIES))
        bugs = [
            ('commits', 'valid_from <= earliest', 'valid_from < earliest'),
            ('commits', 'valid_until > latest', 'valid_until >= latest'),
            ('commits', 'CASE WHEN w = 0', 'CASE WHEN false'),
            ('versions', ' = \0cut1\0', ' >= \0cut1\0'),
            ('keyed', 'HAVING sum(w) <> 0', 'HAVING sum(w) > 0'),
        ]
        for kind, old, new in bugs:
            with self.subTest(bug=new):
                plan = planted(compile_query(sql, TABLES[kind]), old, new)
                self.assertTrue(any(is_wrong(History(plan, kind, QUERIES[sql], seed)) for seed in range(20)))


class Rules(unittest.TestCase):
    def test_the_tables_of_all_lookups_are_found(self):
        joins = ' '.join(f'JOIN lookup({name}) USING (k)' for name in 'abcd')
        self.assertEqual(outline_of(f'FROM o {joins}').looked_up, list('abcd'))

    def test_a_window_after_the_join_closes(self):
        sql = """SELECT date_trunc('hour', ts), sum(v) FROM timed(o, 'ts') JOIN lookup(p) USING (k) GROUP BY 1"""
        with closing(View(compile_query(sql, TABLES['keyed']))) as view:
            found = []
            for price, time in ((5, '10:05'), (7, '10:30'), (9, '11:10')):
                view.absorb('p', lines([{'op': 'u', 'after': {'k': 1, 'v': price}}]), CHANGES)
                view.absorb('o', lines([{'k': 1, 'ts': f'2026-03-01 {time}:00'}]), JSON_LINES)
                found += results(view)
        self.assertEqual(found, [('2026-03-01T10:00:00', 12)])

    def test_an_update_of_the_stream_fails_unless_only_inserts_are_declared(self):
        sql, tables = 'SELECT id, v FROM o LEFT JOIN lookup(p) USING (k)', TABLES['commits']
        strict = compile_query(sql, tables)
        declared = compile_query(sql, {**tables, 'o': tables['o'].as_inserts(SKIP)})
        self.assertEqual((len(strict.notes), declared.notes), (1, []))
        self.assertEqual(strict.fingerprint, declared.fingerprint)
        for op in ('update', 'delete', 'truncate'):
            changes = lines({'op': one, 'after': {'id': 1, 'k': 1}, 'commit': 1} for one in ('insert', op))
            with closing(View(strict)) as view, self.assertRaisesRegex(SqlError, f'the {op} .* inserts := true'):
                view.absorb('o', changes, CHANGES)
            with closing(View(declared)) as view:
                self.assertEqual(view.absorb('o', changes, CHANGES).rejected, [])
                self.assertEqual(results(view), [(1, None)])

    def test_the_order_of_joins_leaves_the_lookup_in_its_place(self):
        sql = 'SELECT id FROM o JOIN lookup(p) ON o.k < p.k JOIN q ON q.k = o.k AND q.g = p.g'
        names = [one.name for one in compile_query(sql, TABLES['keyed']).operators]
        self.assertEqual(names[-2:], ['lookup join', 'inner join'])

    def test_deduplicated_rows_can_be_enriched(self):
        first = "FROM timed(o, 'ts') QUALIFY row_number() OVER (PARTITION BY id ORDER BY ts) = 1"
        self.assertTrue(compile_query(f'FROM ({first}) JOIN lookup(p) USING (k)', TABLES['keyed']).append_only)

    def test_a_bounded_query_joins_as_usual(self):
        plan = compile_query('FROM o JOIN lookup(p) USING (k)', {'o': Table(ORDERS), 'p': Table(PRODUCTS)})
        self.assertEqual([one.name for one in plan.operators], ['inner join'])

    def test_what_would_have_another_meaning_is_refused(self):
        totals = 'WITH t AS (SELECT k, sum(v) FROM p GROUP BY k) '
        for kind, sql, problem in (
            ('keyed', 'FROM lookup(p) JOIN o USING (k)', 'must be the right side'),
            ('keyed', 'FROM o FULL JOIN lookup(p) USING (k)', 'must be the right side'),
            ('keyed', 'FROM o JOIN lookup(p, q) USING (k)', 'takes one source'),
            ('keyed', 'FROM q JOIN lookup(p) USING (k)', 'the rows of q can be replaced'),
            ('keyed', 'FROM o JOIN q USING (k) JOIN lookup(p) USING (k)', 'can be retracted'),
            ('keyed', "FROM o JOIN lookup(p) USING (k) WHERE v::TEXT COLLATE nocase = 'a'", 'recomputed whole'),
            ('commits', f'{totals} FROM o JOIN lookup(t) USING (k)', 'filters and projects one table'),
            ('commits', 'FROM p a JOIN lookup(p) b USING (k)', 'the rows of p can be replaced'),
        ):
            with self.subTest(sql), self.assertRaisesRegex(SqlError, problem):
                compile_query(sql, TABLES[kind])

    def test_rows_that_have_lost_their_commit_are_refused_but_windows_have_none(self):
        tables = {**TABLES['commits'], 'o': TABLES['commits']['o'].as_inserts(SKIP)}
        with self.assertRaisesRegex(SqlError, 'as of their commit'):
            compile_query('FROM (SELECT DISTINCT k FROM o) JOIN lookup(p) USING (k)', tables)
        hours = "SELECT date_trunc('hour', ts), k, count(*) FROM timed(o, 'ts') GROUP BY ALL"
        self.assertTrue(compile_query(f'FROM ({hours}) JOIN lookup(p) USING (k)', tables).append_only)


if __name__ == '__main__':
    unittest.main()
