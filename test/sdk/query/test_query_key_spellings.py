"""A query warns if the rows spell a key that it reads in two ways."""

from __future__ import annotations

import unittest
from typing import Any
from unittest import mock

from query_task import Task
from rainstorm.runtime.query import key_spellings
from rainstorm.sql.api import may_have_new_spelling


def warnings_of(select: str, rows: list[dict[str, Any]], sampled: int) -> str:
    with mock.patch.object(key_spellings, 'warn') as warn:
        Task(f'SELECT {select} AS v FROM t', rows[:sampled]).send(rows)
    return ' '.join(call.args[1] for call in warn.call_args_list)


class KeySpellings(unittest.TestCase):
    def test_another_spelling_is_reported_in_the_sample_and_after_it(self) -> None:
        rows = [{'userId': 1}, {'userid': 2}]
        for sampled in (1, 2):
            self.assertIn('userId and userid', warnings_of('userid', rows, sampled))
            self.assertIn('u.userId and u.userid', warnings_of('u.userId', [{'u': row} for row in rows], sampled))

    @mock.patch.multiple(key_spellings, _BUDGET_BYTES=0, _DIRECT_BYTES_MAX=0)
    def test_one_row_in_the_middle_of_large_input_is_found(self) -> None:
        usual = {'n': 1, 'id': 1, 'u': {'age': 1}, 'items': [{'sku': 1}]}
        for select, odd, keys in (
            ('sum(n + id)', {'n': 1, 'ID': 1}, 'id and ID'),
            ('u.age', {'u': {'aGe': 1}}, 'u.age and u.aGe'),
            ('items[1].sku', {'items': [{'Sku': 1}]}, 'items.sku and items.Sku'),
        ):
            self.assertIn(keys, warnings_of(select, [usual, odd, *[usual] * 500], 1))

    @mock.patch.multiple(key_spellings, _BUDGET_BYTES=0, _DIRECT_BYTES_MAX=0)
    def test_a_key_is_searched_for_from_its_first_null(self) -> None:
        rows = [{'a': 1, 'b': 1}]
        with mock.patch.object(key_spellings, 'may_have_new_spelling') as search:
            Task('SELECT a + b AS v FROM t', rows).send(rows).send([{'a': 1}]).send(rows)
        self.assertEqual([list(call.args[1]) for call in search.call_args_list], [[b'"b"']] * 2)

    def test_the_quick_test_passes_only_new_spellings_of_keys(self) -> None:
        keys = {b'"field %d (a)"' % n: {b'"field %d (a)"' % n, b'"Field %d (A)"' % n} for n in range(100)}
        keys[b'"unseen"'] = set()
        usual = b'{"Field 1 (A)": "FIELD 1 (A)", "FIELD": 1}\n'
        self.assertFalse(may_have_new_spelling([usual], keys))
        for odd in (b'{"Field 99 (a)": 1}\n', b'{"unseen" : 1}\n', b'\xff\n{"unseen": 1}\n'):
            self.assertTrue(may_have_new_spelling([usual, odd], keys))

    def test_values_and_keys_that_the_query_does_not_miss_are_not(self) -> None:
        self.assertEqual(warnings_of('id', [{'id': 1, 'a': 'Id', 'A': 1, 'u': {'ID': 1}}], 1), '')
        self.assertEqual(warnings_of('coalesce(id, id_1)', [{'id': 1}, {'ID': 2}], 2), '')
