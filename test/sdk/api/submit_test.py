"""`rainstorm.submit` with the real engine, which is `rainstorm` on the PATH. CLUSTER is the address of a node."""

import io
import json
import os
import signal
import tempfile
import time
import unittest
from pathlib import Path
from unittest import mock

import rainstorm
from rainstorm.formats.result_files import read_results

FARES = """import rainstorm
trips = rainstorm.jsonl()
@trips.transform
def doubled(trip): return {'fare': trip['fare'] * 2, 'note': 'x' * 100}
trips.run()
"""


class Submit(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(folder.name)
        Path('fares.py').write_text(FARES)
        Path('trips.jsonl').write_text('{"fare": 1}\n{"fare": 4}\n')

    def test_results_larger_than_a_pipe_and_dead_letters(self):
        Path('trips.jsonl').write_text('{"fare": 1}\n' * 5000 + '{}\n')
        job = rainstorm.submit('fares.py', Path('trips.jsonl'))
        with self.assertRaisesRegex(rainstorm.JobError, 'lack 1 failed record.*dlq ls fares') as raised:
            job.results()
        self.assertEqual((raised.exception.exit_code, job.status().dead_letters), (4, 1))
        job = rainstorm.submit('fares.py', Path('trips.jsonl'), max_dead_letters=1)
        status = job.wait()
        self.assertEqual((status.state, status.records_in, status.dead_letters), ('finished', 5001, 1))
        self.assertEqual([one.fare for one in job.results()], [2] * 5000)

    def test_a_query_writes_a_csv_file(self):
        Path('total.sql').write_text("SELECT sum(fare) AS total, 'a,b' AS text FROM 'trips.jsonl'")
        job = rainstorm.submit('total.sql', to='total.csv', format='csv')
        self.assertEqual(job.results(), [{'total': '5', 'text': 'a,b'}])

    def test_strings_stay_strings_and_a_foreign_local_file_is_not_read(self):
        codes = ['1067', '1e3', 'null', '"a"', '{"a": 1}']
        Path('codes.txt').write_text('\n'.join(codes))
        Path('codes.py').write_text('import rainstorm\ncodes = rainstorm.lines()\ncodes.filter(len)\ncodes.run()')
        Path('codes.out').write_text('older\n')
        options = {'to': 'codes.out', 'cluster': os.environ['CLUSTER'], 'tasks': 2}
        with self.assertRaisesRegex(rainstorm.JobError, 'already exists'):
            rainstorm.submit('codes.py', 'codes.txt', **options).results()
        self.assertCountEqual(rainstorm.submit('codes.py', 'codes.txt', overwrite=True, **options).results(), codes)

    def test_the_number_of_strings_decides_what_a_line_is(self):
        def read(texts):
            return read_results(io.BytesIO(b'a\n"b\\nc"\n12\n[1]\n{"d": 1}\n'), 'json', '-', texts)

        self.assertEqual(read(2), ['a', 'b\nc', 12, [1], {'d': 1}])
        self.assertEqual(read(4), ['a', 'b\nc', '12', '[1]', {'d': 1}])
        self.assertEqual(read(5), ['a', 'b\nc', '12', '[1]', '{"d": 1}'])
        self.assertEqual(read(None), ['a', '"b\\nc"', '12', '[1]', {'d': 1}])
        with self.assertRaisesRegex(ValueError, 'return dictionaries'):
            read(3)

    def test_failures_carry_the_message_of_the_engine(self):
        with self.assertRaisesRegex(rainstorm.JobError, r'^unknown option --task \(did you mean --tasks'):
            rainstorm.submit('fares.py', 'trips.jsonl', task=2)
        Path('trips.jsonl').write_text('{"fare": 1}\n{}\n')
        with self.assertRaisesRegex(rainstorm.JobError, '^the job fares failed') as caught:
            rainstorm.submit('fares.py', 'trips.jsonl', strict=True).results()
        self.assertEqual(caught.exception.exit_code, 1)
        with mock.patch.dict(os.environ, PATH=''), self.assertRaisesRegex(rainstorm.JobError, 'cannot find'):
            rainstorm.submit('fares.py')

    def test_an_interrupted_wait_suspends_and_stop_drains(self):
        job = rainstorm.submit('fares.py', 'trips.jsonl', follow=True)
        self.addCleanup(job.stop, now=True)
        while job.status().records_in < 2:
            time.sleep(0.05)
        with self.assertRaises(TimeoutError):
            job.wait(timeout=0)
        self.addCleanup(signal.signal, signal.SIGALRM, signal.signal(signal.SIGALRM, signal.default_int_handler))
        with self.assertRaises(KeyboardInterrupt):
            signal.setitimer(signal.ITIMER_REAL, 0.5)
            job.wait()
        self.assertEqual(job.status().state, 'suspended')
        resumed = rainstorm.submit('fares.py', 'trips.jsonl', follow=True)
        self.assertEqual((resumed.id, resumed.stop().state), (job.id, 'stopped'))
        self.assertEqual([one.fare for one in resumed.results()], [2, 8])

    def test_a_skipped_gap_is_a_warning(self):
        Path('table/_spark_metadata').mkdir(parents=True)
        Path('table/a.json').write_text('{"fare": 1}\n')
        entries = [json.dumps({'path': Path('table', name).absolute().as_uri()}) for name in ('a.json', 'gone.json')]
        Path('table/_spark_metadata/0').write_text('\n'.join(['v1', *entries]))
        job = rainstorm.submit('fares.py', 'table', on_gap='skip')
        with self.assertWarnsRegex(UserWarning, 'gap: table is read although .*gone.json is missing'):
            self.assertEqual([one.fare for one in job.results()], [2])

    def test_a_cluster_runs_the_code_after_run_once(self):
        """Its node is on this machine, so that code can leave a trace here."""
        source = 'def counted(position=0):\n    yield from (({"fare": n}, n + 1) for n in range(position, 2))\n'
        script = FARES.replace('trips = rainstorm.jsonl()', f'{source}trips = rainstorm.source(counted, bounded=True)')
        Path('fares.py').write_text(f'{script}open({os.path.abspath("after.txt")!r}, "a").write("once")\n')
        job = rainstorm.submit('fares.py', cluster=[os.environ['CLUSTER']], detach=True, tasks=2)
        self.assertCountEqual([one.fare for one in job.results()], [0, 2])  # two tasks keep no order
        self.assertEqual(Path('after.txt').read_text(), 'once')
        Path('fares.py').write_text(f'{script}1 / 0\n')
        with self.assertRaisesRegex(rainstorm.JobError, r'(?s)the code after run\(\) in fares.py .*ZeroDivisionError'):
            rainstorm.submit('fares.py', cluster=os.environ['CLUSTER']).wait()


if __name__ == '__main__':
    unittest.main()
