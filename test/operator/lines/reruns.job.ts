/** Scripts that raise are run again in their process: cheaply, and as if it were a new one. */
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { type Clock, systemClock } from '../../../src/core/index.ts';
import type { OperatorCommand } from '../../../src/operator/index.ts';
import { takeDeaths } from '../../../src/operator/lines/reruns.ts';
import {
  BUNDLED,
  commandOf,
  forwarded,
  numbers,
  poolOf,
  scratch,
  startPool,
  textOf,
  through,
} from '../support.ts';

/** On a busy machine a script is never silent for so long that it is asked for half an answer. */
const patient: Clock = { ...systemClock, now: () => systemClock.now() / 100 };

const SHIM = BUNDLED.path('rainstorm_shim.py') ?? '';

interface Files {
  readonly [name: string]: string;
}

async function commandOfScript(t: ExecutionContext, files: Files): Promise<OperatorCommand> {
  const folder = scratch(t);
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text);
  }
  const env = { PYTHONPATH: join(folder, 'site-packages'), WORD: 'given' };
  return commandOf(join(folder, 'script.py'), ['argument'], { env });
}

/** The command with a shim whose `rainstorm_rerun.py` has `wrong` in place of `right`. */
function planted(t: ExecutionContext, command: OperatorCommand, right: string, wrong: string) {
  const folder = scratch(t);
  cpSync(dirname(SHIM), folder, { recursive: true });
  const path = join(folder, 'rainstorm_rerun.py');
  const text = readFileSync(path, 'utf8');
  t.is(text.split(right).length, 2);
  writeFileSync(path, text.replace(right, wrong));
  const shim = join(folder, 'rainstorm_shim.py');
  return { ...command, argv: command.argv.map((word) => (word === SHIM ? shim : word)) };
}

/** Answers to `count` values of which every third, `raise`, fails. */
async function answersTo(t: ExecutionContext, command: OperatorCommand, count: number) {
  const { pool } = poolOf(t, command, { clock: patient });
  await pool.start();
  const values = numbers(count).map((value, i) => (i % 3 === 1 ? 'raise' : value));
  const answers = await through(pool, values, 50);
  const dead = answers.flatMap((each, at) => each.dead.map(({ index }) => at * 50 + index));
  return { answers, dead, restarts: pool.restarts };
}

const everyThird = (count: number): number[] =>
  Array.from({ length: count }, (_, i) => i).filter((i) => i % 3 === 1);

test('inputs that raise cost no process, and each has its traceback', async (t) => {
  const { pool, events } = await startPool(t, 'faulty.py', { clock: patient });
  const values = numbers(300).map((value, i) => (i % 2 === 0 ? 'raise' : value));
  const answers = await through(pool, values, 100);
  t.is(textOf(answers), forwarded(values.map((value) => (value === 'raise' ? null : value))));
  const dead = answers.flatMap((each) => each.dead);
  t.is(dead.length, 150);
  for (const { reason, trace } of dead) {
    t.is(reason, 'exited with 1');
    t.regex(
      trace,
      /^Traceback \(most recent call last\):\n {2}File ".*faulty\.py"[\s\S]*poison\n$/,
    );
    t.notRegex(trace, /rainstorm/);
  }
  t.is(events.filter(({ kind }) => kind === 'started').length, 1);
  await pool.finish();
});

/** Answers with everything that an earlier run could have left behind, and leaves it behind. */
const untidy: Files = {
  'helper/__init__.py': '',
  'helper/state.py': 'seen = []\n',
  'script.py': `import atexit, builtins, logging, os, signal, sys, tempfile, threading
from helper import state
import helper.state
root = logging.getLogger()
found = [len(state.seen), len(root.handlers), sys.argv[1:], __name__, sorted(globals())[:2],
    os.environ['WORD'], os.path.basename(os.getcwd())[:13], hasattr(builtins, 'mine'), sys.path.count('/x'),
    signal.getsignal(signal.SIGALRM) == signal.SIG_DFL, sys.getrecursionlimit(), sys.stdout is sys.__stdout__]
logging.basicConfig()
atexit.register(print, 'last words')
kept = tempfile.TemporaryDirectory()
file = open(os.path.join(kept.name, 'file'), 'w')
class Loop: pass
loop = Loop(); loop.itself = loop; loop.file = file
state.seen.append(1); sys.argv.append('more'); os.environ['WORD'] = 'changed'; os.chdir('/')
builtins.mine = 1; sys.path.append('/x'); signal.signal(signal.SIGALRM, lambda *_: None)
first = True
while True:
    key = sys.stdin.readline()
    if not key: break
    value = sys.stdin.readline()
    print('forward')
    print(key, end='')
    if 'raise' in value: raise ValueError('half an answer')
    print('value:', len(os.listdir('/proc/self/fd')), *found)
`,
};

test('each run finds what a new process would have', async (t) => {
  const { answers, dead, restarts } = await answersTo(t, await commandOfScript(t, untidy), 300);
  t.deepEqual(dead, everyThird(300));
  t.is(restarts, 0);
  const seen = new Set(textOf(answers).match(/^value: .*$/gm));
  t.is(seen.size, 1, [...seen].join('\n'));
  t.regex(
    [...seen][0],
    /0 0 \['argument'\] __main__ .* given rainstorm-op- False 0 True 1000 True$/,
  );
});

test('planted bug: modules of the script that stay loaded are noticed', async (t) => {
  const command = await commandOfScript(t, untidy);
  const wrong = planted(t, command, 'own.append(sys.modules.pop(name))', 'pass');
  const { answers } = await answersTo(t, wrong, 30);
  t.true(new Set(textOf(answers).match(/^value: .*$/gm)).size > 1);
});

/** A library that cannot be used again after the exit functions were called. */
const once: Files = {
  'site-packages/once.py': `import atexit
closed = []
atexit.register(closed.append, 1)
`,
  'script.py': `import sys, once
for key in sys.stdin:
    value = next(sys.stdin)
    if 'raise' in value: raise ValueError(value)
    if once.closed: raise RuntimeError('closed')
    print('forward\\n' + key + value, end='')
`,
};

test('a library that does not stand a second run costs processes and no innocent input', async (t) => {
  const { dead, restarts } = await answersTo(t, await commandOfScript(t, once), 12);
  t.deepEqual(dead, everyThird(12));
  t.true(restarts > 0);
});

test('planted bug: believing every exception of a later run kills the innocent', async (t) => {
  const command = await commandOfScript(t, once);
  const wrong = planted(t, command, 'self.trusted = False', 'self.trusted = True');
  const { dead } = await answersTo(t, wrong, 9);
  t.notDeepEqual(dead, everyThird(9));
});

const scripts: Readonly<Record<string, string>> = {
  'raises between key and value': `import sys
while True:
    key = sys.stdin.readline()
    if not key: break
    if int(key[6:]) % 3 == 1: raise ValueError(key)
    print('forward\\n' + key + sys.stdin.readline(), end='', flush=True)
`,
  'reads bytes': `import sys
for key in sys.stdin.buffer:
    value = next(sys.stdin.buffer)
    if b'raise' in value: raise ValueError(value)
    sys.stdout.buffer.write(b'forward\\n' + key + value)
`,
  'uses input()': `while True:
    try: key, value = input(), input()
    except EOFError: break
    if value == 'value: raise': raise ValueError(value)
    print('forward', key, value, sep='\\n')
`,
  'uses fileinput': `import fileinput
lines = fileinput.input('-')
for key in lines:
    value = next(lines)
    if 'raise' in value: raise ValueError(value)
    print('forward\\n' + key + value, end='')
`,
  'raises after some outputs': `import sys
for key in sys.stdin:
    value = next(sys.stdin)
    if 'raise' in value: print('emit\\nkey: torn\\nvalue: 1', flush=True); raise ValueError(value)
    print('forward\\n' + key + value, end='', flush=True)
`,
  'answers two inputs at a time': `import sys
pairs = []
for key in sys.stdin:
    pairs.append(key + next(sys.stdin))
    if 'raise' in pairs[-1] and len(pairs) == 2: raise ValueError(pairs)
    if len(pairs) == 2 or 'v0' in pairs[0] or 'raise' in pairs[0]:
        if 'raise' in pairs[0]: raise ValueError(pairs)
        for pair in pairs: print('forward\\n' + pair, end='')
        pairs = []
`,
  'leaves a thread': `import sys, threading
threading.Thread(target=threading.Event().wait, daemon=True).start()
for key in sys.stdin:
    value = next(sys.stdin)
    if 'raise' in value: raise ValueError(value)
    print('forward\\n' + key + value, end='')
`,
};

for (const [name, text] of Object.entries(scripts)) {
  const isSlow = name.includes('thread');
  const count = isSlow || name.includes('two inputs') ? 4 : 150;
  test(`of a script that ${name}, exactly the inputs that raise are dead`, async (t) => {
    const command = await commandOfScript(t, { 'script.py': text });
    const { answers, dead, restarts } = await answersTo(t, command, count);
    t.deepEqual(dead, everyThird(count));
    t.is(restarts > 0, isSlow);
    const values = numbers(count).map((value, i) => (i % 3 === 1 ? null : value));
    t.is(textOf(answers), forwarded(values));
  });
}

test('after many runs there is a new process, which goes on', async (t) => {
  const command = await commandOfScript(t, { 'script.py': scripts['reads bytes'] });
  const often = planted(t, command, 'RUNS_MAX = 2000', 'RUNS_MAX = 20');
  const { dead, restarts } = await answersTo(t, often, 90);
  t.deepEqual(dead, everyThird(90));
  t.true(restarts >= 2 && restarts < 10, `${restarts}`);
});

test('only pairs with the mark are deaths', (t) => {
  const forward = 'forward\nkey: filter\nvalue: forward\n';
  const death = 'emit\nkey: mark\nvalue: {"reason":"r","trace":"é\\n"}\nfilter\n';
  const other = 'emit\nkey: mark2\nvalue: x\nfilter\n';
  const text = Buffer.from(`${forward}${death}${other}${death}${death}${forward}`);
  const { answers, dead } = takeDeaths(text, 'mark');
  t.is(Buffer.from(answers).toString(), `${forward}filter\n${other}filter\nfilter\n${forward}`);
  t.deepEqual(
    dead,
    [1, 3, 4].map((index) => ({ index, reason: 'r', trace: 'é\n' })),
  );
  t.deepEqual(takeDeaths(text, ''), { answers: text, dead: [] });
});
