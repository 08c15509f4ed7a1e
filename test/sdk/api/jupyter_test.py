"""Streams in a real Jupyter kernel."""

import os
import tempfile
import unittest
from itertools import count
from pathlib import Path

from jupyter_client.manager import start_new_kernel

WAIT_SECONDS = 120
FARES = "[one['fare'] for one in trips.collect([{'fare': 1}, {'fare': 4}])]"


class Notebook(unittest.TestCase):
    numbers = count()

    @classmethod
    def setUpClass(cls):
        folder = tempfile.TemporaryDirectory()
        cls.addClassCleanup(folder.cleanup)
        cls.folder = Path(folder.name)
        os.environ.update(dict.fromkeys(('IPYTHONDIR', 'JUPYTER_RUNTIME_DIR', 'JUPYTER_DATA_DIR'), folder.name))
        manager, cls.client = start_new_kernel(startup_timeout=WAIT_SECONDS, cwd=folder.name)
        cls.addClassCleanup(manager.shutdown_kernel, now=True)
        cls.addClassCleanup(cls.client.stop_channels)

    def setUp(self):
        self.prefix = next(self.numbers)
        self.cell('import rainstorm\nfrom rainstorm import agg\ntrips = rainstorm.jsonl()')

    def cell(self, code, cell_id=None):
        """The text of the cell's value or error. `printed` and `html` have the rest of its output."""
        request = self.client.session.msg(
            'execute_request',
            {'code': code, 'silent': False, 'stop_on_error': False},
            metadata={'cellId': f'{self.prefix}-{cell_id}'} if cell_id else {},
        )
        self.client.shell_channel.send(request)
        value, self.printed, self.html = None, '', None
        while True:
            message = self.client.get_iopub_msg(timeout=WAIT_SECONDS)
            content = message['content'] if message['parent_header'].get('msg_id') == request['msg_id'] else {}
            if content.get('execution_state') == 'idle':
                return value
            self.printed += content.get('text', '')
            if 'data' in content:
                value, self.html = content['data']['text/plain'], content['data'].get('text/html')
            if 'evalue' in content:
                value = f'{content["ename"]}: {content["evalue"]}'

    def scale(self, factor, cell_id=None):
        self.cell(f"@trips.transform\ndef scaled(trip): return {{'fare': trip['fare'] * {factor}}}", cell_id)

    def add(self, amount):
        return f"trips.transform(lambda trip: {{'fare': trip['fare'] + {amount}}})\n"

    def test_an_edited_cell_replaces_its_steps_in_the_middle(self):
        self.scale(2, 'a')
        self.cell(self.add(1), 'b')
        self.cell(self.add(100), 'c')
        self.scale(10, 'a')
        self.assertEqual((self.printed, self.cell(FARES)), ('', '[111, 141]'))
        self.cell(self.add(2) + "trips.filter(lambda trip: trip['fare'] < 20)", 'b')
        self.assertEqual(self.cell(FARES), '[112]')
        self.cell(self.add(3), 'b')
        self.assertEqual(self.cell(FARES), '[113, 143]')
        self.cell('pass', 'a')
        self.assertEqual(self.cell(FARES), '[104, 107]')

    def test_a_step_whose_function_was_edited_in_another_cell_warns(self):
        for factor in (2, 3):
            self.cell(f"def raised(trip): return {{'fare': trip['fare'] * {factor}}}", 'a')
            if factor == 2:
                self.cell('trips.transform(raised)', 'b')
        self.cell(FARES)
        self.assertIn('earlier definition of raised()', self.printed)
        self.cell('trips.transform(raised)', 'b')
        self.assertEqual((self.cell(FARES), self.printed), ('[3, 12]', ''))

    def test_without_cell_ids_names_and_unchanged_cells_are_recognized(self):
        self.scale(2)
        for _ in range(2):
            self.cell(self.add(1))
        self.scale(10)
        self.assertIn('scaled replaces the earlier step', self.printed)
        self.assertEqual(self.cell(FARES), '[11, 41]')
        self.cell(self.add(5))
        self.assertIn('this transform() is added after', self.printed)
        self.assertEqual(self.cell(FARES), '[16, 46]')

    def test_one_cell_may_use_a_function_twice(self):
        for _ in range(2):
            self.cell("def twice(trip): return {'fare': trip['fare'] * 2}" + '\ntrips.transform(twice)' * 2)
            self.assertEqual(self.cell(FARES), '[4, 16]')

    def test_branches_aggregates_and_joins_follow_a_replaced_step(self):
        self.scale(2, 'a')
        self.cell('total = trips.branch()', 'b')
        for function in ('max', 'sum'):
            self.cell(f"result = total.aggregate({{'fare': agg.{function}('fare')}})", 'c')
        self.cell("zones = rainstorm.jsonl('zones.jsonl')", 'd')
        for field in ('id', 'name'):
            self.cell(f"@trips.join(zones, key='fare', other_key='id')\ndef named(t, z): return z['{field}']", 'e')
        self.scale(3, 'a')
        self.assertEqual(self.cell("result.collect([{'fare': 1}, {'fare': 4}])"), "[{'fare': 15}]")
        self.assertEqual(self.cell("trips.collect([{'fare': 1}], zones=[{'id': 3, 'name': 'Bay'}])"), "['Bay']")

    def test_a_window_that_has_lost_its_event_time_is_refused(self):
        given = "len(trips.collect([{'at': 1800000000}, {'at': 1800000100}]))"
        self.cell("trips.timed('when');", 'a')
        self.cell("trips.aggregate({'n': agg.count()}, every='1min');", 'b')
        self.cell("trips.filter(bool)\ntrips.timed('at');", 'a')
        self.assertEqual(self.cell(given), '2')
        self.cell('trips.filter(bool)', 'a')
        self.assertIn('run its cell again', self.cell(given))

    def test_a_cell_that_writes_and_runs_can_be_repeated(self):
        (self.folder / 'stops.txt').write_text('pier\n')
        self.cell("stops = rainstorm.lines('stops.txt')", 'a')
        for method in ('upper', 'title'):
            self.assertIsNone(self.cell(f"stops.transform(str.{method})\nstops.to('out.txt')\nrainstorm.run()", 'b'))
        self.assertEqual((self.folder / 'out.txt').read_text(), 'Pier\n')
        self.assertEqual((self.cell('stops.run()'), self.printed), (None, 'Pier\n'))

    def test_a_display_shows_escaped_results_and_changes_nothing(self):
        (self.folder / 'tags.csv').write_text('<i>\n<b>&\n<b>&\n')
        self.cell(
            "tags, seen, log = rainstorm.csv('tags.csv', header=True), set(), open('log.txt', 'w', buffering=1)\n"
            '@tags.filter\ndef fresh(row):\n    print(row, file=log)\n'
            '    return row[0] not in seen and not seen.add(row[0])\n'
            "tags.to('tags.jsonl')"
        )
        self.assertRegex(self.html, r'<b>tags</b>.*&rarr;.*<b>fresh</b>')
        self.assertRegex(self.html, r'<th>&lt;i&gt;</th>.*<td>&lt;b&gt;&amp;</td>.*1 of 1')
        self.assertEqual((self.cell('seen'), (self.folder / 'log.txt').read_text()), ('set()', ''))
        self.cell("tags.filter(lambda row: open('side.txt', 'w'))\ntags")
        self.assertIn('The steps write files', self.html)
        self.assertEqual([name for name in ('side.txt', 'tags.jsonl') if (self.folder / name).exists()], [])

    def test_a_display_reads_the_last_input_and_never_stdin(self):
        self.assertEqual(self.cell('trips'), '<Stream trips>')
        self.assertIn('Call collect() with an input for trips', self.html)
        self.cell("trips.collect([{'fare': n} for n in range(5000)])\ntrips")
        self.assertRegex(self.html, r'<td>9</td></tr></tbody>.*only the beginning of the input')
        self.cell("rainstorm.sql('SELECT max(fare) AS most FROM trips', trips=trips)")
        self.assertRegex(self.html, r'<th>most</th>.*<td>1000</td>')


if __name__ == '__main__':
    unittest.main()
