"""Steps over a table withdraw their own results, `cache=` saves calls, and `table=` gives a step current rules."""

import random
import unittest
from typing import Any
from unittest import mock

import rainstorm
from harness import opens_many_workers
from rainstorm._errors import UnsupportedError
from rainstorm.graph.nodes import GraphError
from rainstorm.runtime.tables import cache, rows
from soak import scaled
from table_task import Row, TableTask

# The scripts find this list in `builtins`, where it does not count as their state.
CALLS: list[str] = []
INDEX = """
import rainstorm

docs = rainstorm.files('docs', follow=True)

@docs.transform
def chunks(doc):
    for n, text in enumerate(doc['text'].split()):
        yield {'path': doc['path'], 'n': n, 'text': text}

@docs.batch(cache='text', cache_ttl='1h', version=1)
def embed(rows):
    record_calls([row['text'] for row in rows])
    assert all(row['text'] != 'bad' for row in rows)
    return [{**row, 'vector': row['text'].upper()} for row in rows]

docs.to('out.jsonl', key=['path', 'n'])
"""
BY_TEXT = INDEX.replace("key=['path', 'n']", "key='text'")
RULES = """
import rainstorm

payments = rainstorm.jsonl('payments.jsonl', follow=True)
rules = rainstorm.table('postgres://db/shop/rules', key='id', follow=True)

@payments.transform(table=rules)
def check(payment, rules):
    return {'broken': [rule['id'] for rule in rules if payment['amount'] > rule['most']]}

payments.to('out.jsonl')
"""


def saved(path: str, text: str) -> Row:
    return {'op': 'update', 'before': None, 'after': {'path': path, 'text': text}}


def deleted(path: str) -> Row:
    return {'op': 'delete', 'before': {'path': path}, 'after': None}


def users() -> Any:
    return rainstorm.table('postgres://db/shop/users', key='id')


class Case(unittest.TestCase):
    def setUp(self) -> None:
        CALLS.clear()
        self.enterContext(mock.patch('builtins.record_calls', lambda texts: CALLS.extend(texts), create=True))


@opens_many_workers
class Retraction(Case):
    def test_a_changed_row_replaces_all_that_it_has_produced(self) -> None:
        task = TableTask(INDEX)
        task.send(saved('a', 'x y z'), saved('b', 'w'))
        task.written.clear()
        task.send(saved('a', 'x v'), deleted('b'))
        self.assertEqual(task.values('path', 'n', 'vector'), [('a', 0, 'X'), ('a', 1, 'V')])
        self.assertEqual([row['text'] for row in task.written], ['v'])

    def test_a_random_result_is_withdrawn_after_a_crash(self) -> None:
        task = TableTask(INDEX.replace("'n': n", "'n': __import__('random').random()"))
        task.send(saved('a', 'x y'), saved('b', 'z'))
        task.start()
        task.send(deleted('a'))
        self.assertEqual(task.values('text'), ['z'])

    def test_readers_see_whole_transactions_and_the_first_replaces_their_rows(self) -> None:
        task = TableTask(INDEX)
        task.send(saved('a', 'x'), ends=False)
        task.start()
        self.assertEqual(list(task.rows), [('of an earlier run',)])
        task.send(saved('b', 'y'))
        self.assertEqual(task.values('text'), ['x', 'y'])

    def test_an_empty_table_empties_the_sink(self) -> None:
        task = TableTask(INDEX)
        task.send()
        self.assertEqual(task.rows, {})

    def test_a_row_that_fails_has_no_results_and_its_retry_takes_the_present_row(self) -> None:
        task = TableTask(INDEX)
        task.send(saved('a', 'x'), saved('b', 'y'))
        task.send(saved('a', 'x bad'))
        self.assertEqual((task.values('path'), [letter['step'] for letter in task.letters]), (['b'], ['embed']))
        task.send(saved('a', 'good'))
        task.retry()
        self.assertEqual((task.values('text'), task.letters), (['good', 'y'], []))

    def test_a_result_without_its_key_fails_its_whole_row(self) -> None:
        task = TableTask(INDEX.replace("'n': n", "'n': n or None"))
        task.send(saved('a', 'x y'))
        self.assertEqual(task.rows, {})
        self.assertIn("the key field 'n' is missing", task.letters[0]['reason'])

    def test_a_result_that_the_sink_cannot_take_ends_the_run(self) -> None:
        task = TableTask(INDEX.replace("row['text'].upper()", 'object()'))
        with self.assertRaisesRegex(UnsupportedError, 'cannot take'):
            task.send(saved('a', 'x'))

    def test_a_key_may_pass_from_one_row_to_another_in_any_order(self) -> None:
        task = TableTask(BY_TEXT)
        task.send(saved('a', 'x'))
        task.send(saved('b', 'x'), deleted('a'))
        self.assertEqual((task.values('path'), task.letters), (['b'], []))

    def test_a_key_that_two_rows_share_is_a_dead_letter_and_survives_either(self) -> None:
        task = TableTask(BY_TEXT)
        task.send(saved('a', 'x'), saved('b', 'x'))
        self.assertIn('hides this one', task.letters[0]['reason'])
        task.send(deleted('b'))
        self.assertEqual(task.values('path'), ['a'])

    def test_an_edit_of_a_step_replaces_its_results_in_one_transaction(self) -> None:
        task = TableTask(INDEX)
        task.send(saved('a', 'x'), saved('b', 'y'), saved('c', 'z'))
        with mock.patch.multiple(rows, REFRESHED_ROWS=1, PORTION_SECONDS=0):
            task.start(INDEX.replace("'n': n", "'n': n + 1"), commits=1)
            self.assertEqual((task.is_postponed, task.values('n')), (True, [0, 0, 0]))
            task.start()
        self.assertEqual(task.values('n'), [1, 1, 1])

    def test_a_comment_calls_no_function(self) -> None:
        script = INDEX.replace("cache='text', cache_ttl='1h', ", '')
        task = TableTask(script)
        task.send(saved('a', 'x'))
        task.start(f'# A comment\n{script}')
        self.assertEqual(CALLS, ['x'])

    def test_the_table_always_ends_as_in_a_fresh_run(self) -> None:
        scripts = [BY_TEXT, BY_TEXT.replace("'n': n", "'n': -n"), BY_TEXT.replace('upper', 'title').replace('=1', '=2')]
        self.enterContext(mock.patch.multiple(rows, REFRESHED_ROWS=2, PORTION_SECONDS=0))
        for seed in range(scaled(6, 300)):
            with self.subTest(seed=seed):
                chance = random.Random(seed)
                script = scripts[0]
                task = TableTask(script, memory=chance.choice((None, 1)))
                docs: dict[str, str] = {}
                for _ in range(30):
                    task.send(*_random_changes(chance, docs), ends=chance.random() < 0.7)
                    if chance.random() < 0.3:
                        script = chance.choice(scripts)
                        task.start(script, commits=chance.choice((0, 1, None)))
                task.start(script)
                # A result is undefined while two files share its key, so the last transaction ends that.
                words = [word for text in docs.values() for word in text.split()]
                shared = [path for path, text in docs.items() if any(words.count(word) > 1 for word in text.split())]
                task.send(*map(deleted, shared))
                fresh = TableTask(script)
                fresh.send(*(saved(path, text) for path, text in docs.items() if path not in shared))
                self.assertEqual(task.rows, fresh.rows)


def _random_changes(chance: random.Random, docs: dict[str, str]) -> list[Row]:
    """An edit, a rename or a deletion, which is also applied to `docs`."""
    path, other = chance.sample('abcdefgh', 2)
    if path not in docs or chance.random() < 0.6:
        docs[path] = ' '.join(chance.sample(['bad', *(f'word{n}' for n in range(40))], chance.randrange(4)))
        return [saved(path, docs[path])]
    text = docs.pop(path)
    if chance.random() < 0.5:
        return [deleted(path)]
    docs[other] = text
    return chance.sample([deleted(path), saved(other, text)], 2)


class Declarations(unittest.TestCase):
    def test_the_key_of_a_source_must_identify_its_rows(self) -> None:
        insert = {'op': 'insert', 'before': None, 'after': {'id': 1}}
        with self.assertRaisesRegex(UnsupportedError, 'another row has the same id'):
            users().test(insert, insert)
        with self.assertRaisesRegex(UnsupportedError, 'give table.. the primary key'):
            users().test(insert, {'op': 'delete', 'before': {'other': 1}, 'after': None})

    def test_truncations_new_keys_and_unchanged_values_are_applied(self) -> None:
        moved = {'op': 'update', 'before': {'id': 2}, 'after': {'id': 3, 'bio': 'too new'}, 'unchanged': ['bio']}
        found = users().test({'id': 1}, {'op': 'truncate'}, {'id': 2, 'bio': 'old'}, moved)
        self.assertEqual(found, [{'id': 3, 'bio': 'old'}])

    def test_a_batch_must_return_one_result_for_each_row(self) -> None:
        table = users().batch(lambda rows: rows[1:])
        with self.assertRaisesRegex(UnsupportedError, 'returned 1 results for 2 rows'):
            table.test({'id': 1}, {'id': 2})

    def test_overlapping_calls_and_branches_keep_their_rows_apart(self) -> None:
        async def twice(user: Row) -> Any:
            yield user['id']
            yield -user['id']

        table = users()
        other = table.branch()
        other.transform(twice)
        gone = {'op': 'delete', 'before': {'id': 1}, 'after': None}
        self.assertEqual(other.test({'id': 1}, {'id': 2}, gone), [2, -2])

    def test_a_followed_table_goes_only_where_rows_can_be_withdrawn(self) -> None:
        docs = rainstorm.files('docs', follow=True)
        for use in (lambda: docs.to('out.jsonl'), lambda: docs.unique('path'), lambda: rainstorm.union(docs, docs)):
            with self.assertRaisesRegex(GraphError, 'may change or go'):
                use()

    def test_any_step_may_follow_a_table_that_ends(self) -> None:
        table = users().aggregate({'n': rainstorm.agg.count()})
        self.assertEqual(table.test({'id': 1}, {'id': 1}, {'id': 2}), [{'n': 2}])


@opens_many_workers
class Caches(Case):
    def test_each_text_is_computed_once_until_the_version_rises(self) -> None:
        task = TableTask(INDEX)
        task.send(saved('a', 'x y x'))
        task.send(deleted('a'))
        task.start()
        task.send(saved('b', 'y z'))
        task.start(INDEX.replace('upper', 'title').replace("'n': n", "'n': n + 1"))
        self.assertEqual(CALLS, ['x', 'y', 'z'])
        task.start(INDEX.replace('upper()', 'upper() * 2').replace('version=1', 'version=2'))
        self.assertEqual(task.values('vector'), ['YY', 'ZZ'])

    def test_only_an_entry_that_no_row_uses_expires(self) -> None:
        clock = self.enterContext(mock.patch.object(cache, 'time_ns', return_value=0))
        task = TableTask(INDEX)
        task.send(saved('a', 'used unused'), saved('b', 'used'))
        task.send(deleted('a'))
        task.start()
        clock.return_value = 3601 * 10**9
        CALLS.clear()
        task.send(saved('c', 'used unused'))
        self.assertEqual(CALLS, ['unused'])

    def test_a_stream_has_a_cache_too(self) -> None:
        def located(visit: Row) -> Row | None:
            CALLS.append(visit['ip'])
            visit['city'] = visit['ip'] * 2
            return visit if visit['ip'] != 'b' else None

        visits = rainstorm.jsonl()
        visits.transform(located, cache='ip')
        found = visits.test(*({'ip': ip, 'n': n} for n, ip in enumerate('abba')))
        self.assertEqual(found, [{'ip': 'a', 'n': 0, 'city': 'aa'}, {'ip': 'a', 'n': 3, 'city': 'aa'}])
        self.assertEqual(CALLS, ['a', 'b'])

    def test_a_cached_function_may_only_add_fields(self) -> None:
        for wrong in (lambda rows: rows[::-1], lambda rows: [{'new': 1} for _ in rows]):
            stream = rainstorm.jsonl().batch(wrong, cache='id')
            with self.assertRaisesRegex(UnsupportedError, "changed or removed the field 'id'"):
                stream.test({'id': 1}, {'id': 2})


class Setup(Case):
    # Only the variables of a user's file are checked for state.
    AS_FILE = "__file__ = '/jobs/job.py'\n"
    SCRIPT = AS_FILE + """
import rainstorm

def load():
    record_calls(['load'])
    return []

numbers = rainstorm.jsonl('in.jsonl', follow=True)

@numbers.batch(setup=load)
def counted(records, model):
    model.extend(records)
    return [{'seen': len(model)}]

numbers.unique('seen').to('out.jsonl')
"""

    def test_it_runs_once_in_each_process_and_its_value_is_no_state(self) -> None:
        task = TableTask(self.SCRIPT)
        task.send({'n': 1})
        task.send({'n': 2})
        task.start()
        task.send({'n': 3})  # only a job without other state has logged that `unique` has seen a 1
        self.assertEqual((CALLS, task.written), (['load', 'load'], [{'seen': 1}, {'seen': 2}]))

    def test_its_failure_is_no_dead_letter(self) -> None:
        task = TableTask(self.SCRIPT.replace('return []', 'return 1 / 0'))
        with mock.patch('traceback.print_exception'), self.assertRaisesRegex(UnsupportedError, 'setup of counted'):
            task.send({'n': 1})

    def test_a_variable_of_a_table_step_does_not_turn_off_the_changelog(self) -> None:
        script = self.AS_FILE + INDEX.replace('def chunks(doc):', 'def chunks(doc, seen=[]):\n    seen.append(1)')
        task = TableTask(script.replace("'n': n", "'n': len(seen)"))
        task.send(saved('a', 'x'))
        task.start()
        task.send(deleted('a'))
        self.assertEqual(task.rows, {})

    def test_a_job_with_a_table_refuses_a_variable_of_another_step(self) -> None:
        script = RULES.replace('def check(payment, rules):', 'def check(payment, rules, seen=[]):\n    seen.append(1)')
        task = TableTask(self.AS_FILE + script)
        task.send(source=1)
        with self.assertRaisesRegex(UnsupportedError, 'a job with a table cannot recover'):
            task.send({'amount': 1})


@opens_many_workers
class Rules(unittest.TestCase):
    def test_records_wait_for_the_table_and_see_whole_versions_also_after_a_crash(self) -> None:
        task = TableTask(RULES)
        task.send({'amount': 50})
        task.send({'id': 1, 'most': 10}, source=1, ends=False)
        task.start()
        self.assertEqual(task.written, [])
        task.send({'id': 2, 'most': 20}, source=1)
        task.send({'op': 'delete', 'before': {'id': 1}, 'after': None}, source=1, ends=False)
        task.start()
        task.send({'amount': 50})
        task.send({'id': 3, 'most': 30}, source=1)
        task.send({'amount': 50})
        self.assertEqual([result['broken'] for result in task.written], [[1, 2], [1, 2], [2, 3]])

    def test_windows_after_the_step_wait_for_the_table_too(self) -> None:
        payments = rainstorm.jsonl().timed('at', late='0s')
        rules = users()
        payments.filter(lambda payment, rules: payment['user'] in [rule['id'] for rule in rules], table=rules)
        payments.aggregate({'n': rainstorm.agg.count()}, every='1min')
        records = [{'at': f'2026-03-01T10:0{minute}:00Z', 'user': 1} for minute in (0, 0, 1)]
        found = payments.test(payments=records, rules=[{'id': 1}])
        self.assertEqual([window['n'] for window in found], [2, 1])


if __name__ == '__main__':
    unittest.main()
