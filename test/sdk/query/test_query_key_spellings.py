"""A query reads a key in any letter case."""

from __future__ import annotations

import unittest
from ast import literal_eval
from typing import Any
from unittest import mock

from query_task import Task
from rainstorm.runtime.query import key_spellings
from rainstorm.sql.api import may_have_new_spelling


def values_of(select: str, rows: list[dict[str, Any]], sampled: int) -> tuple[list[Any], int]:
    """The different values, and the number of dead letters."""
    task = Task(f'SELECT {select} AS v FROM t', rows[:sampled]).send(rows)
    return [literal_eval(row)['v'] for row, _ in task.results], task.failed


class KeySpellings(unittest.TestCase):
    def test_another_spelling_is_read_in_the_sample_and_after_it(self) -> None:
        rows = [{'userId': 1}, {'userid': 2}]
        for sampled in (1, 2):
            self.assertEqual(values_of('userid', rows, sampled), ([1, 2], 0))
            self.assertEqual(values_of('u.userId', [{'u': row} for row in rows], sampled), ([1, 2], 0))

    def test_a_row_with_two_spellings_is_rejected_unless_the_query_has_exactly_the_first(self) -> None:
        rows = [{'e': 1}, {'e': 2, 'E': 3}]
        for sampled in (1, 2):
            self.assertEqual(values_of('E', rows, sampled), ([1], 1))
            self.assertEqual(values_of('e', rows, sampled), ([1, 2], 0))
        self.assertEqual(values_of('u.E', [{'u': row} for row in rows], 1), ([1], 1))

    @mock.patch.multiple(key_spellings, _BUDGET_BYTES=0, _DIRECT_BYTES_MAX=0)
    def test_one_row_in_the_middle_of_large_input_is_found(self) -> None:
        usual = {'id': 1, 'u': {'age': 1}, 'items': [{'sku': 1}]}
        for select, odd in (('id', {'ID': 2}), ('u.age', {'u': {'aGe': 2}}), ('items[1].sku', {'items': [{'Sku': 2}]})):
            self.assertEqual(values_of(select, [usual, odd, *[usual] * 500], 1), ([1, 2], 0))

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

    def test_values_and_the_keys_of_other_objects_stay(self) -> None:
        self.assertEqual(values_of('a || id', [{'id': 1, 'a': '"Id":', 'u': {'ID': 2}}], 1), (['"Id":1'], 0))
        self.assertEqual(values_of('id - id_1', [{'id': 5, 'ID': 2}], 1), ([3], 0))
