"""A query warns if the rows spell a key that it reads in two ways."""

from __future__ import annotations

import unittest
from typing import Any
from unittest import mock

from query_task import Task
from rainstorm.runtime.query import key_spellings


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

    def test_values_and_keys_that_the_query_does_not_miss_are_not(self) -> None:
        self.assertEqual(warnings_of('id', [{'id': 1, 'a': 'Id', 'A': 1, 'u': {'ID': 1}}], 1), '')
        self.assertEqual(warnings_of('coalesce(id, id_1)', [{'id': 1}, {'ID': 2}], 2), '')
