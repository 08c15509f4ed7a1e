"""What a job keeps in memory does not grow with its history, whichever steps follow."""

import json
import tempfile
import unittest
from collections.abc import Iterable
from typing import Any
from unittest import mock

from channel import sections_in
from local_process import LocalProcess
from rainstorm.hosts import answering
from rainstorm.runtime import history_clock
from rainstorm.state import cold_queue, disk, memory, queue_table
from timed_job import text_of

RUN = 20
PORTION = 10
WAITING = 5
STREAMS = """import rainstorm
a = rainstorm.jsonl('a', follow=True, name='a')
a.timed('ts', history=rainstorm.jsonl('old-a', name='old_a'), key='id')
b = rainstorm.jsonl('b', follow=True, name='b')
"""
JOIN = f"""{STREAMS}
a.join(b.timed('ts'), key='id', before='1s')(lambda record, match=None: record)
a.to('out')"""
# The first union waits for `b`, and the second one for the history.
TWO_UNIONS = f"""{STREAMS}
rainstorm.union(a.branch(), b.branch().timed('ts', late='1h')).to('slow')
rainstorm.union(a, b.timed('ts')).to('fast')"""
QUERY_BESIDE_UNION = f"""{STREAMS}
rainstorm.union(a.branch(), b.timed('ts')).to('both')
rainstorm.sql('SELECT id FROM a', a=a).to('out')"""
UNION = """import rainstorm
def read(name):
    history = rainstorm.jsonl(f'old-{name}', name=f'old_{name}')
    return rainstorm.jsonl(name, follow=True, name=name).timed('ts', history=history, key='id')
rainstorm.union(read('a'), read('b')).to('out')"""
LOOKUP = """import rainstorm
rainstorm.sql(
    '''SELECT e.id, (e.id + b.shift)::UTINYINT AS byte
       FROM timed(a, 'ts', history := 'history.jsonl', key := id) e JOIN lookup(b) b USING (k)''',
    a=rainstorm.jsonl('a', follow=True, name='a'),
    b=rainstorm.jsonl('b', follow=True, name='b'),
    types={'a.ts': 'TIMESTAMPTZ', 'a.id': 'INT', 'a.k': 'INT', 'b.k': 'INT', 'b.shift': 'INT'},
).to('out')"""


class Job:
    """`peak` is the most entries that the tables of its steps have had in memory between two batches."""

    def __init__(self, script: str, is_replacing: bool = False, limit: int = 1 << 40) -> None:
        self._script = script
        self._snapshots = ('a', 'b') if is_replacing else ()
        self._limit = limit
        self._log: list[bytes] = []
        self.ids: list[int] = []
        self.failed: list[Any] = []
        self.paused: list[str] = []
        self.peak = 0
        self._start()

    def _start(self) -> None:
        self._process = process = LocalProcess(self._script)
        process.has_batch = lambda *_: False
        plan = {'parallel': False, 'splitSources': []}
        [part] = process.ask({'kind': 'plan', **plan})[0][0]['parts']
        self._sources = part['sources']
        self._has_sections = len(part['outputs']) > 1
        opening = {
            'part': {**part, 'plan': plan},
            'inputs': [{'source': name, 'name': name, 'snapshot': name in self._snapshots} for name in self._sources],
            'spill': {'memory': self._limit, 'folder': tempfile.gettempdir()},
            'followed': ['a', 'b'],
            'unbounded': ['a', 'b'],
        }
        process.ask({'kind': 'open', 'dataFormat': 4, 'state': True, **opening})
        for entry in self._log:
            process.ask({'kind': 'restore'}, entry)
        process.worker.finish_restore()
        self.mark(restored=True)

    @property
    def waiting(self) -> int:
        return sum(clock.state.tables['history'].size() for clock in self._process.worker.built.histories)

    def restart_from_snapshot(self) -> None:
        self._log = list(iter(lambda: self._process.ask({'kind': 'snapshot'})[0][1], b''))
        self._start()

    def send(self, source: str, ids: Iterable[int], **head: Any) -> None:
        lines = [json.dumps({'id': number, 'ts': text_of(number), 'k': 0, 'shift': -1}) + '\n' for number in ids]
        self._batch({'input': self._sources.index(source), 'records': len(lines), **head}, ''.join(lines).encode())

    def load(self, source: str, ids: range) -> None:
        batches = len(ids) // 5
        for first in range(batches):
            self.send(source, ids[first::batches])
        self.mark(input=self._sources.index(source), ended=True)

    def mark(self, **head: Any) -> None:
        self._batch({'records': 1, 'marker': True, **head}, b'\n')

    def _batch(self, head: dict[str, Any], data: bytes) -> None:
        for answer, body in self._process.ask({'kind': 'batch', **head}, data):
            results = body[: len(body) - answer.get('state', 0)]
            if self._has_sections:
                results = b''.join(lines for *_, lines in sections_in(results))
            self.ids += [json.loads(line)['id'] for line in results.splitlines() if line.startswith(b'{')]
            self.failed += answer.get('failed', ())
        self.paused = [self._sources[index] for index in answer.get('paused', ())]
        self.peak = max(self.peak, self._entries())
        if answer.get('postponed'):
            self.mark(restored=True)

    def _entries(self) -> int:
        """A list counts with its length."""
        count = 0
        for step in self._process.worker.store.steps.values():
            for name in set(step.tables) - {'task', 'splits'}:
                count += sum(len(value) if type(value) is list else 1 for value in step.tables[name].data.values())
        return count


class Memory(unittest.TestCase):
    def setUp(self) -> None:
        for patch in (
            mock.patch.object(history_clock, 'PORTION_ENTRIES', PORTION),
            mock.patch.object(answering, 'WAITING_RECORDS', WAITING),
            mock.patch.object(queue_table, 'RUN_ENTRIES', RUN),
            mock.patch.object(cold_queue, 'BLOCK_ENTRIES', 4),
            mock.patch.object(disk, 'BUCKETS', 4),
            mock.patch.object(memory, 'monotonic', lambda: 0),
        ):
            patch.start()
            self.addCleanup(patch.stop)

    def test_a_history_stays_on_disk_while_a_union_waits_for_another(self) -> None:
        job = Job(UNION)
        job.load('old_a', range(0, 600, 3))
        job.send('a', [597, 1000])
        job.restart_from_snapshot()
        job.load('old_b', range(600))
        job.send('b', [599, 900])
        self.assertEqual(job.ids, sorted([*range(0, 600, 3), *range(600), 900]))
        self.assertLess(job.peak, 2 * (RUN + 2 * PORTION))

    def test_a_history_pauses_while_a_join_waits_for_its_other_input(self) -> None:
        job = Job(JOIN)
        job.load('old_a', range(200))
        job.send('a', [199, 1000])
        self.assertGreater(job.waiting, 200 - 2 * PORTION)
        job.restart_from_snapshot()
        self.assertNotIn('b', job.paused)
        job.send('b', [100])
        self.assertAlmostEqual(job.waiting, 100, delta=2 * PORTION)
        job.send('b', [900])
        self.assertEqual(job.ids, list(range(200)))

    def test_a_history_does_not_wait_for_a_paused_input(self) -> None:
        job = Job(TWO_UNIONS)
        job.load('old_a', range(200))
        job.send('b', range(100, 100 + WAITING + 1))
        job.send('a', [199, 1000])
        self.assertGreater(job.waiting, 0)
        self.assertNotIn('b', job.paused)

    def test_a_rebuild_shows_the_whole_history_although_another_branch_waits(self) -> None:
        job = Job(QUERY_BESIDE_UNION, is_replacing=True)
        job.load('old_a', range(60))
        job.send('a', [59, 60], notice={'transaction': 'end'})
        self.assertEqual(job.ids, list(range(61)))

    def test_a_stopped_job_emits_a_paused_history_in_portions(self) -> None:
        job = Job(UNION.replace("read('b')", "rainstorm.jsonl('b', follow=True, name='b').timed('ts')"))
        job.load('old_a', range(200))
        job.send('a', [199])
        job.mark(restored=True, closing=True)
        self.assertEqual(job.ids, list(range(200)))
        self.assertLess(job.peak, RUN + 2 * PORTION)

    def test_a_query_flushes_each_portion(self) -> None:
        job = Job(LOOKUP)
        job.send('b', [0])
        job.load('history', range(1, 60))
        job.send('a', [59, 60])
        self.assertEqual(sorted(job.ids), list(range(1, 61)))
        self.assertLess(job.peak, RUN + 2 * PORTION)

    def test_the_rows_that_wait_for_a_lookup_spill_and_still_become_dead_letters(self) -> None:
        job = Job(LOOKUP, is_replacing=True, limit=1)
        job.load('history', range(250))
        job.send('a', [249, 250], notice={'transaction': 'end'})
        job.restart_from_snapshot()
        job.send('b', [0], notice={'transaction': 'end'})
        self.assertEqual((sorted(job.ids), len(job.failed)), (list(range(1, 251)), 1))
        self.assertIn(text_of(0), str(job.failed))
        self.assertLess(job.peak, 125)  # the moment of a spill depends on estimated sizes

    def test_a_history_stays_on_disk_until_the_other_tables_have_a_sample(self) -> None:
        job = Job(LOOKUP.replace(", 'b.k': 'INT', 'b.shift': 'INT'", ''))
        job.load('history', range(1, 60))
        job.send('a', [59, 60])
        self.assertGreater(job.waiting, 60 - 2 * PORTION)
        job.send('b', [0])
        self.assertEqual(sorted(job.ids), list(range(1, 61)))


if __name__ == '__main__':
    unittest.main()
