"""Sampling withdraws the offer of an encoding at any time, so the parts of one flush may have different ones."""

from __future__ import annotations

import json
import unittest
from base64 import b64decode
from itertools import cycle
from unittest import mock

from rainstorm.sql import api as sql
from rainstorm.sql.duckdb.text import literal
from rainstorm.sql.read import parquet_results
from rainstorm.sql.run import result_reader
from rainstorm.sql.run import view as views

ROWS = 3000
ROW = 'SELECT n, md5(n::VARCHAR) AS text FROM t'


def numbers_in(lines: sql.Lines, view: sql.View) -> list[int]:
    if lines.encoding == 'parquet':
        database = view._database
        database.file.write(b64decode(lines.data.split()[1]))
        return [n for (n,) in database.rows(f'SELECT #1 FROM read_parquet({literal(database.file.path)})')]
    if lines.encoding == 'copy':
        return [int(line.split(b'\t')[0]) for line in lines.data.splitlines()]
    return [json.loads(line)['n'] for line in lines.data.splitlines()]


@mock.patch.object(parquet_results, 'GROUP_ROWS_MIN', 10)
@mock.patch.object(views, 'PART_BYTES', 16 << 10)
@mock.patch.multiple(result_reader, GROUP_ROWS_MIN=1, ROWS_MAX=1)
class ChangingOffers(unittest.TestCase):
    def check(self, query: str, form: str, encoding: str, partition_by: tuple[str, ...] = ()) -> None:
        """The offer changes after each part, and a restored view takes over after every third."""
        plan = sql.compile_query(query, {'t': sql.Table({'n': 'int64'}, followed=form == 'upserts')})
        view = sql.View(plan)
        self.addCleanup(lambda: view.close())
        view.absorb('t', b''.join(b'{"n":%d}\n' % n for n in range(ROWS)), sql.JSON_LINES)
        view.end('t')
        view.flush(in_parts=True)
        log = view.checkpoint()
        while view.is_logging_flush:
            log += view.checkpoint()
        numbers, encodings = [], set()
        offers, crashes = cycle([encoding, '']), cycle([False, False, True])
        while view.has_parts:
            forms = [sql.ResultForm(form, (), next(offers), partition_by)] * len(plan.each_output())
            for lines in list(view.results_in(forms, False)):
                numbers += numbers_in(lines, view)
                encodings.add(lines.encoding)
            log += view.checkpoint()
            if next(crashes):
                view.close()
                view = sql.View(plan)
                view.restore(log)
        self.assertEqual(encodings, {encoding, ''})
        self.assertTrue(sorted(numbers) == list(range(ROWS)), 'each row comes once')

    def test_row_groups_in_the_order_of_the_store(self) -> None:
        self.check(ROW, 'rows', 'parquet')

    def test_row_groups_in_an_order_with_ties(self) -> None:
        self.check(f'{ROW} ORDER BY n % 3', 'rows', 'parquet')

    def test_row_groups_of_few_partitions_and_then_of_too_many(self) -> None:
        query = 'SELECT n, md5(n::VARCHAR) AS text, if(n < 1500, n % 3, n) AS bucket FROM t'
        self.check(query, 'rows', 'parquet', partition_by=('bucket',))

    def test_row_groups_of_several_outputs(self) -> None:
        outputs = ['n % 3 = 0 AND n >= 5', 'n < 0', 'n < 5', 'n % 3 > 0 AND n >= 5']
        script = ''.join(f"COPY ({ROW} WHERE {rows}) TO 'out{n}.parquet';" for n, rows in enumerate(outputs))
        self.check(script, 'rows', 'parquet')

    def test_upserts_in_the_text_of_copy(self) -> None:
        self.check('SELECT n, max(md5(n::VARCHAR)) AS text FROM t GROUP BY n', 'upserts', 'copy')


if __name__ == '__main__':
    unittest.main()
