"""Python queries that read each other directly run as one."""

import json
import unittest

from local_process import LocalProcess
from rainstorm.graph.fusion import Fusions
from rainstorm.runtime.query.binding import Binding
from rainstorm.runtime.query.schema import Schema

HEAD = """import rainstorm
from rainstorm import sql
sales = rainstorm.jsonl('sales', follow=True)
sums = sql('/**/;SELECT k, sum(v) AS v FROM t GROUP BY k; -- by key', types={'k': 'INT', 'v': 'INT'}, t=sales)
"""
BRANCH = 'seen = sums.branch()\nseen.filter(bool)\n'
TOTAL = "sql('SELECT sum(v) AS total FROM t', t=sums).to('total')\n"


def loaded(script):
    process = LocalProcess(HEAD + script)
    process.has_batch = lambda *_: False
    graph = process.worker.graph
    graph.fusions = Fusions(graph)
    return process


def described(process, stored=()):
    return process.ask({'kind': 'sources', 'split': [], 'queries': dict.fromkeys(stored, {})})[0][0]


def compiled(process):
    sales = {'follow': True, 'envelope': False, 'types': [['k', 'int64'], ['v', 'int64']]}
    request = {'sources': {'sales': sales}, 'stored': {}, 'fused': described(process).get('fused', [])}
    return process.ask({'kind': 'compile', **request})[0][0]


class Fusion(unittest.TestCase):
    def opened(self, script):
        """A function that sends rows, and returns the dead letters and the results."""
        process = loaded(script)
        queries = {one['step']: one for one in compiled(process)['queries']}
        part = {'name': 'main', 'plan': {'parallel': False, 'splitSources': []}}
        part['outputs'] = process.stream['plan'][0]['outputs']
        inputs = [{'source': 'sales', 'name': 'sales', 'records': {'format': 'lines'}}]
        process.ask({'kind': 'open', 'part': part, 'inputs': inputs, 'queries': queries, 'dataFormat': 4})
        for query in process.worker.built.queries:
            self.addCleanup(query.state.close_view)

        def send(*rows):
            lines = ''.join(json.dumps({'k': k, 'v': v}) + '\n' for k, v in rows)
            ((head, data),) = process.ask({'kind': 'batch', 'records': len(rows)}, lines.encode())
            return head.get('failed', []), data

        return send

    def test_a_query_with_a_name_stays_a_step_of_its_own_unless_the_job_has_stored_it_fused(self):
        named = BRANCH + "seen.to('seen')\n" + TOTAL.replace('t=sums', "t=sums, name='grand'")
        self.assertFalse(described(loaded(named)).get('fused'))
        self.assertEqual(described(loaded(named), ['sql + grand'])['fused'], ['sql + grand'])

    def test_a_second_query_rejects_a_result_that_fails_an_expression_and_takes_the_group_of_nulls(self):
        send = self.opened("sums.to('sums')\nsql('SELECT sum(v::TINYINT) AS total FROM t', t=sums).to('total')")
        failed, data = send((1, 30), (None, 5), (2, 1000))
        self.assertEqual(len(failed), 1)
        self.assertIn(b'"after":{"total":35}', data)
        self.assertIn(b'"after":{"total":36}', send((None, 1))[1])

    def test_a_second_query_reads_a_result_without_a_key(self):
        send = self.opened("sql('SELECT sum(-v) AS n FROM t', t=sql('SELECT v FROM t', t=sums)).to('total')")
        self.assertIn(b'"after":{"n":-10}', send((1, 5), (2, 5))[1])
        self.assertIn(b'"after":{"n":-11}', send((1, 1))[1])

    def test_a_second_query_keeps_the_key_and_a_stored_one_rejects_nulls_in_it(self):
        first, second = compiled(loaded("sql('SELECT k, -v FROM t', t=sums).to('out')"))['queries']
        self.assertEqual(second['plan']['key'], ['k'])
        stored = Schema('changes', True, key=['k'])
        stored.follow(Binding.decode(first['binding']).plan)
        self.assertEqual((stored.key, stored.has_old_rows), (['k'], False))

    def test_a_dead_letter_names_the_first_query(self):
        (failure,), _ = self.opened(f"sums.to('sums')\n{TOTAL}")((1, 'many'))
        self.assertEqual(failure['step'], 'sql')

    def test_the_group_of_nulls_reaches_the_second_query_and_a_step_sees_the_first(self):
        script = f"{TOTAL}sums.transform(lambda change: change.after.v)\nsums.to('seen')"
        (query,) = compiled(loaded(script))['queries']
        self.assertEqual([one['key'] for one in query['plan']['outputs']], [['k'], []])
        failed, data = self.opened(script)((1, 30), (None, 5))
        self.assertFalse(failed)
        self.assertIn(json.dumps({'total': 35}, separators=',:').encode(), data)
        self.assertRegex(data, rb'30\n5\n|5\n30\n')

    def test_stored_queries_stay_apart(self):
        process = loaded(f"{BRANCH}seen.to('seen')\n{TOTAL}sql('FROM t', t=sales).to('copy')")
        fused = described(process)
        self.assertEqual([one['name'] for one in fused['steps']], ['sql 3', 'sql + sql 2', 'bool'])
        apart = {**process.stream, 'kind': 'described', 'fused': []}
        self.assertEqual(described(process, ['sql', 'sql 2', 'sql 3']), apart)
        self.assertEqual(described(process, ['sql + sql 2', 'sql 3']), fused)

    def test_queries_stay_apart_if_one_plan_could_behave_differently(self):
        for script in (
            "sql('FROM t', types={'v': 'DOUBLE'}, t=sums).to('out')",
            "sql('FROM t', keys={'t': 'k'}, t=sums).to('out')",
            "sql('SELECT k, now() FROM t', t=sums).to('out')",
            "sql('FROM t WHERE k = 1', t=sums).to('out')",
            "sql('FROM timed(t, v)', t=sums).to('out')",
            "sql('FROM s, t', s=sums, t=rainstorm.jsonl('other')).to('out')",
            f"{BRANCH}sql('FROM s, u', s=sums, u=seen).to('out')",
            f"{BRANCH}seen.to('seen')\nsql('FROM s, u', s=sums, u=rainstorm.jsonl('other')).to('out')",
            "sums.to('sums')\nsql('SELECT count(*) FROM t', t=sql('FROM t', t=sales).to('sqlite:a/t')).to('out')",
        ):
            with self.subTest(script):
                self.assertNotIn('fused', described(loaded(f"sums.to('all')\n{script}")))
        unread = "sql('SELECT count(*) FROM t', t=sql('SELECT v::TINYINT FROM t', t=sales)).to('out')\nsums.to('all')"
        self.assertNotIn('fused', described(loaded(unread)))

    def test_an_error_has_its_place_in_its_own_query(self):
        error = compiled(loaded("sums.to('all')\nsql('\\n' * 7 + 'SELECT nope FROM t', t=sums).to('out')"))['error']
        self.assertIn('LINE 8: SELECT nope FROM t\n               ^', error)


if __name__ == '__main__':
    unittest.main()
