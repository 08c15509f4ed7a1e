"""A query that takes the rows of timed splits at once gives the results of the step that sorts their records."""

import json
import random
import unittest
from collections import Counter
from unittest import mock

from local_process import LocalProcess
from rainstorm.runtime.query import table_clock
from timed_routes import on_route

SCRIPT = """import rainstorm
rows = rainstorm.jsonl('in/*', follow=True)
rainstorm.sql(QUERY, types={'n': 'INTEGER', 'ts': TIME_TYPE}, t=rows).to('out')
"""
TIMED = "FROM timed(t, 'ts', late := '3s')"
WINDOWS = f"SELECT time_bucket(INTERVAL 5 SECOND, ts) AS start, sum(n) AS n {TIMED} GROUP BY 1"


def random_batches(rng):
    """The split, lines and notice of each. One split appears late, and one ends early."""
    times, batches = dict.fromkeys('ab', 10), []
    for number in range(24):
        notice = {'opened': ['a', 'b']} if number == 0 else {}
        if number == 9:
            times['c'], notice = min(times.values()) - 4, {'opened': ['c']}
        split, lines = 'b' if number == 15 else sorted(times)[number % len(times)], []
        for _ in range(rng.randint(1, 5)):
            times[split] += rng.randint(0, 3)
            minutes, seconds = divmod(times[split] - rng.choice((0, 0, 0, 3, 4)), 60)
            n = 0.5 if number and rng.random() < 0.1 else rng.randrange(1000)
            lines.append(json.dumps({'n': n, 'ts': f'2026-03-01 10:{minutes:02}:{seconds:02}'}))
        if number == 15:
            del times['b']
            notice = {'ended': ['b']}
        batches.append((lines, {'split': split, **notice}))
    return batches


def outcome(query, batches, route, time_type='TIMESTAMP'):
    """The results after each batch, the late and failed records and the warning; and how many batches did not wait."""
    process = LocalProcess(f'QUERY, TIME_TYPE = {query!r}, {time_type!r}\n{SCRIPT}')
    process.has_batch = lambda *_: False
    [name] = process.ask({'kind': 'plan', 'parallel': False, 'splitSources': []})[0][0]['parts'][0]['sources']
    plan = {'parallel': False, 'splitSources': [name]}
    [part] = process.ask({'kind': 'plan', **plan})[0][0]['parts']
    source = {'source': name, 'name': 'in', 'records': {'format': 'lines'}, 'bounded': False, 'splits': True}
    wanted = {'name': part['name'], 'plan': plan, 'outputs': part['outputs']}
    process.ask({'kind': 'open', 'part': wanted, 'inputs': [source], 'followed': [name], 'dataFormat': 4})
    frames = [
        ({'kind': 'batch', 'records': len(lines), 'input': 0, 'notice': notice}, '\n'.join([*lines, '']).encode())
        for lines, notice in batches
    ]
    results, late, failed, bypasses, bypass = [], Counter(), 0, [], table_clock.QueryClock.bypass

    def counted(*args):
        bypasses.append(bypass(*args))
        return bypasses[-1]

    with on_route(route), mock.patch.object(table_clock.QueryClock, 'bypass', counted):
        for frame in [*frames, ({'kind': 'end'}, b'')]:
            answers = process.ask(*frame)
            results.append(b''.join(data for _, data in answers).splitlines())
            for head, _ in answers:
                late.update(head.get('late', {}))
                failed += len(head.get('failed', ()))
    return (results, late, failed), sum(bypasses)


class TimedSplits(unittest.TestCase):
    def test_windows_close_after_the_same_batches_and_lose_the_same_rows(self):
        for seed, route in ((1, 'text'), (2, 'records')):
            batches = random_batches(random.Random(seed))
            expected, _ = outcome(WINDOWS, batches, 'sorted')
            found, bypassed = outcome(WINDOWS, batches, route)
            self.assertEqual(found, expected)
            self.assertTrue(bypassed > 5 and sum(map(bool, expected[0])) > 2 and all(expected), (bypassed, expected))

    def test_a_query_that_depends_on_the_order_of_its_rows_gets_them_sorted(self):
        for query, is_sorted in {
            WINDOWS.replace('sum', 'first'): True,
            f'SELECT n, row_number() OVER () {TIMED}': True,
            f'SELECT n {TIMED} LIMIT 3': True,
            WINDOWS.replace('sum(n)', 'first(n ORDER BY ts)'): False,
            WINDOWS.replace('sum', 'median'): False,
            f'SELECT n, ts {TIMED}': False,
            f'SELECT n {TIMED} ORDER BY n LIMIT 3': False,
        }.items():
            self.assertEqual(outcome(query, random_batches(random.Random(1))[:5], 'text')[1] == 0, is_sorted, query)

    def test_a_later_step_that_takes_event_time_gets_the_rows_sorted(self):
        with mock.patch(f'{__name__}.SCRIPT', SCRIPT.replace(".to('out')", ".timed('ts', late='0s').to('out')")):
            found, bypassed = outcome(f'SELECT n, ts {TIMED}', random_batches(random.Random(1)), 'text')
        self.assertEqual((bypassed, list(found[1])), (0, ['timed']))

    def test_among_files_the_newest_row_of_a_key_wins_and_an_update_is_not_late(self):
        def batch(split, *rows, **notice):
            lines = [json.dumps({'n': n, 'ts': f'2026-03-01 10:00:{seconds:02}'}) for n, seconds in rows]
            return lines, {'split': split, **notice}

        batches = [batch('a', (1, 16), opened=['a', 'b']), batch('b', (1, 12), (2, 10), (3, 14), (2, 10))]
        with mock.patch(f'{__name__}.SCRIPT', SCRIPT.replace('t=rows', "keys={'t': 'n'}, t=rows")):
            (results, late, *_), _ = outcome(WINDOWS, batches, 'text')
        self.assertEqual(([json.loads(line)['n'] for lines in results for line in lines], late), ([5, 1], {}))


if __name__ == '__main__':
    unittest.main()
