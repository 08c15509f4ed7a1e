"""Steps in front of an aggregate that other processes do: results are those of one process, in the same order."""
import json
import operator
import random
import unittest
from unittest import mock

import rainstorm
from rainstorm import _dealt
from rainstorm._worker import Worker

ROUNDS = 3


class Answers:
    def __init__(self):
        self.frames = []

    def write(self, kind, data=b'', **members):
        self.frames.append((kind, data, members))


def started(stream, **head):
    worker = Worker(stream, Answers())
    worker.on_open({'kind': 'open', 'records': {'format': 'jsonl'}, **head}, b'')
    return worker


class Dealing(unittest.TestCase):
    def streams(self):
        for emit in ('end', 'each'):
            for options in ({}, {'every': '10s'}, {'last': '30s', 'every': '10s'}, {'gap': '7s'}):
                if options:
                    options = {**options, 'time': 'at', 'late': '5s'}
                for shape in range(6):
                    options['merge'] = operator.add if shape > 2 or 'gap' in options else None
                    stream = rainstorm.jsonl()
                    if shape % 3 > 0:
                        stream.filter(lambda record: 12 // record['n'] != 3)
                    if shape % 3 > 1:
                        @stream.transform
                        def twice(record):
                            yield record
                            if record['n'] > 2:
                                yield {**record, 'key': record['n'] % 3}

                    @stream.aggregate(key='key', emit=emit, **options)
                    def total(record, n=0):
                        return n + 60 // (record['n'] - 5)

                    @stream.transform
                    def shown(result):
                        return {**result, 'half': 1 / result['total']}

                    yield stream

    def records(self, dice):
        now, records = 1_700_000_000, []
        for _ in range(dice.randrange(1, 80)):
            now += dice.choice([0, 1, 1, 3, 9, 40])
            record = {'key': dice.choice('abc'), 'at': now - dice.randrange(20), 'n': dice.randrange(8)}
            if dice.random() < 0.05:
                del record[dice.choice(['key', 'at'])]
            records.append(record)
        return records

    def batches(self, records, dice):
        while records:
            size = dice.randrange(1, 20)
            batch, records = records[:size], records[size:]
            yield len(batch), ''.join(json.dumps(record) + '\n' for record in batch).encode()

    def outcome(self, stream, batches, deals):
        """Results, late records, and those that failed: by their place among all."""
        worker, dealer = started(stream), started(stream, steps=[0, stream.first_aggregate()], ordered=True)
        results, failed, before = [], [], 0
        late, counts = {}, [[0, 0] for _ in stream.described()]

        def add(more):
            for pair, (came, went) in zip(counts, more):
                pair[:] = pair[0] + came, pair[1] + went

        for size, data in batches:
            if deals():
                dealer.connection = Answers()
                dealer.on_batch({'records': size}, data)
                (_, parcel, members), = dealer.connection.frames
                failed += [before + one['record'] for one in members.get('failed', ())]
                for name, count in members.get('late', {}).items():
                    late[name] = late.get(name, 0) + count
                add(members['counts'])
                self.assertEqual(members['parcels'], [[0, 0, len(parcel)]])
                worker.on_dealt({'records': size}, parcel)
            else:
                worker.on_batch({'records': size}, data)
            done = 0
            for _, lines, members in worker.connection.frames:
                results += lines.splitlines()
                add(members['counts'])
                for one in members.get('failed', ()):
                    self.assertIn(one['record'], [None, *range(members['records'])])
                    failed.append(None if one['record'] is None else before + done + one['record'])
                for name, count in members.get('late', {}).items():
                    late[name] = late.get(name, 0) + count
                done += members['records']
            self.assertEqual(done, size)
            worker.connection, before = Answers(), before + size
        worker.on_end({}, b'')
        results += [line for _, lines, _ in worker.connection.frames for line in lines.splitlines()]
        return results, counts, late, set(failed), failed.count(None)

    @mock.patch.multiple('rainstorm._worker', PART_SECONDS=0, GROWTH=1, SLICE_SECONDS=1e-9)
    def compare(self):
        dice = random.Random(3)
        for stream in self.streams():
            for _ in range(ROUNDS):
                batches = list(self.batches(self.records(dice), dice))
                alone = self.outcome(stream, batches, lambda: False)
                self.assertEqual(self.outcome(stream, batches, lambda: dice.random() < 0.6), alone)

    def test_results_failures_and_late_records_are_those_of_one_process(self):
        self.compare()

    def test_rows_of_a_table_stay_rows(self):
        orders = rainstorm.csv()
        orders.filter(lambda order: order.status != 'open')

        @orders.aggregate(key=['country', 'status'], emit='each')
        def last(order, before=None):
            return {'now': order.price, 'all': len(order), 'before': before and before['now']}

        table = {'format': 'csv', 'delimiter': ',', 'names': ['country', 'status', 'price'], 'decimals': []}
        csv = ['DE,paid,1\n', 'DE,open,2\nFR,paid,"3\n4"\n', 'DE,paid,5,more\nFR,paid\n']
        names = ('country', 'status', 'price')
        lines = [[dict(zip(names, row)) for row in rows] for rows in ([('DE', 'paid', '1')], [('DE', 'open', '2'), ('FR', 'paid', '3')])]
        jsonl = [''.join(json.dumps(row) + '\n' for row in rows) for rows in lines]
        for records, batches in ((table, csv), ({'format': 'jsonl'}, jsonl)):
            found = []
            for deals in (False, True):
                worker = started(orders, records=records)
                dealer = started(orders, records=records, steps=[0, 1], ordered=True)
                for size, text in zip((1, 2, 2), batches):
                    if deals:
                        dealer.on_batch({'records': size}, text.encode())
                        worker.on_dealt({'records': size}, dealer.connection.frames[-1][1])
                    else:
                        worker.on_batch({'records': size}, text.encode())
                found.append(b''.join(lines for _, lines, _ in worker.connection.frames))
            self.assertGreater(len(found[0]), 90)
            self.assertEqual(*found)

    def test_planted_bugs_are_found(self):
        places = _dealt.places_in
        for name, bug in {
            'places_in': lambda chain, lost: places(chain, []),
            'Dealt.reach': lambda dealt, limit: min(limit, _dealt.length_hint(dealt.cursor)),
        }.items():
            with self.subTest(name), mock.patch(f'rainstorm._dealt.{name}', bug), self.assertRaises(Exception):
                self.compare()


if __name__ == '__main__':
    unittest.main()
