"""Seeded jobs for property tests: a script with a random graph, its input files, and what the model expects.

`python3 random_graphs.py SEED FOLDER` writes a job's files, and `python3 random_graphs.py SEED FOLDER RESULTS` compares
the sinks in FOLDER with the model; RESULTS is `serial` or `parallel`.

Every record has the keys `k` (sometimes None) and `j`, a time `at` and a value `v`. Each function mixes all that it
sees into `v`, so a wrong order or state anywhere changes the results. `by` names the last keyed step and its key,
within which a parallel job must keep the order. There are few keys and times, so that ties are common.
"""
import json
import random
import sys
from collections import defaultdict
from pathlib import Path

from graph_model import Model

START = 1_800_000_000
PRELUDE = f'''from zlib import crc32

import rainstorm


class Rejected(Exception):
    pass


def mix(*values):
    return crc32(repr(values).encode())


def made(by, *values):
    v = mix(*values)
    return {{'k': v % 5 or None, 'j': v // 5 % 2, 'at': {START} + v // 10 % 30, 'v': v, 'by': by}}

'''
KEYS = {"'k'": "{0}['k']", "'j'": "{0}['j']", "['j', 'by']": "({0}['j'], {0}['by'])",
        "lambda r: r['v'] % 7": "{0}['v'] % 7"}
MAX_RECORDS = 400  # of one stream; the model takes quadratic time


class Stream:
    def __init__(self, name, is_timed=False, splits=1):
        self.name, self.is_timed, self.splits = name, is_timed, splits


class Job:
    """`script` reads `files` and should write `expected`; the order of the sinks in `unordered` is not specified."""

    def __init__(self, seed):
        self.seed, self.random = seed, random.Random(seed)
        while True:
            self.build()
            model = Model(self.files)
            if self.evaluate(model):
                break
        self.expected, self.failures = model.sinks, model.failures

    def build(self):
        self.files, self.blocks, self.streams, self.unordered, self.names = {}, [], [], set(), 0
        for _ in range(self.pick(1, 1, 2, 2, 3)):
            self.source()
        steps = [self.stateless, self.branch, self.union, self.timed, self.unique, self.sink, self.shorthand,
                 *[self.aggregate, self.process, self.join] * 3]
        for _ in range(self.random.randint(1, 7)):
            self.pick(*steps)(self.pick(*self.streams))
        for stream in self.streams:
            self.sink(stream)
        self.script = PRELUDE + '\n' + '\n'.join(self.blocks) + '\nrainstorm.run()\n'

    def evaluate(self, model):
        """Runs the script against the model; false if joins make it too large."""
        names = {'rainstorm': model}
        exec(PRELUDE.replace('import rainstorm', ''), names)
        for block in self.blocks:
            exec(block, names)
            if any(len(names[stream.name].items) > MAX_RECORDS for stream in self.streams if stream.name in names):
                return False
        return True

    def differences(self, sinks, is_parallel):
        """Describes each sink whose records are not those of the model."""
        for path, expected in self.expected.items():
            if path in self.unordered:
                wanted, found = (sorted(map(repr, records)) for records in (expected, sinks[path]))
            else:
                wanted, found = (per_key(records) if is_parallel else records for records in (expected, sinks[path]))
            if wanted != found:
                at = next(i for i, pair in enumerate(zip([*wanted, None], [*found, None])) if pair[0] != pair[1])
                kind = 'order' if sorted(map(repr, wanted)) == sorted(map(repr, found)) else 'records'
                yield (f'{path} has the wrong {kind}: {len(found)} records for {len(wanted)}; from record {at}, '
                       f'expected {wanted[at:at + 2]}, found {found[at:at + 2]}')

    def write(self, folder):
        for name, text in {**self.files, 'job.py': self.script}.items():
            Path(folder, name).write_text(text)

    def sinks_in(self, folder):
        return {path: [json.loads(line) for line in Path(folder, path).read_text().splitlines()]
                for path in self.expected}

    def pick(self, *choices):
        return self.random.choice(choices)

    def name(self, kind):
        self.names += 1
        return f'{kind}{self.names}'

    def add(self, *lines):
        self.blocks.append(''.join(line + '\n' for line in lines if line))

    def new(self, expression, is_timed, splits):
        stream = Stream(self.name('s'), is_timed, splits)
        self.add(f'{stream.name} = {expression}')
        self.streams.append(stream)
        return stream

    def sometimes_fails(self, value):
        return self.pick('', '', f'    if {value} % 11 == 0: raise Rejected')

    def source(self):
        name, files = self.name('in'), self.pick(1, 1, 2, 4)
        for number in range(files):
            now, disorder, lines = START + self.pick(0, 0, 5, 30), self.pick(0, 2, 6), []
            for _ in range(self.pick(0, 3, 15, 15, 40, 40) // self.pick(1, files)):
                now += self.pick(0, 0, 0, 1, 1, 1, 2, 7)
                lines.append({'k': self.pick(None, 1, 1, 2, 3, 4), 'j': self.pick(0, 1),
                              'at': now - self.random.randint(0, disorder), 'v': self.random.randrange(10**6),
                              'by': name})
            self.files[f'{name}-{number}.jsonl'] = ''.join(json.dumps(line) + '\n' for line in lines)
        stream = self.new(f"rainstorm.jsonl('{name}-{'*' if files > 1 else 0}.jsonl')", False, files)
        if self.pick(True, False, False):
            self.stateless(stream)
        if self.random.random() < 0.75:
            self.timed(stream)
        elif self.pick(True, False):
            self.shorthand(stream)
        elif files > 1:
            stream.splits = None

    def timed(self, stream):
        """`splits` is None where the specification does not say which records share a watermark."""
        if stream.is_timed or stream.splits is None:
            return
        self.add(f"{stream.name}.timed('at', late='{self.pick(0, 1, 3, 10)}s')")
        stream.is_timed = True
        if self.pick(True, False):
            path = f"{self.name('late')}.jsonl"
            self.add(f"{stream.name}.late().to('{path}')")
            if stream.splits > 1:
                self.unordered.add(path)

    def sink(self, stream):
        self.add(f"{stream.name}.to('{self.name('out')}.jsonl')")

    def branch(self, stream):
        self.stateless(self.new(f'{stream.name}.branch()', stream.is_timed, stream.splits))

    def union(self, stream):
        others = [other for other in self.streams if other.is_timed == stream.is_timed and other is not stream]
        if others:
            united = [stream, *self.random.sample(others, self.pick(1, min(2, len(others))))]
            self.new(f"rainstorm.union({', '.join(each.name for each in united)})", stream.is_timed, None)

    def stateless(self, stream):
        name = self.name('f')
        decorator, *body = self.pick(
            ('filter', f"    return mix(r['v'], '{name}') % 4 > 0"),
            ('transform', self.sometimes_fails("r['v']"), f"    r['v'] = mix(r['v'], '{name}')", '    return r'),
            ('transform', "    for copy in range(r['v'] % 3):", "        yield {**r, 'v': mix(r['v'], copy)}"),
            ('batch(size=3)', "    return [{**each, 'v': mix(each['v'])} for each in r]"),
            ('batch', "    return [each for each in r if each['v'] % 5]"))
        self.add(f'@{stream.name}.{decorator}', f'def {name}(r):', *body)

    def unique(self, stream):
        name, key = self.name('u'), self.pick(*KEYS)
        ttl = self.pick('', ", ttl='2s'", ", ttl='5s'") if stream.is_timed else ''
        self.add(f'{stream.name}.unique({key}{ttl})', f'@{stream.name}.transform',
                 f"def {name}(r): return {{**r, 'by': '{name} %s' % ({KEYS[key].format('r')},)}}")

    def window(self):
        return self.pick("every='1s'", "every='4s'", "last='6s', every='2s'", "last='5s', every='3s'")

    def fold(self, stream, options, body):
        name = self.name('a')
        key = self.pick(None, *KEYS)
        options = ', '.join(option for option in (key and f'key={key}', *options) if option)
        fields = f"[r[field] for field in r if field not in ('start', 'end', '{name}')]"
        self.add(f'@{stream.name}.aggregate({options})', f'def {name}{body}', f'@{stream.name}.transform',
                 f"def {name}_result(r): return made('{name} %s' % {fields}, r)")

    def aggregate(self, stream):
        window = self.pick('', self.window(), self.window(), "gap='2s'", "gap='5s'") if stream.is_timed else ''
        emit = self.pick('', '', "emit='each'")
        self.fold(stream, [window, emit], self.pick("(r, state=0): return mix(state, r['v'])",
                                                    "(r, state=[]): state.append(r['v']); return state"))
        if not window and not emit:
            stream.is_timed, stream.splits = False, 1
        elif not stream.is_timed and stream.splits != 1:
            stream.splits = None

    def shorthand(self, stream):
        """Windows on an untimed stream. The order of folding is specified only if no record is later than `late`."""
        if stream.is_timed or stream.splits is None:
            return
        copy = self.new(f'{stream.name}.branch()', False, None) if stream.splits == 1 else stream
        late = self.pick(0, 2, 200)
        window = self.pick(self.window(), "gap='3s'") if late == 200 else self.window()
        body = "mix(state, r['v'])" if late == 200 else "state + r['v']"
        self.fold(copy, ["time='at'", f"late='{late}s'", window], f'(r, state=0): return {body}')
        path = f"{self.name('windows')}.jsonl"
        self.add(f"{copy.name}.to('{path}')")
        self.unordered.add(path)
        self.streams.remove(copy)
        if not self.streams:
            self.source()

    def process(self, stream):
        name, key = self.name('p'), self.pick(*KEYS)
        options, timers = f'key={key}', []
        if stream.is_timed and self.pick(True, True, False):
            options += f', on_timer={name}_timer'
            self.add(f'def {name}_timer(timer, state):',
                     '    v = mix(state, timer.name, timer.at, timer.ended)',
                     f"    yield made('{name} %s' % (timer.key,), v)",
                     "    if timer.name == 'again' and v % 3:",
                     f"        yield rainstorm.timer('{self.pick(1, 2)}s', name='again')",
                     self.sometimes_fails('v'),
                     '    return [v] if v % 4 else []')
            choices = ["'0s'", "'3s'", 'None', "'2s', name='again'", "'5s', name='other'", "None, name='again'",
                       "r['at'] + 2", f"{START + 20}, name='other'"]
            timers = [f'    if v // {10**place} % 10 < 4: yield rainstorm.timer({choice})'
                      for place, choice in enumerate(self.random.sample(choices, 4), 1)]
        if stream.is_timed:
            options += self.pick('', '', ", ttl='2s'", ", ttl='3500ms'")
        self.add(f'@{stream.name}.process({options})', f'def {name}(r, state=[]):', "    v = mix(state, r['v'])",
                 f"    if v % 7: yield {{**r, 'v': v, 'by': '{name} %s' % ({KEYS[key].format('r')},)}}", *timers,
                 self.sometimes_fails('v'), '    state.append(v % 100)', '    return state if v % 5 else []')

    def join(self, stream):
        name, other = self.name('j'), self.pick(*self.streams)
        key, other_key = self.pick(("'k'", None), ("'k'", None), ("'k'", "lambda r: r['v'] % 7"), ("'j'", "'k'"))
        kind = ''
        if stream.is_timed and other.is_timed:
            kind = self.pick('', "before='3s'", "after='2s'", "before='1s', after='4s'", "before='0s'", "every='1s'",
                             "every='5s'", 'latest=True', "latest=True, before='2s'")
        has_outer = 'latest' not in kind and (kind or not stream.is_timed)
        parameters = self.pick('a, b', 'a, b=None', 'a=None, b=None' if has_outer else 'a, b=None')
        options = ', '.join(filter(None, (other.name, f'key={key}', other_key and f'other_key={other_key}', kind)))
        value = f"{KEYS[key].format('a')} if a else {KEYS[other_key or key].format('b')}"
        self.add(f'@{stream.name}.join({options})', f'def {name}({parameters}):',
                 "    v = mix(a and a['v'], b and b['v'])", self.sometimes_fails('v'),
                 f"    {self.pick('return', 'yield')} made('{name} %s' % ({value},), v)")
        if not stream.is_timed:
            stream.splits = None


def per_key(records):
    groups = defaultdict(list)
    for record in records:
        groups[record['by']].append(record)
    return [record for key in sorted(groups) for record in groups[key]]


if __name__ == '__main__':
    job = Job(int(sys.argv[1]))
    if len(sys.argv) == 3:
        job.write(sys.argv[2])
    else:
        sys.exit('\n'.join(job.differences(job.sinks_in(sys.argv[2]), sys.argv[3] == 'parallel')) or None)
