"""A query must read from the text of COPY what it reads from the JSON for it, and write that text back."""

from __future__ import annotations

import unittest
from itertools import product

from rainstorm.formats.copy_text import json_lines
from rainstorm.sql import api as sql
from rainstorm.sql.read.few_results import ROWS_MAX

TEXTS = ('a', '', ' ', ' a ', '"', '"a"', '#', '\\N', '\\\\N', '\\\\-', '\\\\.', '-1', '\\t\\n\\r\\\\t', '\ufeffé')


def results(plan: sql.Plan, data: bytes, layout: sql.Format, encoding: str = '') -> bytes:
    view = sql.View(plan)
    try:
        assert not view.absorb('t', data, layout).rejected
        view.flush()
        return b''.join(lines.data for lines in view.results_in([sql.ResultForm('rows', (), encoding)], previews=False))
    finally:
        view.close()


class CopyTextTest(unittest.TestCase):
    def test_awkward_texts_pass_in_every_place(self) -> None:
        for names in ('a', 'abc'):
            columns = [(name, 'string') for name in names]
            plan, layout = sql.compile_query('FROM t', {'t': sql.Table(dict(columns))}), sql.CopyText(columns)
            rows = ['\t'.join(cells).encode() + b'\n' for cells in product(TEXTS, repeat=len(names))]
            data = b''.join(rows) * (ROWS_MAX // len(rows) + 1)
            as_json = json_lines(data, {'columns': columns, 'envelope': False}, is_queried=True)
            self.assertEqual(results(plan, as_json, sql.JSON_LINES, 'copy'), data)
            readable = b''.join(row for row in rows if layout.can_read(row, plan.inputs[0]))
            self.assertGreater(len(readable), len(b''.join(rows)) // 2)
            as_json = json_lines(readable, {'columns': columns, 'envelope': False}, is_queried=True)
            self.assertEqual(results(plan, readable, layout), as_json)

    def test_a_deleted_key_stays_json(self) -> None:
        view = sql.View(sql.compile_query('FROM t', {'t': sql.Table({'id': 'int32'}, True, ('id',), True)}))
        self.addCleanup(view.close)
        layout, rows = sql.CopyText([('id', 'int32')]), [b'%d' % -n for n in range(2 * ROWS_MAX)]
        view.absorb('t', b'7\n', layout)
        view.flush()
        self.assertEqual([lines.data for lines in view.results('upserts')], [b'{"id":7}\n'])
        view.truncate('t')
        view.absorb('t', b'\n'.join([*rows, b'']), layout)
        view.flush()
        deleted, put = view.results_in([sql.ResultForm('upserts', (), 'copy')], previews=False)
        self.assertEqual((deleted.kind, deleted.encoding, deleted.data), ('delete', '', b'{"id":7}\n'))
        self.assertEqual((put.kind, put.encoding, sorted(put.data.split())), ('put', 'copy', sorted(rows)))


if __name__ == '__main__':
    unittest.main()
