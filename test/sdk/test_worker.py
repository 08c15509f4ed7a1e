"""Processes of the package against an engine that is played: from transcripts, and where time matters."""
import json
import random
import struct
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from harness import graph_of, opens_many_workers
import rainstorm
from channel import data_of, described, items_in, sections_in
from engine import Process
from fake_engine import FakeEngine
from rainstorm.hosts.worker import Worker

TRANSCRIPTS = Path(__file__).resolve().parent.parent.parent / 'native-proto/batch'

# One answer for each batch, however slow the machine is.
WHOLE = 'import rainstorm.hosts.worker; rainstorm.hosts.worker.PART_SECONDS = rainstorm.hosts.worker.SLICE_SECONDS = 1e9'


class Transcripts(unittest.TestCase):
    maxDiff = None

    def play(self, path, folder):
        first, *frames = map(json.loads, path.read_text().splitlines())
        opaque, process = {}, None
        for frame in [{'start': True}, *frames]:
            if 'start' in frame:
                self.assert_ends_cleanly(process)
                process = Process('\n'.join([WHOLE, *first['script']]), folder)
                self.addCleanup(process.end)
            elif 'engine' in frame:
                process.send(frame['engine'], self.data_of(frame, opaque))
            else:
                self.check(process, frame, opaque)
        self.assert_ends_cleanly(process)

    def assert_ends_cleanly(self, process):
        """It has printed nothing but the warnings that its frames carry."""
        said, code = process.close() if process else ('', 0)
        self.assertEqual(([line for line in said.splitlines() if not line.startswith('warning: ')], code), ([], 0))

    def data_of(self, frame, opaque):
        if 'slots' in frame:
            slots = frame['slots']
            return struct.pack('<1024H', *(slots[slot % len(slots)] for slot in range(1024)))
        if 'range' in frame:
            return data_of(opaque['sent'][slice(*frame['range'])])
        return opaque[frame['opaque']] if 'opaque' in frame else frame.get('data', '').encode('utf-8', 'surrogateescape')

    def check(self, process, frame, opaque):
        """Reads what `frame` says, and keeps bytes that only the package understands under the names that it gives."""
        expected = frame['process']
        head, data = process.results(expected['records']) if expected['kind'] == 'results' else process.read()
        if expected == {'kind': 'stream'}:
            head = {'kind': head['kind']}
        head.pop('overheadMs', None)  # only a stalled machine reports it here
        for failed in head.get('failed', ()):
            self.assertIsInstance(failed.pop('trace'), str)
        if 'opaque' in frame:
            opaque[frame['opaque']] = data
            data = b''
        if 'state' in expected:
            self.assertGreater(head['state'], 0)
            data, opaque[expected['state']] = data[:-head['state']], data[-head['state']:]
            head['state'] = expected['state']
        if 'messages' in frame:
            [(_, _, _, section)], data = sections_in(data), b''
            items = items_in(section)
            opaque['sent'] = opaque.get('sent', []) + items
            self.assertEqual([described(item.message) for item in items if not item.place], frame['messages'])
        self.assertEqual((head, data), (expected, frame.get('data', '').encode('utf-8', 'surrogateescape')))

    def test_each_transcript_is_what_a_process_says(self):
        paths = sorted(TRANSCRIPTS.glob('*.jsonl'))
        self.assertGreater(len(paths), 2)
        for path in paths:
            with self.subTest(path.name), tempfile.TemporaryDirectory() as folder:
                self.play(path, folder)


class Answers:
    def __init__(self):
        self.frames = []

    def write(self, kind, data=b'', **members):
        self.frames.append((kind, data, members))


class Pieces(unittest.TestCase):
    def answer(self, lines, size):
        stream = rainstorm.lines()
        stream.transform(lambda line: 60 // len(line))
        worker = Worker(graph_of(stream), Answers())
        worker.on_open({'records': {'format': 'lines'}}, b'')
        data = ''.join(line + '\n' for line in lines).encode()
        with mock.patch('rainstorm._batch.PIECE_BYTES', size), mock.patch('rainstorm.hosts.worker.PART_SECONDS', 1e9):
            worker.on_batch({'records': len(lines)}, data)
        (_, results, members), = worker.connection.frames
        return members['records'], members['counts'], results, [one['record'] for one in members.get('failed', ())]

    @opens_many_workers
    def test_the_answer_is_the_same_however_a_batch_is_cut_into_pieces(self):
        dice = random.Random(1)
        for _ in range(200):
            lines = [dice.choice('äb') * dice.randrange(6) for _ in range(dice.randrange(1, 20))]
            whole = self.answer(lines, 1000)
            self.assertEqual(whole[3], [place for place in range(len(lines)) if not lines[place]])
            self.assertEqual(self.answer(lines, dice.randrange(1, 20)), whole)

    @mock.patch('rainstorm.hosts.worker.PART_SECONDS', 1e9)
    def test_a_record_that_fails_behind_a_generator_counts_as_input(self):
        stream = rainstorm.lines()
        stream.transform(lambda line: (yield from line.split()))
        stream.transform(int)
        worker = Worker(graph_of(stream), Answers())
        worker.on_open({'records': {'format': 'lines'}}, b'')
        worker.on_batch({'records': 3}, b'1 2\n3 x\n4\n')
        (_, results, members), = worker.connection.frames
        self.assertEqual((results, members['counts']), (b'1\n2\n4\n', [[3, 5], [5, 3]]))

    def test_slow_checks_of_variables_are_reported_and_do_not_shrink_the_slices(self):
        now, table = [0.0], list(range(20_000))

        def check_takes_a_second():
            now[0] += 1
            return now[0]

        stream = rainstorm.lines()
        stream.batch(lambda lines, table=table: [len(lines)])
        worker = Worker(graph_of(stream), Answers())
        with mock.patch('rainstorm.hosts.worker.monotonic', lambda: worker.watch.seconds), \
                mock.patch('rainstorm.variables.watch.perf_counter', check_takes_a_second):
            worker.on_open({'records': {'format': 'lines'}}, b'')
            worker.on_batch({'records': 100}, b'a\n' * 100)
        (_, results, members), = worker.connection.frames
        self.assertEqual((results, members['overheadMs']), (b'1\n8\n64\n27\n', 1000 * worker.watch.seconds))


class Watermarks(unittest.TestCase):
    def test_a_clock_in_a_later_part_names_its_source(self):
        for path, shown in ('logs/clicks.jsonl', 'logs/clicks.jsonl'), ('kafka://ann:secret@host/topic', 'clicks'):
            script = (f"import rainstorm\nclicks = rainstorm.jsonl({path!r})\nclicks.transform(dict)\n"
                      "clicks.timed('at').unique('id').to('out.jsonl')")
            engine = FakeEngine(script, {}, 2, random.Random(1))
            task, = engine.parts['timed']
            self.assertEqual(task.part['sources'], [])
            (answer, _), = task.ask({'kind': 'batch', 'records': 1, 'input': 0, 'position': 0, 'marker': True}, b'\n')
            self.assertEqual(answer['watermark']['heldBy'], shown)


class Slowness(unittest.TestCase):
    def start(self, script):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        process = Process(script, folder.name)
        self.addCleanup(process.end)
        self.assertEqual(process.read()[0]['kind'], 'stream')
        process.send({'kind': 'open', 'records': {'format': 'lines'}})
        return process

    def test_slow_work_is_answered_as_it_is_done(self):
        process = self.start('import rainstorm, time\nlines = rainstorm.lines()\n'
                             '@lines.filter\ndef slow(line):\n    print("at", line)\n    time.sleep(0.1); return True\nlines.run()\n')
        process.send({'kind': 'batch', 'records': 8}, b'1\n2\n3\n4\n5\n6\n7\n8\n')
        parts = []
        while sum(head['records'] for head, _ in parts) < 8:
            parts.append(process.read())
        self.assertGreater(len(parts), 1)
        self.assertEqual(b''.join(data for _, data in parts), b'1\n2\n3\n4\n5\n6\n7\n8\n')
        self.assertEqual(process.close(), (''.join(f'at {number}\n' for number in range(1, 9)), 0))

    def await_sign(self, process, records):
        """Signs before it may have come on the way to the record that hangs."""
        while (head := process.frame()[0])['kind'] != 'alive' or head['records'] < records:
            pass
        self.assertEqual(head, {'kind': 'alive', 'records': records})

    def test_a_process_that_works_on_one_record_tells_which(self):
        process = self.start('import rainstorm, sys\nlines = rainstorm.lines()\n'
                             '@lines.filter\ndef hang(line):\n    while line == "hang": pass\n    return True\nlines.run()\n')
        process.send({'kind': 'batch', 'records': 3}, b'a\nhang\nb\n')
        self.await_sign(process, 1)

    def test_progress_behind_a_generator_is_that_of_the_batch(self):
        process = self.start('import rainstorm\nlines = rainstorm.lines()\n'
                             '@lines.transform\ndef words(line): yield from line.split()\n'
                             '@lines.filter\ndef hang(word):\n    while word == "hang": pass\n    return True\nlines.run()\n')
        process.send({'kind': 'batch', 'records': 4}, b'a\nb c\nd hang e\nf\n')
        self.await_sign(process, 2)

    def test_a_table_without_a_column_that_is_needed_ends_the_process(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        process = Process('import rainstorm\nrows = rainstorm.csv()\n'
                          '@rows.aggregate(key="a")\ndef n(row, n=0): return n + 1\nrows.run()\n', folder.name)
        process.read()
        process.send({'kind': 'open', 'records': {'format': 'csv', 'delimiter': ',', 'names': ['b', 'c']}})
        reason = "the source has no column 'a', which n needs; its columns are b, c"
        self.assertEqual(process.read(), ({'kind': 'refused', 'step': '', 'reason': reason}, b''))
        process.end()

    def test_who_only_wanted_to_know_the_stream_closes_the_socket(self):
        process = self.start('import rainstorm\nlines = rainstorm.lines()\nlines.run()\nprint("never")\n')
        self.assertEqual(process.close(), ('', 0))


if __name__ == '__main__':
    unittest.main()
