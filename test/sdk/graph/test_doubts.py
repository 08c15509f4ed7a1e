"""A function raises a doubt if it may change a variable. The watch, which sees real changes, is the oracle."""

from __future__ import annotations

import sys
import unittest
from importlib.util import module_from_spec, spec_from_file_location
from pathlib import Path
from tempfile import TemporaryDirectory
from types import ModuleType
from unittest import mock

from harness import graph_of
from rainstorm.graph.doubts import Doubts
from rainstorm.graph.readers import doubts_by_source
from rainstorm.variables.unwatched import UNWATCHED
from rainstorm.variables.watch import Watch

IMPORTS = """
import collections, dataclasses, enum, functools, itertools, json, logging, random, re, sys, typing
from datetime import datetime, timezone
import random as chance
import rainstorm
"""

# The variable that the doubt names, and a script whose `step` changes it.
CHANGING = [
    ('n', 'n = 0\ndef step(x):\n global n\n n += 1'),
    ('table', 'table = None\ndef load():\n global table\n table = {}\ndef step(x): load()'),
    ('memo', 'memo = {}\ndef step(x): memo[x] = 1'),
    ('memo', 'memo = {}\ndef put(cache, x): cache[x] = 1\ndef step(x): put(memo, x)'),
    ('memo', 'memo = {}\ndef step(x):\n alias = memo\n alias[x] = 1'),
    ('memo', 'memo = {}\ndef step(x): (memo or memo)[x] = 1'),
    ('seen', 'def step(x, seen=set()): seen.add(x)'),
    ('seen', 'def step(x, *, seen=[]): seen += [x]'),
    ('add', 'add = set().add\nkept = add.__self__\ndef step(x): add(x)'),
    ('counts', 'counts = collections.defaultdict(int)\ndef step(x): return counts[x]'),
    ('groups', "groups = {'a': []}\ndef step(x): groups['a'].append(x)"),
    ('groups', "groups = {'a': []}\ndef step(x): groups.get('a').append(x)"),
    ('groups', 'groups = ([], [])\ndef step(x):\n for group in groups: group.append(x)'),
    ('groups', 'groups = [[], []]\ndef step(x): groups[:1][0].append(x)'),
    ('ids', 'ids = itertools.count()\ndef step(x): return next(ids)'),
    ('n', 'def make():\n n = 0\n def step(x):\n  nonlocal n\n  n += 1\n return step\nstep = make()'),
    ('step', 'def step(x): step.calls += 1\nstep.calls = 0'),
    ('step', 'def step(x): step.memo[x] = 1\nstep.memo = {}'),
    ('Stats', 'class Stats: n = 0\ndef step(x): Stats.n += 1'),
    ('Row.all', 'class Row:\n all = []\n def __init__(self): self.all.append(1)\ndef step(x): Row()'),
    ('n', 'class Row:\n n = 0\n def __init__(self): type(self).n += 1\ndef step(x): Row()'),
    ('cls', 'class Row:\n n = 0\n @classmethod\n def add(cls): cls.n += 1\ndef step(x): Row.add()'),
    ('self', 'class Count:\n def add(self): self.n = 1\ncount = Count()\ndef step(x): count.add()'),
    ('self', 'class Count:\n def add(self, x): self.n = 1\ncount = Count()\nstep = count.add'),
    ('step', 'class Count:\n def __call__(self, x): self.n = 1\nstep = Count()'),
    ('step', 'seen = []\nstep = functools.partial(list.append, seen)'),
    ('seen', "seen = []\nRULES = {'a': lambda x: seen.append(x)}\ndef step(x): RULES['a'](x)"),
    ('seen', 'seen = []\n@functools.lru_cache\ndef step(x): seen.append(x)'),
    ('any variable, through globals()', "def step(x): globals()['n'] = 1"),
    ('any variable, through modules', "def step(x): sys.modules[__name__].n = 1"),
]

# The watch cannot see these changes, but results would depend on the number of processes.
UNSEEN = [
    ('chance', 'def step(x): return chance.random()'),
    ('dice', 'dice = random.Random(1)\ndef step(x): return dice.random()'),
    ('pick', 'pick = random.choice\ndef step(x): return pick(x)'),
    ('helpers_of_the_job', 'def step(x):\n import helpers_of_the_job'),
]

STATELESS = [
    "LINE = re.compile('a')\ndef step(x): return LINE.match(x), json.dumps(x), datetime.now(timezone.utc)",
    "RATES = {'a': 1.5}\ndef step(x): return RATES[x] * RATES.get(x, 1) * len(RATES)",
    "USERS = {'a': {'tags': ['b']}}\ndef step(x): return USERS[x]['tags'][0], 'b' in USERS.get(x)['tags']",
    "WORDS = {'a'}\ndef step(x): return x not in WORDS or any(word in x for word in WORDS)",
    "FIELDS = ['a']\ndef step(x): return dict(zip(FIELDS, x.split()))",
    "RULES = {'a': lambda x: x + x}\ndef step(x): return RULES[x](x)",
    'def step(x):\n found = []\n found.append(x)\n return found',
    'def step(x, depth=2): return depth and step(x, depth - 1)',
    'def step(x):\n n = 0\n def add():\n  nonlocal n\n  n += 1\n add()',
    'memo = rainstorm.unwatched({})\ndef step(x): memo[x] = 1',
    'rainstorm.unwatched(chance)\ndef step(x): return chance.random()',
    '@functools.lru_cache\ndef upper(x): return x.upper()\ndef step(x): return upper(x)',
    '@dataclasses.dataclass\nclass Row:\n a: str\n b: int = 0\ndef step(x):\n row = Row(x)\n row.b += 1',
    'class Row(typing.NamedTuple):\n a: str\ndef step(x): return Row(x)',
    "class Kind(enum.Enum):\n A = 'a'\ndef step(x): return Kind(x) is Kind.A",
    'class Limits:\n def __init__(self): self.top = 3\n def fit(self, x): return len(x) < self.top\n'
    'limits = Limits()\ndef step(x): return limits.fit(x), limits.top',
    "log = logging.getLogger('job')\ndef step(x):\n import math\n log.debug(x, math.pi)",
]


class Doubting(unittest.TestCase):
    def setUp(self) -> None:
        unwatched = mock.patch.dict(UNWATCHED)
        unwatched.start()
        self.addCleanup(unwatched.stop)

    def load(self, script: str) -> ModuleType:
        folder = TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        path = Path(folder.name, 'doubted.py')
        path.write_text(IMPORTS + script)
        spec = spec_from_file_location('doubted', path)
        assert spec is not None and spec.loader is not None
        module = sys.modules['doubted'] = module_from_spec(spec)
        self.addCleanup(sys.modules.pop, 'doubted', None)
        spec.loader.exec_module(module)
        return module

    def judge(self, script: str) -> tuple[str | None, bool]:
        """The doubt about `step`, and whether a call really changes a variable."""
        step = self.load(script).step
        doubt = Doubts().of(step, 'step')
        watch = Watch([step])
        step('a')
        return doubt, bool(watch.check())

    def test_a_step_that_changes_a_variable_raises_a_doubt(self) -> None:
        for variable, script in CHANGING:
            with self.subTest(script):
                self.assertEqual(self.judge(script), (variable, True))

    def test_so_does_state_that_the_watch_cannot_see(self) -> None:
        for variable, script in UNSEEN:
            with self.subTest(script):
                self.assertEqual(Doubts().of(self.load(script).step, 'step'), variable)

    def test_a_step_that_only_reads_raises_none(self) -> None:
        for script in STATELESS:
            with self.subTest(script):
                self.assertEqual(self.judge(script), (None, False))

    def test_only_what_runs_before_a_key_counts(self) -> None:
        module = self.load('note = [].append\ndef step(x, _=None): return note(x)\ndef plain(x, _=0): pass')

        def doubts(declare: str) -> list[tuple[str, str]]:
            stream = module.rainstorm.jsonl()
            eval(declare, vars(module), {'stream': stream})
            return list(doubts_by_source(graph_of(stream)).values())

        self.assertEqual(doubts('stream.transform(step)'), [('step', 'note')])
        self.assertEqual(doubts('stream.aggregate(plain, key=step)'), [('plain', 'note')])
        self.assertEqual(doubts("stream.aggregate(plain, key='k', time=step, every='1s')"), [('plain', 'note')])
        self.assertEqual(doubts("stream.aggregate(step, key='k')"), [])
        self.assertEqual(doubts("stream.aggregate(plain, key='k'), stream.transform(step)"), [])


if __name__ == '__main__':
    unittest.main()
