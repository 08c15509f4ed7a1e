"""Inference keeps its recorded outcomes, and judges a row alike in the sample and after it.

`recorded_types.jsonl` has what the scenarios gave before `sql/infer` replaced its predecessors. Change a line only to
correct a wrong result or to reword a message.
"""

import io
import json
import random
import re
import unittest
from contextlib import redirect_stderr
from itertools import product
from pathlib import Path
from unittest import mock

from query_task import Task
from rainstorm._errors import UnsupportedError
from rainstorm.runtime.query.binding import Binding
from rainstorm.sql.infer import profiles
from rainstorm.sql.infer.choose.candidates import RULES
from rainstorm.sql.infer.profiles import Profile, Reading, Value, merge
from rainstorm.sql.read.rejections import Rejection
from soak import scaled
from type_scenarios import MIXES, Scenario, ScenarioTask, outcome, random_scenario, run

ROOT = Path(__file__).resolve().parents[3]
# The manual says that the sample alone decides these: its counts, and the fields that it has.
DECIDED_BY_SAMPLE = ('map', 'comma among words', 'new column', 'new member', 'first object')


class Recorded(unittest.TestCase):
    def test_types_rows_dead_letters_and_warnings_are_as_recorded(self):
        lines = Path(__file__).with_name('recorded_types.jsonl').read_text().splitlines()
        mixes = set()
        for fields, expected in map(json.loads, lines):
            scenario = Scenario(*fields)
            mixes.update(mix for mix, _ in scenario.uses)
            with self.subTest(str(scenario)):
                self.assertEqual(outcome(scenario), expected)
        self.assertEqual(mixes, set(MIXES))

    def test_the_wording_of_a_rejection_changes_no_type(self):
        with mock.patch.object(Rejection, 'message', return_value='other words'):
            task = Task('SELECT sum(v) AS r FROM t', [{'v': 1}]).send([{'v': 1}, {'v': 0.5}, {'v': 'ERR'}])
        self.assertEqual((task.results, task.failed), ([("{'r': 1.5}", 1)], 1))

    def test_a_binding_survives_being_stored(self):
        sample = [{'v': 1, 'w': 'a', 'o': {}, 'e': None}, {'v': 'ERR', 'w': 7, 'o': {}, 'e': None}]
        binding = Task('SELECT sum(v), sum(o.x) FROM t', sample).send([{'v': 0.5}]).binding
        (before,), (after,) = binding.schemas, Binding.decode(binding.encode()).schemas
        for name in ('kinds', 'guessed', 'plain', 'doubts', 'empty', 'orders', 'profiles', 'earlier'):
            self.assertTrue(getattr(before.types, name), name)
            self.assertEqual(getattr(after.types, name), getattr(before.types, name), name)


def result(scenario, sample, later):
    """None if the job fails."""
    try:
        with redirect_stderr(io.StringIO()):
            task = run(scenario, sample, [later] if later else [])
    except UnsupportedError:
        return None
    return task.binding.plan.inputs[0].columns, task.results, task.failed


def starts_with(scenario, sample):
    try:
        ScenarioTask(scenario, sample, ())
    except UnsupportedError:
        return False
    return True


class MovedRows(unittest.TestCase):
    def test_a_job_that_can_read_its_input_again_ends_alike_wherever_the_sample_ends(self):
        compared = 0
        for seed, mix in product(range(scaled(1, 12)), sorted(MIXES.keys() - DECIDED_BY_SAMPLE)):
            dice = random.Random(f'{seed} {mix} rows')
            scenario = random_scenario(seed, mix)._replace(source=dice.choice(['bounded', 'followed']), sink='jsonl')
            if mix.startswith('first'):  # other uses may give an empty path the type that they need
                scenario = scenario._replace(uses=((mix, dice.choice(['@', 'count(@)'])),))
            rest = scenario.rows('odd') + scenario.rows('usual')
            dice.shuffle(rest)
            last_odd = max(map(rest.index, scenario.rows('odd')))
            boundary = dice.randint(0, last_odd)
            sample = scenario.rows('usual') + rest[:boundary]
            later = rest[boundary:]
            with self.subTest(str(scenario), sample=sample, later=later):
                moved = result(scenario, sample, later)
                if moved or starts_with(scenario, sample):
                    self.assertEqual(moved, result(scenario, sample + later, []))
                    compared += moved is not None
        self.assertGreater(compared, len(MIXES) // 2)


class Model(unittest.TestCase):
    def test_merging_is_associative_commutative_and_idempotent(self):
        dice = random.Random(0)

        def some(*members):
            return frozenset(member for member in members if dice.random() < 0.5)

        def random_profile():
            values = some(Value(profiles.MISFIT, 1, '2.5'), Value(profiles.NUMBER, 2, '9'))
            readings = some(Reading(0, profiles.MISFIT, 'int64'), Reading(1, profiles.MISFIT, 'double'))
            return Profile(some(profiles.TEXT, profiles.WORD), values, readings, some(1, 2), dice.choice([None, 0, 7]))

        for _ in range(200):
            a, b, c = ({key: random_profile() for key in sorted(some('v', 'w'))} for _ in range(3))
            self.assertEqual(merge(merge(a, b), c), merge(a, merge(b, c)))
            self.assertEqual(merge(a, b), merge(b, a))
            self.assertEqual(merge(a, a), a)

    def test_only_choose_and_the_adapter_create_a_column_type(self):
        package = ROOT / 'operators/rainstorm'
        creators = [path for path in package.rglob('*.py') if 'ColumnType(' in path.read_text('utf-8')]
        homes = {path.relative_to(package).parts[:3] for path in creators}
        self.assertEqual(homes, {('sql', 'infer', 'choose'), ('sql', 'infer', 'stored.py')})

    def test_the_manual_has_a_row_for_each_rule(self):
        manual = (ROOT / 'src/manual/column-types.md').read_text('utf-8')
        self.assertLessEqual({rule.name for rule in RULES}, set(re.findall(r'^\| `([a-z ]+)` \|', manual, re.M)))


if __name__ == '__main__':
    unittest.main()
