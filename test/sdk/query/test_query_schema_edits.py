"""A running query gets other columns, from an edited schema file or from its input, and keeps its state."""

from __future__ import annotations

import unittest
from typing import Any

from edited_job import EditedJob, Refused
from rainstorm._errors import NarrowTypesError
from rainstorm._rows import surplus_row
from rainstorm.api.schema_file import apply_schema
from rainstorm.runtime.query.originals import RowError
from rainstorm.runtime.query.retried_decimals import with_points

TOTAL = "SELECT k, sum(v) AS v FROM 'in' GROUP BY 1"
COLUMNS = {'k': 'VARCHAR', 'v': 'DECIMAL(9,2)', 'items': 'STRUCT(n BIGINT)[]', 'note': 'VARCHAR'}
FIRST = {'k': 'a', 'v': 1, 'items': [{'n': 1}], 'note': None}
SAMPLE = b'{"k": "a", "v": 1, "items": [{"n": 1}], "note": null}\n'


class Job(EditedJob):
    """Copies its input beside `query`. Without `columns`, it infers them."""

    def __init__(self, columns: dict[str, str] | None, query: str = TOTAL, more: str = '') -> None:
        self._columns = columns
        super().__init__(f"COPY (FROM 'in') TO 'copy'; COPY ({query}) TO 'total'; {more}", sample=SAMPLE)
        self.send([FIRST])

    def prepare(self, graph: Any) -> None:
        if self._columns:
            apply_schema(graph, [{'name': 'in', 'format': 'json', 'options': {}, 'columns': [*self._columns.items()]}])

    def declare(self, from_now: bool = False, **types: str) -> None:
        self._columns = {**COLUMNS, **types}
        self.edit(self._sql, from_now=from_now)

    @property
    def totals(self) -> list[Any]:
        """Fails if a change retracts a row that is not there."""
        rows: list[Any] = []
        for change in self.results['total']:
            if change['before']:
                rows.remove(change['before'])
            if change['after']:
                rows.append(change['after'])
        return sorted(row['v'] for row in rows)


class Declared(unittest.TestCase):
    def test_one_edit_widens_retypes_and_adds_columns(self) -> None:
        later = {'k': 'a', 'v': 0.125, 'items': [{'n': 0.5}], 'note': 7, 'coupon': 'x'}
        for from_now in False, True:
            job = Job(COLUMNS)
            job.postpones = True
            job.send([{**FIRST, 'note': 'waits for a flush'}])
            job.postpones = False
            job.declare(from_now, v='DECIMAL(12,3)', items='STRUCT(n DOUBLE)[]', note='BIGINT', coupon='VARCHAR')
            job.send([later], loses_answer=True)
            job.restart()
            job.send([later])
            self.assertEqual(job.results['copy'], [FIRST, {**FIRST, 'note': 'waits for a flush'}, later, later])
            self.assertEqual((job.totals, job.failed), ([2.25], 0))

    def test_a_total_of_integers_continues_as_one_of_doubles(self) -> None:
        counts = "COPY (SELECT note, count(*) AS n FROM 'in' GROUP BY 1) TO 'counts'"
        job = Job({**COLUMNS, 'v': 'BIGINT'}, TOTAL.replace('AS v', 'AS v, avg(v) AS mean'), counts)
        job.postpones = True
        job.send([{'k': 'b', 'v': 5}])
        job.postpones = False
        job.declare(v='DOUBLE', coupon='VARCHAR')
        job.send([{'k': 'a', 'v': 0.5}], loses_answer=True)
        job.restart()
        job.send([{'k': 'b', 'v': 0.25}])
        self.assertEqual((job.totals, len(job.results['total'])), ([1.5, 5.25], 4))
        self.assertEqual(job.results['counts'][-1]['after'], {'note': None, 'n': 4})

    def test_a_refusal_names_the_column_and_the_reason(self) -> None:
        for query, types, reason in [
            (TOTAL, {'v': 'DECIMAL(5,1)'}, r'^v of in would change from DECIMAL\(9,2\) to .*wider number'),
            (f"{TOTAL}, v || ''", {'v': 'DECIMAL(12,3)'}, '^v of in would change .* computed other state'),
            ("SELECT v, count(*) FROM 'in' GROUP BY 1", {'v': 'DECIMAL(12,3)'}, '^v of in .* the key'),
            (f'{TOTAL} ORDER BY 2 LIMIT 3', {'v': 'DOUBLE'}, '^v of in .* only a wider DECIMAL'),
            ("SELECT DISTINCT * FROM 'in'", {'coupon': 'VARCHAR'}, '^coupon of in would be added, .* lack it'),
        ]:
            with self.subTest(reason), self.assertRaisesRegex(Refused, reason):
                Job(COLUMNS, query).declare(**types)
        with self.assertRaisesRegex(Refused, '--drop-state total.*\nv of in would change'):
            Job(COLUMNS).declare(from_now=True, v='BIGINT')

    def test_a_converted_query_continues_with_a_new_comment(self) -> None:
        job = Job(COLUMNS)
        job.declare(v='DECIMAL(12,3)')
        job.send([{'k': 'a', 'v': 0.125}])
        job.edit(f'-- Totals\n{job._sql}', from_now=False)
        job.send([{'k': 'a', 'v': 0.125}])
        job.restart()
        job.send([{'k': 'a', 'v': 1}])
        self.assertEqual((job.totals, job.failed), ([2.25], 0))

    def test_a_stored_value_must_fit(self) -> None:
        job = Job({**COLUMNS, 'v': 'BIGINT'}, TOTAL.replace('sum', 'max'))
        job.send([{'k': 'a', 'v': 10**10}])
        with self.assertRaisesRegex(Refused, 'v of in .* a value in the state does not fit'):
            job.declare(v='DECIMAL(9,2)')

    def test_a_first_schema_must_have_the_types_to_which_the_state_has_widened(self) -> None:
        job = Job(None)
        job.send([{'k': 'a', 'v': 0.5}])
        with self.assertRaisesRegex(Refused, r'v of in would change from DECIMAL\(38,9\) to BIGINT'):
            job.declare(v='BIGINT')
        job.declare(v='DECIMAL(38,9)')
        job.send([{'k': 'a', 'v': 0.25}])
        self.assertEqual(job.totals, [1.75])

    def test_a_dead_letter_gets_a_later_decimal_comma_unless_it_may_have_had_it(self) -> None:
        row = surplus_row(('price', 'Fee'), ('1.234', '1.002,5'), 0)
        self.assertEqual(tuple(with_points(row, {'fee'})), ('1.234', '1002.5'))
        with self.assertRaisesRegex(RowError, 'price: .* is ambiguous'):
            with_points(row, {'price'})


class Inferred(unittest.TestCase):
    def test_a_column_that_is_only_copied_widens_beside_a_total(self) -> None:
        job = Job(None)
        later = [{**FIRST, 'items': [{'n': 0.5}]}, {**FIRST, 'note': {'stars': 5}}]
        for row in later:
            job.send([row])
            job.restart()
        self.assertEqual((job.results['copy'], job.totals), ([FIRST, *later], [3]))
        with self.assertRaisesRegex(NarrowTypesError, '; resume with .*items'):
            job.send([{**FIRST, 'items': [{'n': 'many'}]}])
