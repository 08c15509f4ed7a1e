"""The route that a row takes into a query changes neither the results nor the rows that are late or rejected."""

import json
import os
import random
import subprocess
import sys
import tempfile
import unittest
from collections import Counter
from pathlib import Path
from unittest import mock

import rainstorm
from local_process import LocalProcess
from query_job import LINES, QueryJob
from rainstorm.runtime.query import step
from rainstorm.sql.run import intake
from soak import covering, scaled
from sql_model.job import MARKER, SLOTS, Job
from timed_routes import ROUTES, on_route

# Times in ascending order, each with what it means in a column with a time zone, or None if it is rejected.
TIMES = {
    '0044-03-15 (BC) 12:00:00': '-000043-03-15T12:00:00Z',
    '-000001-01-01T00:00:00Z': '-000001-01-01T00:00:00Z',
    '0001-01-01T00:00:00Z': '0001-01-01T00:00:00Z',
    '1969-12-31 23:59:59.999999': '1969-12-31T23:59:59.999999Z',
    '2026-07-10 12:00:00 CET': '2026-07-10T10:00:00Z',
    '2026-10-10': '2026-10-10T00:00:00Z',
    '2026-10-10 12:00:00 Europe/Berlin': '2026-10-10T10:00:00Z',
    '2026-10-10T12:00:01+02': '2026-10-10T10:00:01Z',
    '2026-10-10T04:30:02.5-05:30': '2026-10-10T10:00:02.5Z',
    '2026/10/10 10:0:3': '2026-10-10T10:00:03Z',
    '2026-10-10T10:00:04.000000000Z': '2026-10-10T10:00:04Z',
    '2026-10-10T10:00:05.123456789Z': None,
    '2026-10-10T24:00:00': '2026-10-11T00:00:00Z',
    '1791799200': None,
    '11/Oct/2026:10:00:00 +0000': None,
    'infinity': None,
    '': None,
    '9999-12-31T23:59:59.999999Z': '9999-12-31T23:59:59.999999Z',
    '+010000-01-01T00:00:00Z': '10000-01-01T00:00:00Z',
    '290000-01-01 00:00:00': '290000-01-01T00:00:00Z',
}
INTEGERS = ['0', '-0', '007', '1.0', '1.5', '1e3', ' 7', '+7', 'NA', '0x10', '1_000']
INTEGERS += [str(sign * 2**bits + more) for sign in (1, -1) for bits in (7, 31, 53, 63, 64, 127) for more in (-1, 0, 1)]
FRACTIONS = ['-0.0', '0.1', '1e-400', '1e309', '4.9e-324', '1.7976931348623157e308', '3.4028236e38', 'NaN', '-inf']
FRACTIONS += ['9' * 18 + '.' + '9' * 20, '-0.' + '0' * 19 + '1', '0.' + '0' * 20 + '1', '9007199254740993', '1.50']
MOMENTS = [*TIMES, '2262-04-11T23:47:16.854775807', '1677-09-21T00:12:43.145224193', '-infinity', 'epoch']
VALUES = {
    **dict.fromkeys(('TINYINT', 'BIGINT', 'UBIGINT', 'HUGEINT'), INTEGERS),
    **dict.fromkeys(('FLOAT', 'DOUBLE', 'DECIMAL(38,20)'), FRACTIONS),
    **dict.fromkeys(('DATE', 'TIMESTAMP', 'TIMESTAMPTZ', 'TIMESTAMP_NS'), MOMENTS),
    'BOOLEAN': ['true', 'FALSE', 't', '1', '2', 'yes', ''],
    'VARCHAR': ['', 'NA', 'null', 'ä\U0001f600', '\\N', '007', '1.50', '9' * 30, 'a,"b"', '\u2028'],
}
NAMES = ('n', 'ts', 'v')
CSV = {'format': 'csv', 'delimiter': ',', 'names': NAMES}
TIMED = "FROM timed('in', 'TS', late := '2s')"
GROUPS = f'SELECT ts, v, sum(n) AS n {TIMED} GROUP BY ALL'
ALWAYS_FALSE = property(lambda _: False, lambda *_: None)


def line_of(row, form, rng):
    """In JSON, a number may be written with or without quotes."""
    if form is CSV:
        return ','.join(json.dumps(one).replace('\\"', '""') if ',' in one else one for one in row)
    values = (one if is_number(one) and rng.random() < 0.7 else json.dumps(one) for one in row)
    return '{' + ','.join(f'"{name}":{value}' for name, value in zip(NAMES, values)) + '}'


def is_number(text):
    try:
        return text[:1] in '-0123456789' and isinstance(json.loads(text), (int, float))
    except ValueError:
        return False


def outcome(query, types, form, batches, is_split=False):
    job = QueryJob(query, types, is_split, form)
    for lines in batches:
        job.send(lines, **({'notice': {'split': 'in/only'}} if is_split else {}))
    job.end()
    return sorted(job.lines), sorted(job.failed), sum(job.late.values())


def in_batches(lines, rng, most):
    batches = []
    while lines:
        size = rng.randint(1, most)
        batches, lines = [*batches, lines[:size]], lines[size:]
    return batches


def folder_outcome(route, *arguments):
    with on_route(route):
        return outcome(*arguments, is_split=True)


class FileOrFolder(unittest.TestCase):
    def test_each_spelling_of_a_time_is_the_same_instant(self):
        types = {'n': 'INTEGER', 'ts': 'TIMESTAMPTZ', 'v': 'INTEGER'}
        batches = [[line_of((str(n), time, '0'), CSV, None) for n, time in enumerate(TIMES)]]
        lines, failed, late = expected = outcome(GROUPS, types, CSV, batches)
        instants = {row['n']: row['ts'] for row in map(json.loads, lines)}
        self.assertEqual([instants.get(n) for n in range(len(TIMES))], list(TIMES.values()))
        self.assertEqual((len(failed), late), (list(TIMES.values()).count(None), 0))
        for route in ROUTES:
            self.assertEqual(folder_outcome(route, GROUPS, types, CSV, batches), expected)

    def test_random_rows_in_small_and_large_batches(self):
        times, totals = list(TIMES), [0, 0, 0]
        time_types = ('TIMESTAMPTZ', 'TIMESTAMP', 'TIMESTAMPTZ_NS', 'DATE', 'TIMESTAMP_NS')
        for seed in range(len(time_types) * scaled(1, 2)):
            rng = random.Random(seed)
            form, kind = (LINES, CSV)[seed % 2], ('DECIMAL(38,20)', 'DOUBLE', *VALUES)[seed % 15]
            types = {'n': 'INTEGER', 'ts': time_types[seed % len(time_types)], 'v': kind}
            picks = [max(0, n // 3 - rng.choice((0, 0, 0, 1, 4))) for n in range(3 * len(times))]
            rows = [(str(n), times[pick], rng.choice(VALUES[kind])) for n, pick in enumerate(picks)]
            lines = [line_of(row, form, rng) for row in rows]
            lines[rng.randrange(len(lines))] = '{"cut' if form is LINES else '7'
            arguments = GROUPS if seed % 3 < 2 else f'SELECT n, ts, v {TIMED}', types, form, in_batches(lines, rng, 40)
            expected = outcome(*arguments)
            for route in ROUTES:
                self.assertEqual(folder_outcome(route, *arguments), expected, (seed, route))
            through_view = f"WITH e AS (FROM 'in') {arguments[0]}".replace("timed('in'", 'timed(e'), *arguments[1:]
            self.assertEqual(outcome(*through_view), expected, seed)
            for route in scaled([ROUTES[seed % len(ROUTES)]], ROUTES):
                self.assertEqual(folder_outcome(route, *through_view), expected, (seed, route))
            totals = [total + one for total, one in zip(totals, (len(expected[0]), len(expected[1]), expected[2]))]
        self.assertGreater(min(totals), 3)

    def test_a_table_whose_columns_are_still_unknown_reads_the_same_times(self):
        times = ['2026-10-10 12:00:09 Europe/Berlin', '2026-10-10T10:00:00Z', '2026-10-10T10:00:08Z']
        arguments = "SELECT * FROM timed('in', 'ts', late := '2s')", {'ts': 'TIMESTAMPTZ'}, LINES
        batches = [[json.dumps({'ts': time}) for time in times]]
        expected = ['{"ts":"2026-10-10T10:00:08Z"}', '{"ts":"2026-10-10T10:00:09Z"}'], [], 1
        self.assertEqual([outcome(*arguments, batches, is_split) for is_split in (False, True)], [expected] * 2)

    def test_a_stored_query_keeps_its_steps_whatever_its_source_is_found_to_be(self):
        def steps(job):
            return [one['name'] for one in job.described['steps']]

        query, types = "SELECT ts FROM timed('in', 'ts')", {'ts': 'TIMESTAMPTZ'}
        for was_split, expected in ((False, ['sql']), (True, ['timed', 'sql'])):
            stored = QueryJob(query, types, was_split)
            self.assertEqual(steps(stored), expected)
            for text in (query, f'{query} -- edited'):
                self.assertEqual(steps(QueryJob(text, types, not was_split, stored=stored.queries)), expected)


class StrictOrStaged(unittest.TestCase):
    def test_a_value_is_read_alike_alone_among_others_and_as_a_record(self):
        """Alone, each value meets the strict statement. A batch with a rejected row is staged as a whole."""
        query, types = "SELECT n, v FROM 'in'", {'n': 'INTEGER'}
        for seed, (kind, form) in enumerate(covering(VALUES, (LINES, CSV))):
            rng, arguments = random.Random(seed), (query, {**types, 'v': kind}, form)
            values = rng.sample(VALUES[kind], min(len(VALUES[kind]), scaled(8, 14)))
            lines = [line_of((str(n), '', value), form, rng) for n, value in enumerate(values)]
            with mock.patch.object(intake.Intake, 'had_problems', ALWAYS_FALSE, create=True):
                alone = outcome(*arguments, [[line] for line in lines])
            with mock.patch.object(intake.Intake, 'insert_directly', lambda *_: None):
                self.assertEqual(outcome(*arguments, [lines]), alone, (kind, form))
            with mock.patch.object(step.QueryOperator, 'take_text', lambda *_: False):
                self.assertEqual(outcome(*arguments, [lines]), alone, (kind, form))
            self.assertTrue(alone[0], kind)


class SoleOrSharedSource(unittest.TestCase):
    def test_a_query_gets_nan_and_infinities_from_a_source_that_has_another_reader(self):
        query = "rainstorm.sql('SELECT v FROM t', t=s, types={'v': 'DOUBLE'}).to('out')"
        script = f"import rainstorm\ns = rainstorm.jsonl('in')\n{query}\ns.transform(lambda r: None)\ns.to('other')"
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, 'in').write_text('{"v":NaN}\n{"v":-Infinity}\n')
            Path(folder, 'job.py').write_text(f'{script}\nrainstorm.run()')
            environment = {**os.environ, 'PYTHONPATH': str(Path(rainstorm.__file__).resolve().parent.parent)}
            subprocess.run([sys.executable, '-B', 'job.py'], cwd=folder, env=environment, check=True)
            results = list(map(json.loads, Path(folder, 'out').read_text().splitlines()))
        self.assertEqual(results, [{'v': 'NaN'}, {'v': '-Infinity'}])


class OneTaskOrSeveral(unittest.TestCase):
    def test_extreme_keys_fall_into_the_same_groups(self):
        rng, outcomes = random.Random(0), []
        keys = 2 * [*FRACTIONS[:2], '0', *FRACTIONS[4:]]
        rows = [line_of((str(n), '', key), LINES, rng) for n, key in enumerate(keys)]
        query, types = "SELECT v, sum(n) AS n FROM 'in' GROUP BY v", {'n': 'INTEGER', 'v': 'DOUBLE'}
        script = f'import rainstorm\nrainstorm.sql({query!r}, types={types!r}).to("out")'
        compiling = {'kind': 'compile', 'sources': {'in': {'follow': False, 'partitions': []}}, 'stored': {}}
        ((compiled, _),) = LocalProcess(script).ask(compiling)
        members = {'queries': {'sql': compiled['queries'][0]}}
        for tasks in (1, 2):
            results = []
            job = Job(script, members, tasks, rng, Counter(), lambda found, to=results, **_: to.extend(found))
            job.fault_rate, job.table = 0, [slot % tasks for slot in range(SLOTS)]
            job.send('in', {'kind': 'batch', 'records': len(rows)}, '\n'.join([*rows, '']).encode())
            job.reader.settle()
            job.reader.run({**MARKER, 'ended': True})
            job.finish()
            job.close()
            outcomes.append(sorted(map(json.dumps, results)))
        self.assertEqual(*outcomes)
        self.assertGreater(len(outcomes[0]), 2)


if __name__ == '__main__':
    unittest.main()
