"""Random tables give the same values in each library, on each path into a frame, and wherever batches end.

`../libraries.service.ts` runs this file. SEEDS sets the number of tables.
"""

import csv
import io
import json
import os
import random
import unittest
from unittest import mock

import numpy
import pandas

import rainstorm
from formats.frames_test import LIBRARIES, answer, with_step
from harness import Pipeline, form_of, opens_many_workers
from rainstorm._files import pieces_of
from rainstorm.graph.join_keys import Grouping
from rainstorm.state.slots import slot_of

BAD = object()
NAN, INF, HUGE, LONG = float('nan'), float('inf'), 12345678901234567891, 2**53 + 1
# By declared type, cells as CSV text, as a JSON value, and as the function must see them. The first two are ordinary.
CELLS = {
    int: [
        ('15', 15, 15), ('-3', -3, -3), ('', None, None), ('NaN', NAN, None), ('', '', None), ('2.0', 2.0, 2),
        (' 7', '7', 7), ('007', '007', 7), (str(LONG), LONG, LONG), (str(HUGE), HUGE, HUGE), ('2.7', 2.7, BAD),
        ('n/a', 'n/a', BAD), ('true', True, BAD), ('0x1F', '0x1F', BAD), ('1_0', '1_0', BAD), ('inf', INF, BAD),
    ],
    float: [
        ('0.1', 0.1, 0.1), ('0.30000000000000004', 0.1 + 0.2, 0.1 + 0.2), ('2', 2, 2.0), ('', None, None),
        ('nan', NAN, None), ('1e3', '1e3', 1000.0), ('-1e300', -1e300, -1e300), (' ', ' ', None), ('+.5', '+.5', 0.5),
        (str(LONG), LONG, float(LONG)), ('n/a', 'n/a', BAD), ('false', False, BAD), ('1_0', [1], BAD),
    ],
    bool: [
        ('true', True, True), ('false', False, False), ('False', 'false', False), ('TRUE', 'TRUE', True),
        ('0', 0, False), ('1', '1', True), ('', None, None), ('', '', None), ('2', 2, BAD), ('maybe', 'maybe', BAD),
    ],
    str: [
        ('a', 'a', 'a'), ('NA', 'NA', 'NA'), ('01234', '01234', '01234'), ('12', 12, '12'), ('true', True, 'true'),
        ('', None, None), ('', '', None), ('', NAN, None), ('NaN', 'NaN', 'NaN'), (str(HUGE), HUGE, str(HUGE)),
        ('a,"b"\nc', 'a,"b"\nc', 'a,"b"\nc'),
    ],
}  # fmt: skip
UNDECLARED = [
    *((json.dumps(value), value, value) for value in (15, -3, 0, 0.1, 1e-7, True, False, LONG, -LONG, HUGE, 2**63)),
    *((text, text, text) for text in ('n/a', 'NA', 'null', '2026-03-01', '1e5034', '0x1F', '1_0', 'é', '[1]', '٣')),
    ('', None, None),
    ('NaN', NAN, None),
    (' 5', 5, 5),
]


def table(seed):
    """The declared types, and rows of cells. Most cells of a column are ordinary, so that all parsers get a turn."""
    choose = random.Random(seed)
    kinds = {name: choose.choice([*CELLS, None, None, None]) for name in 'abc'}
    rows = [{'row': (f'r{number}',) * 3} for number in range(choose.randint(1, 24))]
    for name, kind in kinds.items():
        cells = CELLS.get(kind, UNDECLARED)
        ordinary, odd = cells[:2] if kind else [choose.choice(cells)], choose.sample(cells, 2)
        share = choose.choice([0, 0, 0.1, 0.5])
        for row in rows:
            row[name] = choose.choice(odd if choose.random() < share else ordinary)
    return {name: kind for name, kind in kinds.items() if kind}, rows


def csv_line(cells, quoting=csv.QUOTE_MINIMAL):
    text = io.StringIO()
    csv.writer(text, lineterminator='\n', quoting=quoting).writerow(cells)
    return text.getvalue()[:-1]


def under_engine(stream, form, lines, size):
    results, failed = [], []
    for start in range(0, len(lines), size):
        found, bad = answer(stream, form, lines[start : start + size])
        results += found
        failed += [start + index for index in bad]
    return results, len(failed)


def in_plain_python(stream, lines):
    failures = []
    pipeline, data = Pipeline(stream, failures.append), io.BytesIO(''.join(line + '\n' for line in lines).encode())
    pieces = pieces_of(data, 'the test', form_of(stream).afresh(None))
    return [result for piece in pieces for result in pipeline.take(piece)], len(failures)


def comparable(record, types):
    """15 equals 15.0 only in a column without a declared type, and True never equals 1."""
    return {name: (type(value) if name in types else type(value) is bool, value) for name, value in record.items()}


@opens_many_workers
@mock.patch('rainstorm.formats.columns.note', lambda topic, message: None)
class FrameValues(unittest.TestCase):
    def check(self, seed, library):
        types, rows = table(seed)
        names, size = list(rows[0]), random.Random(seed).choice([5, 100])
        good = [{name: cell[2] for name, cell in row.items()} for row in rows]
        good = [comparable(row, types) for row in good if BAD not in row.values()]
        quoting = csv.QUOTE_ALL if seed % 4 == 0 else csv.QUOTE_MINIMAL
        csv_lines = [csv_line([cell[0] for cell in row.values()], quoting) for row in rows]
        json_lines = [json.dumps({name: cell[1] for name, cell in row.items()}) for row in rows]
        form = {'format': 'csv', 'delimiter': ',', 'names': names}

        def step(stream, before=None):
            if before is not None:
                stream.transform(before)
            return with_step(stream, library, types=types)

        found = {
            'CSV text': under_engine(step(rainstorm.csv()), form, csv_lines, size),
            'JSON text': under_engine(step(rainstorm.jsonl()), {'format': 'lines'}, json_lines, size),
            'rows': in_plain_python(step(rainstorm.csv(header=True)), [csv_line(names), *csv_lines]),
            'dictionaries': in_plain_python(step(rainstorm.jsonl()), json_lines),
        }
        if len(types) == len(names) - 1:
            found['dictionaries of text'] = under_engine(step(rainstorm.csv(), dict), form, csv_lines, size)
        for path, (results, failures) in found.items():
            self.assertEqual([comparable(result, types) for result in results], good, path)
            self.assertEqual(failures, len(rows) - len(good), path)

    def test_each_cell_keeps_its_value_and_a_bad_one_fails_only_its_record(self):
        for seed in range(int(os.environ.get('SEEDS', 25))):
            for library in LIBRARIES:
                with self.subTest(library, seed=seed):
                    self.check(seed, library)

    def test_a_number_among_codes_stays_text_but_numbers_among_missing_values_do_not_become_text(self):
        for library in LIBRARIES:
            for cells, number in (['A7', 'B8', '12', 'C9', 'D1'], '12'), (['n/a', '-', '12', 'n/a', 'NULL'], 12):
                results, _ = in_plain_python(with_step(rainstorm.csv(header=True), library), ['code', *cells])
                self.assertEqual([one['code'] for one in results], [*cells[:2], number, *cells[3:]])

    def test_a_phone_number_stays_text(self):
        for library in LIBRARIES:
            form = {'format': 'csv', 'delimiter': ',', 'names': ['phone']}
            found = under_engine(with_step(rainstorm.csv(), library), form, ['+15550100'], 5)
            self.assertEqual(found, ([{'phone': '+15550100'}], 0))

    def test_a_list_of_mixed_types_is_kept_or_fails_its_record(self):
        rows = [{'items': [1, 2]}, {'items': ['one', 2]}, {'items': [LONG, 0.5]}, {'items': [3]}]
        for library in LIBRARIES:
            lines = list(map(json.dumps, rows))
            found = under_engine(with_step(rainstorm.jsonl(), library), {'format': 'lines'}, lines, 5)
            self.assertEqual(found, (rows, 0) if library == 'pandas' else (rows[::3], 2))

    def test_pandas_and_numpy_values_are_join_keys_with_any_number_of_tasks(self):
        grouping = Grouping('join')
        self.assertEqual([grouping.group(key) for key in (pandas.NaT, numpy.float32(0.1))], [None, '0.1'])
        self.assertIn(slot_of(pandas.NaT), range(1024))


if __name__ == '__main__':
    unittest.main()
