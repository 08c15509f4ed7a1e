"""The readers of a query decide between rows and changes, and between floats and decimals."""

import contextlib
import io
import json
import unittest
import zlib
from base64 import b64decode, b64encode
from decimal import Decimal

import rainstorm
from local_process import LocalProcess
from rainstorm.runtime.query.binding import Binding
from rainstorm.sql.api import FIRST_EDITION, LATEST_EDITION

FIRSTS = 'SELECT id, v FROM events QUALIFY row_number() OVER (PARTITION BY id) = 1'
TOTALS = "SELECT id, sum(v) OVER (ORDER BY ts) AS before FROM timed(events, 'ts')"
RATE = 1.5
OUT = "firsts.to('out')"
HELPERS = """
from operator import itemgetter
SIDES = 'before', 'after'
def rows_of(change):
    return [change[side] for side in SIDES]
"""


def compiled(readers, query=FIRSTS, options='', stored=None):
    """The first query of the `compiled` frame. `readers` is code that reads its stream."""
    process = LocalProcess(
        f'import rainstorm\n{HELPERS}\nevents = rainstorm.jsonl("in", follow=True)\n'
        f'firsts = rainstorm.sql({query!r}, events=events{options})\n{readers}'
    )
    process.ask({'kind': 'sources', 'split': [], 'queries': {}})
    types = {'id': 'int64', 'v': 'int64', 'ts': 'timestamp'}
    sources = {'events': {'follow': True, 'partitions': [], 'envelope': False, 'types': types}}
    ((answer, _),) = process.ask({'kind': 'compile', 'sources': sources, 'stored': stored or {}})
    assert 'error' not in answer, answer
    return answer['queries'][0]


def form(*arguments, **options):
    plan = compiled(*arguments, **options)['plan']
    return 'rows' if plan['appendOnly'] else 'changes, with a warning' if plan['warnings'] else 'changes'


class Forms(unittest.TestCase):
    def test_each_reader_gets_the_form_that_it_reads(self):
        for readers, expected in {
            f"firsts.transform(lambda change: [row['id'] for row in rows_of(change)]); {OUT}": 'changes',
            f"firsts.filter(bool); firsts.transform(itemgetter('after')); {OUT}": 'changes',
            f'firsts.transform(lambda row: row.v); firsts.filter(lambda value: value.op); {OUT}': 'rows',
            "firsts.to('out.csv', columns=['id'])": 'rows',
            "firsts.to('sqlite:out.db/t')": 'rows',
            "firsts.to('kafka://broker/t')": 'rows',
            OUT: 'changes, with a warning',
            "rainstorm.sql('FROM f WHERE v > 0', f=firsts).to(lambda batch, n: batch[0].after)": 'changes',
        }.items():
            self.assertEqual(form(readers), expected, readers)

    def test_a_window_function_has_no_key_for_a_topic_and_may_have_a_column_named_before(self):
        self.assertEqual(form("firsts.to('kafka://broker/t')", TOTALS), 'changes, with a warning')
        self.assertEqual(form(f'firsts.transform(lambda row: row.before); {OUT}', TOTALS), 'rows')

    def test_later_syntax_or_the_option_decides_without_a_warning(self):
        self.assertEqual(form(OUT, f'CREATE VIEW f AS {FIRSTS}; FROM f'), 'rows')
        self.assertEqual(form(OUT, options=", emit='rows'"), 'rows')
        self.assertEqual(form("firsts.to('sqlite:out.db/t')", options=", emit='changes'"), 'changes')

    def test_an_edit_keeps_the_rows_of_the_stored_job(self):
        stored = {'sql': compiled(OUT, options=", emit='rows'")['binding']}
        self.assertEqual(form(OUT, f'{FIRSTS} AND v > 0', stored=stored), 'rows')
        unplanned = Binding.decode(stored['sql'])
        unplanned.plan = None
        self.assertEqual(form(OUT, stored={'sql': unplanned.encode()}), 'rows')


class Editions(unittest.TestCase):
    def test_a_job_that_an_earlier_release_has_stored_without_a_plan_gets_that_releases_rules(self):
        new = Binding.decode(compiled(OUT)['binding'])
        new.plan = None
        fields = json.loads(zlib.decompress(b64decode(new.encode())))
        del fields['edition']
        earlier = b64encode(zlib.compress(json.dumps(fields).encode())).decode()
        for stored, edition in ((new.encode(), LATEST_EDITION), (earlier, FIRST_EDITION)):
            edited = compiled(OUT, f'{FIRSTS} AND v > 0', stored={'sql': stored})
            self.assertEqual(Binding.decode(edited['binding']).plan.edition, edition)


class Decimals(unittest.TestCase):
    def after_sum(self, step):
        prices = rainstorm.lines()
        prices.transform(lambda line: {'price': Decimal(line)})
        totals = rainstorm.sql('SELECT sum(price) AS total FROM prices', prices=prices)
        totals.transform(step)
        with contextlib.redirect_stderr(io.StringIO()) as stderr:
            return totals.test('1.50', '2.75'), stderr.getvalue()

    def test_a_step_that_multiplies_by_a_float_gets_floats(self):
        results, stderr = self.after_sum(lambda row: row['total'] * 2 * RATE)
        self.assertEqual((results, stderr), ([12.75], ''))

    def test_any_other_step_gets_exact_values(self):
        results, stderr = self.after_sum(lambda row: [type(row.total).__name__, float(row.total) * RATE])
        self.assertEqual((results, stderr), ([['Decimal', 6.375]], ''))


if __name__ == '__main__':
    unittest.main()
