"""`rainstorm.Delete`, and the control lines that a sink writes. test/e2e/deletions.job.ts runs whole jobs."""

import unittest
from collections import namedtuple
from dataclasses import dataclass

import rainstorm
from harness import graph_of
from rainstorm import Delete
from rainstorm._changes import BEGIN, END, TRUNCATE, Moved
from rainstorm._errors import UnsupportedError
from rainstorm.runtime.chunk import Chunk
from rainstorm.runtime.context import Context
from rainstorm.runtime.sinks import LineSink


def written(results, key=('id',), types='', **settings):
    """The count and bytes of a sink's lines, and the errors of its failed results."""
    graph, writes, errors = graph_of(rainstorm.jsonl()), [], []

    class Sink(LineSink):
        def _encode(self, records, failed):
            return [(count, data, types) for count, data, _ in super()._encode(records, failed)]

    context = Context(graph, [], lambda failure: errors.append(str(failure.error)))
    sink = Sink(context, graph.sinks[0], lambda *write: writes.append(write))
    vars(sink).update({'key': key, 'has_controls': True, **settings})
    sink.push(0, Chunk(results))
    return sum(count for count, _ in writes), b''.join(data for _, data in writes), errors


class Keys(unittest.TestCase):
    def test_a_key_is_a_value_a_tuple_or_a_record(self):
        @dataclass
        class Stock:
            count: int
            item: int
            shop: str

        named = namedtuple('Named', 'item shop')(4, 'a')
        for key in (('a', 4), ['a', 4], {'item': 4, 'count': 0, 'shop': 'a'}, Stock(0, 4, 'a'), named):
            self.assertEqual(written([Delete(key)], ['shop', 'item'])[1], b'\xffD{"shop": "a", "item": 4}\n')
        for key, line in ((4, b'4'), ((4,), b'4'), ([4], b'[4]'), (None, b'null')):
            self.assertEqual(written([Delete(key)])[1], b'\xffD{"id": %s}\n' % line)
        self.assertEqual(written([Delete({'geo': {'city': 'a'}})], ['geo.city'])[1], b'\xffD{"geo.city": "a"}\n')
        self.assertEqual(written([Delete('a')], [1])[1], b'\xffD{"#0": null, "#1": "a"}\n')

    def test_a_deletion_with_another_key_fails_alone(self):
        count, data, errors = written([Delete((1, 2)), {'id': 1}, Delete({'name': 1}), Delete(object()), Delete(2)])
        self.assertEqual((count, data), (2, b'{"id": 1}\n\xffD{"id": 2}\n'))
        for error, pattern in zip(errors, (r'key of the sink is \(id\)', "lacks 'id'", 'as JSON')):
            self.assertRegex(error, pattern)
        self.assertEqual(len(errors), 3)


class Lines(unittest.TestCase):
    def test_boundaries_are_no_results_and_are_not_repeated(self):
        results = [BEGIN, TRUNCATE, BEGIN, Moved(1), {'id': 2}, END]
        self.assertEqual(written(results)[:2], (3, b'\xffB\n\xffX\n\xffM{"id": 1}\n{"id": 2}\n\xffE\n'))
        self.assertEqual(written([BEGIN, 'a', END], has_controls=False)[:2], (1, b'a\n'))

    def test_a_string_that_looks_like_a_control_line_is_escaped(self):
        self.assertEqual(written(['\udcffX', 'a\udcff'])[1], b'\xff\xffX\na\xff\n')
        self.assertEqual(written(['\udcffX'], has_controls=False)[1], b'\xffX\n')

    def test_types_enclose_a_run_or_go_with_each_forwarded_line(self):
        self.assertEqual(written(['a', 'b'], types='t')[:2], (2, b'\xffTt\na\nb\n\xffT\n'))
        forwarded = written(['a', Delete(1), END], types='t', is_forwarded=True)
        self.assertEqual(forwarded[:2], (3, b'\xffTt\ta\n\xffTt\t\xffD{"id": 1}\n\xffTt\t\xffE\n'))


class Steps(unittest.TestCase):
    def test_generators_batches_joins_and_steps_after_an_aggregate_can_delete(self):
        def spread(record):
            yield Delete(record['id'])

        streams = [rainstorm.jsonl() for _ in range(4)]
        streams[0].transform(spread)
        streams[1].batch(lambda records: [Delete(record['id']) for record in records])
        streams[2].aggregate(lambda record, n=0: n + 1, key='id', name='n')
        streams[2].transform(lambda total: Delete(total['id']))
        streams[3].transform(spread)
        streams[3].filter(lambda record: isinstance(record, Delete))
        for stream in streams:
            self.assertEqual(stream.test({'id': 3}), [Delete(3)])
        left, right = rainstorm.jsonl('left'), rainstorm.jsonl('right')
        left.join(right, key='id')(lambda one, other: Delete(one['id']))
        self.assertEqual(left.test(left=[{'id': 3}], right=[{'id': 3}]), [Delete(3)])

    def test_a_later_step_is_told_to_pass_a_deletion_on(self):
        for read in (lambda record: record['id'], lambda record: record.id):
            stream = rainstorm.jsonl()
            stream.transform(Delete)
            stream.transform(read)
            with self.assertRaisesRegex((TypeError, AttributeError), 'pass it on'):
                stream.test(1)

    def test_a_deletion_is_refused_as_a_state_or_a_condition(self):
        def returns(record, state=0):
            yield record
            return Delete(record)

        for step in ('process', 'aggregate', 'filter'):
            stream = rainstorm.jsonl()
            getattr(stream, step)(returns if step == 'process' else lambda record, state=0: Delete(record))
            with self.assertRaisesRegex(UnsupportedError, r'returned Delete\(1\) as a state'):
                stream.test(1)


if __name__ == '__main__':
    unittest.main()
