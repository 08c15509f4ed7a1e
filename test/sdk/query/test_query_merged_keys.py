"""Keys that differ in a query, but not in its sink."""

import json
import unittest
from unittest import mock

from local_process import LocalProcess
from rainstorm.runtime.context import UnsupportedError
from rainstorm.sql.parts.part_view import PartView
from rainstorm.sql.run import view

SCRIPT = """import rainstorm
rows = rainstorm.jsonl('in', follow=True)
sql = 'SELECT {}, count(*) FROM rows GROUP BY ALL'
groups = rainstorm.sql(sql, rows=rows, keys=dict(rows='id'), types=dict(id='INT', t='TEXT'))
groups{}
"""
CONNECTORS = {'file', 'kafka', 'sqlite', 'postgres'}


class MergedKeys(unittest.TestCase):
    def start(self, connector, groups='t', key=('t',), sink=".to('out')", log=()):
        self.doCleanups()
        self.process, self.log = LocalProcess(SCRIPT.format(groups, sink)), list(log)
        self.process.has_batch = lambda *_: False
        [plan] = self.process.stream['plan']
        part = {'name': plan['name'], 'plan': {'parallel': False, 'splitSources': []}, 'outputs': plan['outputs']}
        feed = {'key': list(key), 'controls': True, 'forwarded': False, 'typed': False, 'connectors': [connector]}
        head = {'kind': 'open', 'state': True, 'part': part, 'inputs': [{'source': 'rows', 'name': 'in'}]}
        self.process.ask({**head, 'dataFormat': 4, 'sinks': {'out': feed}})
        self.addCleanup(self.process.worker.built.queries[0].state.close_view)
        for changes in log:
            self.process.ask({'kind': 'restore'}, changes)
        self.process.ask({'kind': 'confirm', 'last': True})

    def takes(self, texts):
        """`texts` has the new value of each id."""
        head = {'records': len(texts)}
        data = ''.join(json.dumps({'id': key, 't': text}) + '\n' for key, text in texts.items()).encode()
        try:
            while head:
                for answer, output in self.process.ask({'kind': 'batch', **head}, data):
                    self.log += [output[-answer['state'] :]] if answer.get('state') else []
                head, data = answer.get('postponed') and {'records': 1, 'marker': True, 'restored': True}, b'\n'
        except UnsupportedError as error:
            self.assertRegex(str(error), 'two results have the key .* cannot tell .* apart')
            return False
        return True

    def test_a_topic_takes_null_or_its_text_but_not_both_even_after_a_restart(self):
        self.start('kafka')
        for texts in ({1: None}, {1: 'null'}, {2: 'null'}, {1: 'a', 2: 'a'}, {3: None}):
            self.assertTrue(self.takes(texts), texts)
        self.start('kafka', log=self.log)
        self.assertFalse(self.takes({4: 'null'}))

    def test_ordinary_keys_cost_no_statement(self):
        with mock.patch.object(PartView, 'changed_keys', side_effect=AssertionError):
            for connector in CONNECTORS:
                self.start(connector)
                self.assertTrue(self.takes({1: 'a'} if connector == 'kafka' else {1: None, 2: 'null'}))

    def test_the_other_columns_of_a_key_count(self):
        self.start('kafka', 't, id % 2 AS odd', ('odd', 't'))
        self.assertTrue(self.takes({1: None, 2: 'null'}))
        self.assertFalse(self.takes({3: 'null'}))

    def test_applied_results_are_checked(self):
        self.start('kafka', sink=".transform(lambda change: change)\ngroups.to('out', apply=True)")
        self.assertFalse(self.takes({1: None, 2: 'null'}))

    def test_a_flush_in_parts_is_checked(self):
        with mock.patch.multiple(view, PART_BYTES=256, MEASURED_ROWS_MIN=1):
            self.start('kafka')
            self.assertTrue(self.takes({**{n: str(n) for n in range(100)}, 100: None}))
            self.assertFalse(self.takes({101: 'null'}))

    def test_json_is_refused_only_where_it_is_stored_alike(self):
        for one, other, merging in [
            ('1', '"1"', {'file', 'kafka'}),
            ('1', 'true', {'sqlite'}),
            ('1', '1.0', CONNECTORS - {'kafka'}),
            ('[]', '"[]"', CONNECTORS - {'postgres'}),
            ('null', None, CONNECTORS - {'postgres'}),
            ('null', '"null"', {'kafka'}),
            ('[1]', '[ 1]', CONNECTORS),
            ('{"a":1,"b":2}', '{"b":2,"a":1}', {'postgres'}),
        ]:
            for connector in CONNECTORS:
                with self.subTest(connector, one=one, other=other):
                    self.start(connector, 't::JSON AS k', ('k',))
                    self.assertTrue(self.takes({1: one}) and self.takes({1: other}))
                    self.assertEqual(self.takes({2: one}), connector not in merging)


if __name__ == '__main__':
    unittest.main()
