"""Generated streams give the same results, failures and side effects whether their steps are inlined or called.

A failure names its seed. `INLINED_SEEDS=5000 python3 test_inlined_property.py` tries more of them.
"""
import builtins
import os
import tempfile
import unittest
import warnings
from collections import Counter
from pathlib import Path
from random import Random
from traceback import format_exception
from unittest import mock

from harness import Pipeline
from rainstorm._batch import lines_in
from rainstorm._report import Place, cause_of
from soak import scaled

SEEDS = int(os.environ.get('INLINED_SEEDS', scaled(60, 200)))
LINES = ['a,1,x', 'b,2', ' a  b c ', '', '7', 'a,3,,', 'é,-1,y,z', 'b,0', '12', ',']

HEAD = '''
import rainstorm
from collections import defaultdict
effects = []

class Spy:
    """A record whose every use is a side effect, and sometimes an error."""
    def __init__(self, text):
        self.text = text
    def __repr__(self):
        return f'Spy({self.text!r})'
    def note(self, what, result):
        effects.append((what, self.text))
        if len(effects) % 7 == 0:
            raise LookupError(what)
        return result
    size = property(lambda self: self.note('size', self.text.__len__()))
    get = lambda self, key, default=None: self.note('get', default)
    copy = lambda self: self.note('copy', self)
    split = lambda self, *how: self.note(('split', how), self.text.split(*how))
    __bool__ = lambda self: self.note('bool', 'a' in self.text)
    __getitem__ = lambda self, at: self.note(('item', at), self.text)
    __iter__ = lambda self: self.note('iter', iter(self.text))
    __add__ = __radd__ = __lt__ = lambda self, other: self.note('operator', self)

class Letters:
    """A record that can be read only once."""
    def __init__(self, text):
        self.rest = [*text]
    def __repr__(self):
        return f'Letters({self.rest})'
    def __iter__(self):
        while self.rest:
            yield self.rest.pop()

class Replacement:
    def __repr__(self):
        return 'replacement'
    def __call__(self, *arguments):
        effects.append(('replacement', repr(arguments)))
        return 2

replacement = Replacement()
N, TABLE, SEEN = 2, {'a': 10, 'b': 0}, defaultdict(int)
rows = rainstorm.lines()
'''
# Built-ins of the expressions and of the loop, the loop's variables, and ordinary globals.
BUILT_INS = ['len', 'int', 'str', 'sorted', 'Exception', 'TypeError']
VARIABLES = ['r', 'k', 's', 'w1', 'v0', 'e0', 'n0', 'put', 'records', 'failed', 'error', 'state', 'get']
NAMES = [*BUILT_INS, *VARIABLES, 'N', 'TABLE']
VALUES = ['3', "'a'", 'None', 'replacement', 'defaultdict(float)']

# By the kind of the record `x`.
READS = {
    'text': ['x', 'x[0]', 'x[-1]', 'x[1:]', "x.split(',')[0]", "x.split(',')[1]", "x.split(',')[-1]",
             "x.split(',')[-2]", "x.split(',', 1)[1]", 'x.split()[1]', 'x.split(None)[2]', "x.split(',')[True]",
             "x.split(',')[1:]", "x.split('')[0]", "x.split(sep=',')[2]", "x.split(',')[0].split()[0]"],
    'dict': ['x', "x['a']", "x['a']", "x['b']", "x['b']", "x['c']", "x.get('a')", 'x.a', "{**x, 'a': 1}"],
    'result': ["x['fold']", "x['fold']", "x['a']", 'x', 'x.fold'],
    'spy': ['x', 'x.size', "x.get('a')", 'x.copy()', "x.split(',')[1]", 'x[0]', 'sorted(x)'],
    'iterator': ['list(x)', 'max(x)', 'sum(x)', "''.join(x)"],
    'any': ['x'],
}
FORMS = ['({} and {})', '({} or {})', '(not {})', '({} if {} else {})', '({} == {})', '({} < {} < {})', '({} + {})',
         'len({})', 'abs({})', 'int({})', 'str({})', '[{}, {}]', 'TABLE[{}]', 'TABLE.get({}, {})',
         'SEEN[{}]', '({} in TABLE)', '(6 // {})', 'f"{{str({})}}!"', '({}\n        or {})']
# The state occurs once and is never quoted, so it grows at most linearly.
FOLDS = ['{}', 's + {}', 's or {}', '[s, {}]']
# Steps that are always called: those that make a kind of record, and those that change something.
MAKERS = {'spy': "Spy(x if type(x) is type('') else 'a,b')", 'iterator': "Letters('abc')"}
CHANGES = ['x.update(a=effects.__len__()) or x if isinstance(x, dict) else x',
           "globals().update(N=effects.__len__()) or effects.append('rebound') or x"]


class Generator:
    def __init__(self, seed):
        self.random = Random(seed)
        self.shadowed = self.random.sample(NAMES, self.random.randrange(3))
        self.kind = 'text'

    def expression(self, depth=2):
        choose = self.random.choice
        if depth == 0 or self.random.random() < 0.35:
            others = ['1', "'a'", 'N', *self.shadowed]
            return choose(READS[self.kind] if self.random.random() < 0.75 else others)
        form = choose(FORMS)
        parts = [self.expression(0 if form.startswith('f') else depth - 1) for _ in range(form.count('{}'))]
        return form.format(*parts)

    def step(self, name):
        what = self.random.choice(['filter', 'filter', 'transform', 'fields', 'fields', 'called', 'spy', 'iterator'])
        if what == 'filter':
            return f'@rows.filter\ndef {name}(x):\n    return {self.expression()}\n'
        if what == 'fields':
            gap = self.random.choice([' ', '\n        '])
            body, kind = f"{{'b': {self.expression()},{gap}'a': {self.expression(1)}}}", 'dict'
        elif what == 'transform':
            body, kind = self.expression(), 'any'
        elif what == 'called':
            body, kind = self.random.choice(CHANGES), self.kind
        else:
            body, kind = MAKERS[what], what
        self.kind = kind
        return f'@rows.transform\ndef {name}(x):\n    return {body}\n'

    def aggregate(self):
        key = self.random.choice(['None', 'a', 'a', "'a'" if self.kind == 'dict' else 'None'])
        emit = self.random.choice(['each', 'each', 'end'])
        text = (f'def a(x):\n    return str({self.expression(1)})\n'
                f"@rows.aggregate(key={key}{', emit=' + repr(emit) if emit == 'each' else ''})\n"
                f"def fold(x, s=0):\n    return {self.random.choice(FOLDS).format(self.expression())}\n")
        self.kind = 'result'
        return text

    def rebinding(self):
        """Statements that give the shadowed names a new value."""
        names = [name for name in self.shadowed if self.random.random() < 0.6]
        return ''.join(f'{name} = {self.random.choice(VALUES)}\n' for name in names)

    def script(self):
        steps = [self.step(f'before{place}') for place in range(self.random.randrange(1, 3))]
        if self.random.random() < 0.5:
            steps += [self.aggregate(), *(self.step(f'after{place}') for place in range(self.random.randrange(3)))]
        return HEAD + self.rebinding() + ''.join(steps)


def outcome(path, seed, is_inlined):
    """Everything that can be observed of the stream of `seed`, and whether an expression was inlined."""
    generator = Generator(seed)
    script = generator.script()
    path.write_text(script, 'utf-8')
    names = {'__name__': 'stream'}
    exec(compile(script, path, 'exec', dont_inherit=True), names)
    seen = []

    def failed(failure):
        error, place = failure.error, Place(failure)
        trace = ''.join(format_exception(type(error), error, place.frames))
        seen.append((repr(failure.record), failure.line, place.role, place.function, cause_of(failure), trace))

    chain = Pipeline(names['rows'], failed, is_counted=seed % 2 == 0)
    text = ''.join(line + '\n' for line in LINES)
    with mock.patch('rainstorm.runtime.runner.MANY_RECORDS', 0 if is_inlined else 1 << 30):
        seen += map(repr, chain.take(lines_in(text)))
        exec(generator.rebinding(), names)
        seen += map(repr, chain.take(lines_in(text)))
        with mock.patch.object(builtins, 'abs', names['replacement']):
            seen += map(repr, chain.take(lines_in(text)))
        seen += map(repr, chain.finish())
    observed = seen, list(chain.context.counts.values()), names['effects'], repr(names['SEEN']), repr(names['TABLE'])
    return observed, bool(chain.context.inliner and chain.context.inliner.calls)


class InlinedProperty(unittest.TestCase):
    maxDiff = None

    def test_inlined_steps_behave_like_called_ones(self):
        totals = Counter()
        with tempfile.TemporaryDirectory() as folder, warnings.catch_warnings():
            warnings.simplefilter('ignore')
            for seed in range(SEEDS):
                path = Path(folder) / f'stream{seed}.py'
                called, _ = outcome(path, seed, False)
                inlined, has_inlined = outcome(path, seed, True)
                self.assertEqual(inlined, called, f'seed {seed}:\n{path.read_text("utf-8")[len(HEAD):]}')
                if has_inlined:
                    totals.update({type(one) for one in called[0]} | {'effects' if called[2] else 'pure'})
        # The inlined streams have failures, results and side effects.
        for kind in (tuple, str, 'effects', 'pure'):
            self.assertGreater(totals[kind], SEEDS // 10, kind)


if __name__ == '__main__':
    unittest.main()
