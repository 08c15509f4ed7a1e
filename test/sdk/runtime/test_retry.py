"""A retried record counts once at its own time, or fails again with the reason. It never affects other records."""

import json
import unittest
from contextlib import redirect_stderr
from io import StringIO
from unittest import mock

from channel import data_of, items_in, sections_in
from harness import opens_many_workers
from local_process import LocalProcess
from rainstorm.runtime import results
from rainstorm.runtime.clock import Clock
from rainstorm.runtime.windowed import Windowed

START = 1_800_000_000
PRELUDE = """import rainstorm
from rainstorm import agg
def price(record):
    return int(record['price'].strip('$') if FIXED else record['price'])
def parsed(record):
    return {**record, 'price': price(record)}
s = rainstorm.jsonl('in')
"""
TIMED = "s.timed('at', late='10s')\n"
PARSE = 's.transform(parsed)\n'
PROCESS = "@s.process(key='key')\ndef passed(record, state=0):\n    yield record\n    return 0\n"
SOURCE = {'name': 'in', 'records': {'format': 'lines'}, 'bounded': False}


def total(options):
    return f"s.aggregate({{'sum': agg.sum('price')}}, key='key', {options})\n"


class Job:
    """The parts of a job in a row. Each keyed part has two tasks, of which only `owner` has keys."""

    owner = 0

    def __init__(self, steps, is_parallel, has_splits=False):
        self.steps, self.has_splits = steps, has_splits
        self.plan = {'parallel': is_parallel, 'splitSources': ['s'] if has_splits else []}
        self.results, self.letters, self.late, self.logs, self.positions = [], [], 0, {}, {}
        self.load(False)

    def load(self, is_fixed):
        script = f"FIXED = {is_fixed}\n{PRELUDE}{self.steps}\ns.to('out')"
        self.parts = LocalProcess(script).ask({'kind': 'plan', **self.plan})[0][0]['parts']
        self.tasks = [(part, index) for part in self.parts for index in range(1 + (part['mode'] == 'keyed'))]
        self.processes = [LocalProcess(script) for _ in self.tasks]
        for task, ((part, _), process) in enumerate(zip(self.tasks, self.processes)):
            inputs = [{**SOURCE, 'source': name, 'splits': self.has_splits} for name in part['sources']]
            inputs += [{'part': self.tasks[one][0]['name']} for one in self.producers(part)]
            wanted = {'name': part['name'], 'plan': self.plan, 'outputs': part['outputs']}
            process.ask({'kind': 'open', 'state': part['stateful'], 'part': wanted, 'inputs': inputs, 'dataFormat': 4})
            for changes in self.logs.get(task, ()):
                process.ask({'kind': 'restore'}, changes)
            process.ask({'kind': 'confirm', 'last': True})

    def producers(self, part):
        edge = {'kind': 'part', 'name': part['name']}
        return [task for task, (one, _) in enumerate(self.tasks) if edge in one['outputs']]

    def feed(self, *records):
        """Each is seconds from the start, and a price."""
        lines = [json.dumps({'key': 'a', 'at': START + at, 'price': price}).encode() for at, price in records]
        notice = {'notice': {'opened': ['f'], 'split': 'f'}} if self.has_splits else {}
        self.send(0, lines, input=0, line=self.positions.get(0, 0), **notice)
        return self

    def retry(self, is_fixed=True):
        self.load(is_fixed)
        letters, self.letters = self.letters, []
        for task, letter, line in letters:
            if 'retry' in letter:
                self.send(task, [letter['retry'].encode()], retry=True)
            else:
                self.send(task, [letter['origin']['text'].encode() if 'origin' in letter else line], retried=True)
        return self

    def end(self):
        for task in range(len(self.tasks)):
            self.send(task, None)
        return self

    def send(self, task, lines, **tags):
        part, position = self.tasks[task][0], self.positions.get(task, 0)
        table = [self.owner] * 1024
        slots = {one['name']: {'tasks': 2, 'table': table} for one in self.parts if one['mode'] == 'keyed'}
        slots = {one['name']: slots[one['name']] for one in part['outputs'] if one['name'] in slots}
        head = {'kind': 'batch', 'records': len(lines), 'position': position} if lines else {'kind': 'end'}
        self.positions[task], done = position + len(lines or ()), 0
        data = data_of(lines or ())
        for answer, output in self.processes[task].ask({**head, **tags, 'slots': slots}, data):
            for letter in answer.get('failed', ()):
                self.letters.append((task, letter, letter['record'] is not None and lines[done + letter['record']]))
            done += answer.get('records', 0)
            self.late += sum(answer.get('late', {}).values())
            split = len(output) - answer.get('state', 0)
            if output[split:]:
                self.logs.setdefault(task, []).append(output[split:])
            self.pass_on(task, output[:split])

    def pass_on(self, task, data):
        outputs = self.tasks[task][0]['outputs']
        if outputs[0]['kind'] == 'sink':
            self.results += map(json.loads, data.splitlines())
            return
        for output, index, _, section in sections_in(data):
            [part] = [one for one in self.parts if one['name'] == outputs[output]['name']]
            source = len(part['sources']) + self.producers(part).index(task)
            self.send(self.tasks.index((part, index)), items_in(section), input=source)

    def sums(self):
        return [result['sum'] for result in self.results]

    def reasons(self):
        return [letter['reason'] for _, letter, _ in self.letters]


def windowed_jobs(window):
    """The same job with the failing step, and with steps that could lose a record's time, in each place."""
    twice = '@s.transform\ndef twice(record):\n    yield record\n    yield {**record, "price": "0"}\n'
    for steps in (
        PARSE + TIMED + total(window),
        TIMED + PARSE + total(window),
        PARSE + total(f"time='at', late='10s', {window}"),
        twice + PARSE + TIMED + total(window),
        PARSE + TIMED + PROCESS + total(window),
        TIMED + PARSE + PROCESS + total(window),
        TIMED + PROCESS + PARSE + total(window),
        PARSE + PROCESS + TIMED + total(window),
        PARSE + PROCESS + total(f"time='at', late='10s', {window}"),
        PARSE + TIMED + "s.unique('at', ttl='1d')\n" + total(window),
        PARSE + TIMED + 'o = s.branch()\no.filter(lambda r: False)\ns = rainstorm.union(s, o)\n' + total(window),
    ):
        for is_parallel, has_splits in (False, False), (False, True), (True, False), (True, True):
            if not (is_parallel and 'union' in steps):
                yield Job(steps, is_parallel, has_splits)


@opens_many_workers
class Windows(unittest.TestCase):
    def check(self, window, before, after, sums, reason=None):
        for job in windowed_jobs(window):
            with self.subTest(steps=job.steps, plan=job.plan):
                job.feed(*before).retry().feed(*after)
                self.assertEqual((job.end().sums(), job.late, len(job.letters)), (sums, 0, bool(reason)))
                self.assertIn(reason or '', ''.join(job.reasons()))

    def test_a_record_behind_the_watermark_counts_in_its_open_window(self):
        waiting = [(at, '1') for at in range(30, 50)]
        self.check("every='1min'", [(1, '$100'), *waiting], [(50, '1'), (70, '5')], [121, 5])

    def test_a_record_of_a_closed_window_stays_in_the_queue(self):
        self.check("every='1min'", [(1, '$100'), (2, '1'), (80, '5')], [(81, '5')], [1, 10], 'its window has closed')

    def test_a_record_counts_in_all_of_its_sliding_windows_or_in_none(self):
        for window in "every='1min', last='2min'", "every='1min', last='2min', zone='UTC'":
            self.check(window, [(1, '$100'), (2, '1'), (40, '5')], [(41, '5')], [111, 111])
            self.check(window, [(1, '$100'), (2, '1'), (80, '5')], [(81, '5')], [1, 11, 10], 'its window has closed')

    def test_a_record_joins_its_open_session_but_not_a_closed_one(self):
        self.check("gap='1min'", [(1, '$100'), (2, '1'), (40, '5')], [(41, '5')], [111])
        self.check("gap='1min'", [(1, '$100'), (2, '1'), (80, '5')], [(81, '5')], [1, 10], 'its window has closed')

    def test_a_record_between_a_closed_session_and_an_open_one_stays_in_the_queue(self):
        job = Job(PARSE + TIMED + total("gap='1min'"), True).feed((1, '1'), (50, '$100'), (80, '5'), (95, '5'))
        self.assertEqual((job.retry().end().sums(), len(job.letters)), ([1, 10], 1))

    def test_a_record_from_the_future_waits_and_makes_no_other_record_late(self):
        for options, sums in ('', [3, 100]), (", emit='each'", [1, 100, 3]):
            for is_parallel in False, True:
                job = Job(PARSE + total(f"time='at', late='10s', every='1min'{options}"), is_parallel)
                job.feed((1, '1'), (500, '$100')).retry().feed((2, '2')).end()
                self.assertEqual((job.sums(), job.late, job.letters), (sums, 0, []))

    def test_planted_bugs_are_detected(self):
        def outcome():
            job = Job(PARSE + PROCESS + TIMED + PROCESS + total("every='1min'"), True)
            job.feed((1, '$100'), (2, '1'), (80, '5')).retry().end()
            return job.sums(), job.late, len(job.letters)

        self.assertEqual(outcome(), ([1, 5], 0, 1))
        for owner, name, planted in (
            (Windowed, 'refuse_unless_allowed', lambda self: None),
            (results, 'own_times', lambda events, times: None),
            (Clock, '_take_retried', lambda self, chunk: None),
        ):
            with self.subTest(name), mock.patch.object(owner, name, planted), redirect_stderr(StringIO()):
                self.assertNotEqual(outcome(), ([1, 5], 0, 1))

    def test_a_record_that_stays_in_the_queue_is_refused_again_by_the_next_retry(self):
        for job in windowed_jobs("every='1min'"):
            job.feed((1, '$100'), (2, '1'), (80, '5')).retry().retry().end()
            self.assertEqual((job.sums(), len(job.letters)), ([1, 5], 1))


@opens_many_workers
class IdleSource(unittest.TestCase):
    """The results of two tasks are merged, and no input follows the retry."""

    RUNNING = "@s.process(key='key')\ndef running(r, n=0):\n    yield {'sum': n + price(r)}\n    return n + price(r)\n"
    MERGED = RUNNING + '@s.process(**TTL)\ndef merged(record, state=0):\n    yield record\n    return 0\n'

    def test_a_retried_record_passes_a_merge_after_the_earlier_results_of_its_key(self):
        timed = "s.timed('at', late='0s')\nTTL = {'ttl': '1d'}\n"
        for before in 'TTL = {}\n', timed, timed + 's.filter(price)\n':
            with self.subTest(before):
                job = Job(before + self.MERGED, True).feed((1, '1'), (2, '$100'), (3, '5')).retry()
                self.assertEqual(job.sums(), [1, 6, 106])
                self.assertEqual(job.feed((4, '1')).end().sums(), [1, 6, 106, 107])

    def test_a_retried_record_passes_a_union(self):
        other = "s.timed('at', late='0s')\no = s.branch()\no.filter(lambda r: False)\n"
        job = Job(other + self.RUNNING + 's = rainstorm.union(o, s)\n', False)
        self.assertEqual(job.feed((1, '1'), (2, '$100'), (3, '5')).retry().sums(), [1, 6, 106])


@opens_many_workers
class OtherSteps(unittest.TestCase):
    def test_a_join_by_time_returns_a_record_whose_matches_have_expired(self):
        steps = TIMED + 'o = s.branch()\n' + PARSE + "s.join(o, key='key', before='5s')(lambda a, b: a['price'])"
        job = Job(steps, False).feed((1, '$100'), (80, '5')).retry().retry().end()
        self.assertEqual((job.results, job.late), ([5], 0))
        self.assertRegex(''.join(job.reasons()), '^TooLateError: .* could match have expired$')

    def test_unique_returns_a_record_older_than_its_ttl_and_drops_no_newer_one_for_it(self):
        job = Job(PARSE + TIMED + "s.unique('price', ttl='30s')", False)
        job.feed((1, '$7'), (79, '5'), (80, '5')).retry()  # a single time in the future would move no watermark
        self.assertEqual([one['price'] for one in job.feed((81, '7')).end().results], [5, 7])
        self.assertRegex(''.join(job.reasons()), 'could duplicate have expired')

    def test_unique_returns_a_record_whose_original_may_have_expired(self):
        job = Job(PARSE + TIMED + "s.unique('price', ttl='100s')", False).feed((0, '7'), (90, '$7'), (160, '5'))
        self.assertEqual([one['price'] for one in job.retry().feed((161, '7')).end().results], [7, 5, 7])
        self.assertEqual(len(job.letters), 1)

    def test_unique_knows_when_the_task_began_that_it_has_taken_slots_from(self):
        steps = PARSE + TIMED + "s.unique('price', ttl='100s')"
        job = Job(steps, True).feed((0, '7'), (90, '$7'), (160, '5'))
        old, new = (task for task, (part, _) in enumerate(job.tasks) if part['mode'] == 'keyed')
        while (moved := job.processes[old].ask({'kind': 'release', 'shares': [list(range(1024))]})[0])[1]:
            job.logs.setdefault(new, []).append(moved[1][: len(moved[1]) - moved[0]['state']])
        job.owner = 1
        job.load(False)
        self.assertEqual([one['price'] for one in job.feed((161, '6'), (175, '4')).retry().end().results], [7, 5, 6, 4])
        self.assertRegex(''.join(job.reasons()), 'could duplicate have expired')

    def test_a_record_does_not_count_in_a_state_that_began_after_its_ttl(self):
        counted = "@s.process(ttl='100s')\ndef summed(r, n=0):\n"
        counted += "    yield {'sum': n + r['price']}\n    return n + r['price']"
        for steps in total("ttl='100s'"), counted:
            job = Job(PARSE + TIMED + steps, False).feed((0, '$7'), (500, '5'), (520, '0')).retry().end()
            self.assertEqual(job.sums()[-1], 5)
            self.assertRegex(''.join(job.reasons()), 'the state of its time has expired')

    def test_the_delay_of_a_timer_counts_from_the_time_of_the_retried_record(self):
        due = 'def due(timer, n):\n    yield [timer.at]\n    return 0\n'
        watch = "@s.process(key='price', on_timer=due)\ndef watch(r, n=0):\n"
        watch += "    yield rainstorm.timer('10min')\n    return 1"
        job = Job(PARSE + TIMED + due + watch, False).feed((0, '$7'), (300, '5')).retry().end()
        self.assertEqual(job.results, [['2027-01-15T08:10:00Z'], ['2027-01-15T08:15:00Z']])

    def test_a_step_that_changed_its_record_before_the_failure_gets_the_original(self):
        for change, nested in ("record['at'] *= 2", '(1,)'), ("record['nested'][0] *= 2", '[1]'):
            nest = f's.transform(lambda r: dict(r, at=1, nested={nested}))\n'
            double = f'@s.transform\ndef doubled(record):\n    {change}\n    return record\n'
            fold = f"@s.process(key='key')\ndef p(record, n=0):\n    {change}\n    yield parsed(record)\n    return 0\n"
            for steps in PROCESS + double + PARSE, PROCESS + fold:
                for is_parallel in False, True:
                    with self.subTest(steps=steps, is_parallel=is_parallel):
                        [result] = Job(nest + steps, is_parallel).feed((0, '$1')).retry().end().results
                        self.assertEqual(result['at'] + result['nested'][0], 3)

    def test_a_running_result_that_failed_in_a_later_step_is_retried_there(self):
        steps = "s.aggregate({'price': agg.last(lambda r: r['price'] + '')}, emit='each')\ns.transform(price)"
        job = Job(steps, False).feed((0, '$1'), (1, '$2'))
        self.assertEqual((job.retry().end().results, job.letters), ([1, 2], []))

    def test_a_timer_is_retried_only_on_the_state_that_it_failed_on(self):
        due = "def due(timer, text):\n    yield price({'price': text})\n    return ''\n"
        watch = "@s.process(on_timer=due)\ndef watch(r, text=''):\n    if r['price']:\n"
        steps = TIMED + due + watch + "        yield rainstorm.timer('20s')\n    return r['price'] or text\n"
        job = Job(steps, False).feed((1, '$7'), (50, ''), (61, '')).retry().end()
        self.assertEqual((job.results, job.letters), ([7], []))
        job = Job(steps, False).feed((1, '$7'), (50, '9'), (61, '')).retry().end()
        self.assertEqual(job.results, [9])
        self.assertRegex(''.join(job.reasons()), 'the state of its key has changed')

    def test_after_a_step_with_state_a_failure_loses_only_its_own_value(self):
        twice = "@s.transform\ndef twice(record):\n    yield {**record, 'price': '1'}\n    yield record\n"
        for steps in twice + "s.timed('at', late='0s')\n", TIMED + twice, PROCESS + twice:
            for is_parallel in False, True:
                job = Job(steps + 's.transform(price)', is_parallel).feed((1, '$7'), (2, '$8'), (30, '3'), (60, '0'))
                self.assertEqual(job.results[:4], [1, 1, 1, 3])
                self.assertEqual(sorted(job.retry().end().results), [0, 1, 1, 1, 1, 3, 7, 8])

    def test_a_sibling_that_waited_across_a_restart_is_not_retried_from_its_source_line(self):
        twice = "@s.transform\ndef twice(record):\n    yield {**record, 'price': '1'}\n    yield record\n"
        job = Job(twice + TIMED + PARSE + total("every='1h'"), False, has_splits=True).feed((1, '$100'))
        job.load(False)
        job.send(0, [b''], input=0, marker=True, notice={'ended': ['f'], 'opened': []})
        job.feed((60, '0'))
        self.assertEqual(job.retry().end().sums(), [102])

    def test_a_value_that_fails_again_still_names_its_source_record(self):
        twice = "@s.transform\ndef twice(record):\n    yield {**record, 'price': '1'}\n    yield record\n"
        line = json.dumps({'key': 'a', 'at': START, 'price': '$7'})
        origin = {'input': 0, 'line': 5, 'text': line, 'offsets': [[5, 'in/2', 40]]}
        for steps in PROCESS + twice, TIMED + twice:
            job = Job(steps + 's.transform(price)', False)
            job.send(0, [line.encode()], input=0, line=5, offsets=origin['offsets'])
            job.feed((30, '3'))
            for _ in range(2):
                [(_, letter, _)] = job.retry(is_fixed=False).letters
                self.assertEqual(letter['origin'], origin)
            self.assertEqual(sorted(job.retry().end().results), [1, 1, 3, 7])

    def test_a_record_from_another_task_names_its_source_position(self):
        prices = ['$1', 'skipped', '2', '$3', '4']
        lines = [json.dumps({'key': 'a', 'at': START + 6 * n, 'price': text}).encode() for n, text in enumerate(prices)]
        runs = [[5, 'in/2', 40], [7, 'in/0', 9], [9, 'in/1', 0]]
        sources = [{'input': 0, 'line': 5, 'offsets': runs[:1]}, {'input': 0, 'line': 8, 'offsets': runs[1:2]}]
        skip = "s.filter(lambda record: record['price'] != 'skipped')\n"
        for steps in skip, skip + TIMED:
            job = Job(steps + PROCESS + 's.transform(price)', True, has_splits=steps != skip)
            job.feed((0, '0'))
            job.send(0, lines, input=0, line=5, offsets=runs, notice={'split': 'f'})
            job.feed((60, '0'))
            for is_fixed in False, True:
                self.assertEqual([letter['source'] for _, letter, _ in job.letters], sources)
                job.retry(is_fixed)
            self.assertEqual(sum(job.end().results), 10)

    def test_a_retried_record_that_waits_for_the_watermark_keeps_its_position(self):
        job = Job(TIMED + PARSE + total("every='1h'"), False).feed((1, '1'))
        line = json.dumps({'key': 'a', 'at': START + 2, 'price': '$7'})
        job.send(0, [line.encode()], retried=True, line=5)
        [(_, letter, _)] = job.feed((30, '3')).letters
        self.assertEqual(letter['origin'], {'input': 0, 'line': 5, 'text': line})
        self.assertEqual(job.retry().end().sums(), [11])


if __name__ == '__main__':
    unittest.main()
