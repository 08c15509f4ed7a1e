"""A query whose live state is level retains no more rows or statements as it ages."""

import json
import unittest
from contextlib import closing
from unittest import mock

from rainstorm.sql import api as sql
from rainstorm.sql.duckdb import prepared
from rainstorm.sql.duckdb.database import Database
from rainstorm.sql.read import parquet_results
from rainstorm.sql.run import result_reader

APPLICATION = """
CREATE VIEW events AS FROM t QUALIFY row_number() OVER (PARTITION BY id, ts ORDER BY ts) = 1;
COPY (SELECT *, ts::DATE AS day FROM events) TO 'archive/';
COPY (
  SELECT id, window_start, count(*) AS n FROM session(events, ts, INTERVAL '1 minute', key := id) GROUP BY ALL
) TO 'sessions.jsonl'
"""
FORMS = [sql.ResultForm('rows', (), 'parquet', ('day',)), sql.ResultForm('rows', ())]


def run_day(view: sql.View, day: int) -> set[str]:
    """Returns the encodings of the results."""
    rows = [{'id': 100 * day + n, 'ts': f'2026-03-{day:02}T10:00:{n:02}Z'} for n in range(30)]
    view.absorb('t', ''.join(f'{json.dumps(row)}\n' for row in rows).encode(), sql.JSON_LINES)
    view.flush()
    encodings = {lines.encoding for lines in view.results_in(FORMS, False)}
    view.checkpoint()
    return encodings


class Retained(unittest.TestCase):
    @mock.patch.object(parquet_results, 'GROUP_ROWS_MIN', 10)
    @mock.patch.multiple(result_reader, GROUP_ROWS_MIN=1, ROWS_MAX=1)
    def test_a_further_day_of_deduplication_sessions_and_an_archive_retains_nothing(self) -> None:
        table = sql.Table({'id': 'int64', 'ts': 'timestamp'}, followed=True, time='ts', late=60)
        rows = []
        statements = []
        with closing(sql.View(sql.compile_query(APPLICATION, {'t': table}), slack=0)) as view:
            run_day(view, 1)
            for day in range(2, 12):
                self.assertIn('parquet', run_day(view, day))
                rows.append(view._database.value('SELECT sum(estimated_size)::BIGINT FROM duckdb_tables()'))
                statements.append(set(view._database._statements._runs))
        self.assertLessEqual(max(rows[5:]), max(rows[:5]))
        self.assertEqual(statements[-1], statements[4])

    @mock.patch.multiple(prepared, RUNS_PER_SWEEP=4, RUNS_BEFORE_PREPARING=0)
    def test_only_statements_that_still_run_stay_prepared(self) -> None:
        with closing(Database()) as database:
            for number in range(1, 21):
                self.assertEqual(
                    database.value(f'SELECT {number}::BIGINT') + database.value('SELECT 0::BIGINT'), number
                )
            self.assertLessEqual(len(database._statements._prepared), 5)
            self.assertEqual(database._statements._runs[('SELECT 0::BIGINT',)], 20)


if __name__ == '__main__':
    unittest.main()
