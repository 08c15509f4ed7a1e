/**
 * Scripts as people write them, each of which works in a shell pipe: threads, pools of processes,
 * streams that are wrapped anew, time limits by signal.
 */
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import type { InputBatch, OperatorPoolOptions } from '../../../src/operator/index.ts';
import {
  commandOf,
  forwarded,
  numbers,
  poolOf,
  scratch,
  scriptedTime,
  textOf,
  through,
} from '../support.ts';

interface Settings extends Partial<Omit<OperatorPoolOptions, 'command'>> {
  readonly args?: readonly string[];
}

async function poolOfScript(t: ExecutionContext, text: string, settings: Settings = {}) {
  const path = join(scratch(t), 'script.py');
  writeFileSync(path, text);
  const { args, ...rest } = settings;
  const made = poolOf(t, await commandOf(path, args), rest);
  await made.pool.start();
  return made;
}

const scripts: Record<string, string> = {
  'answers in the main thread what another one reads': `import queue, sys, threading
inputs = queue.Queue()
def read():
    for key in sys.stdin: inputs.put(key + next(sys.stdin))
    inputs.put(None)
threading.Thread(target=read).start()
for pair in iter(inputs.get, None): print('forward\\n' + pair, end='', flush=True)
`,
  'answers in another thread than reads': `import queue, sys, threading
inputs = queue.Queue()
def answer():
    for pair in iter(inputs.get, None): print('forward\\n' + pair, end='')
threading.Thread(target=answer).start()
for key in sys.stdin: inputs.put(key + next(sys.stdin))
inputs.put(None)
`,
  'forks while a thread reads': `import multiprocessing, sys
def work(pair): return pair
def pairs():
    for key in sys.stdin: yield key + next(sys.stdin)
with multiprocessing.get_context('fork').Pool(2, maxtasksperchild=5) as pool:
    for pair in pool.imap(work, pairs()): print('forward\\n' + pair, end='', flush=True)
`,
  'detaches stdout': `import io, sys
sys.stdout = io.TextIOWrapper(sys.stdout.detach(), encoding='utf-8', line_buffering=True)
for key in sys.stdin: print('forward\\n' + key + next(sys.stdin), end='')
`,
};

for (const [name, text] of Object.entries(scripts)) {
  test(`a script that ${name} gives every answer in order`, async (t) => {
    const { pool } = await poolOfScript(t, text);
    const values = numbers(200);
    t.is(textOf(await through(pool, values, 50)), forwarded(values));
    await pool.finish();
    t.is(pool.restarts, 0);
  });
}

test('a thread that forks does not change the order of what others print', async (t) => {
  const { pool } = await poolOfScript(
    t,
    `import os, sys, threading
sys.setswitchinterval(1e-6)
def fork():
    while True:
        pid = os.fork()
        if pid == 0: os._exit(0)
        os.waitpid(pid, 0)
for _ in range(3): threading.Thread(target=fork, daemon=True).start()
for key in sys.stdin: print('forward\\n' + key + next(sys.stdin), end='')
`,
  );
  const values = numbers(200_000);
  t.true(textOf(await through(pool, values, 500)) === forwarded(values));
});

test('a handler of the script may raise at any time', async (t) => {
  const { pool } = await poolOfScript(
    t,
    `import os, signal, subprocess, sys, time
class Late(Exception): pass
def late(*_): raise Late
signal.signal(signal.SIGALRM, late)
subprocess.Popen(['sh', '-c', 'while kill -URG $PPID; do :; done'])
for key in sys.stdin:
    value = next(sys.stdin)
    try:
        signal.setitimer(signal.ITIMER_REAL, 0.0005)
        end = time.monotonic() + 0.01
        while time.monotonic() < end: pass
        signal.setitimer(signal.ITIMER_REAL, 0)
    except Late: pass
    print('forward\\n' + key + value, end='')
`,
  );
  const values = numbers(3000);
  t.is(textOf(await through(pool, values, 500)), forwarded(values));
  t.is(pool.restarts, 0);
});

test('a text that UTF-8 cannot express costs its own input and no other answer', async (t) => {
  const { pool } = await poolOfScript(
    t,
    `import sys
for key in sys.stdin:
    value = next(sys.stdin)
    print('forward\\n' + key + value.replace('v70', '\\ud83d'), end='')
`,
  );
  const values = numbers(100);
  const [answer] = await through(pool, values, 100);
  t.deepEqual(
    answer.dead.map(({ index }) => index),
    [70],
  );
  t.regex(answer.dead[0].trace, /surrogates not allowed/);
  t.is(textOf([answer]), forwarded(values.map((each) => (each === 'v70' ? null : each))));
  t.true(pool.restarts <= 3, `${pool.restarts} restarts`);
});

test('what a child of multiprocessing prints is in the log', async (t) => {
  let log = '';
  const { pool } = await poolOfScript(
    t,
    `import multiprocessing, sys
context = multiprocessing.get_context('fork')
for key in sys.stdin:
    child = context.Process(target=print, args=('from the child',))
    child.start()
    child.join()
    print('forward\\n' + key + next(sys.stdin), end='')
`,
    { log: { write: (bytes) => (log += Buffer.from(bytes).toString()) } },
  );
  t.is(textOf(await through(pool, ['a'], 1)), forwarded(['a']));
  await pool.finish();
  t.is(log, 'from the child\n');
});

test('a script has its deadline for what it does after the last input', async (t) => {
  const report = join(scratch(t), 'report');
  const { pool } = await poolOfScript(
    t,
    `import sys, time
for key in sys.stdin: print('forward\\n' + key + next(sys.stdin), end='')
print('40 s pass', file=sys.stderr, flush=True)
time.sleep(1.2)
open(sys.argv[1], 'w').close()
`,
    { args: [report], ...scriptedTime() },
  );
  await through(pool, ['a'], 1);
  await pool.finish();
  t.true(existsSync(report));
});

test('answers that go to descriptor 1 are found out at the first input', async (t) => {
  const { pool } = await poolOfScript(
    t,
    `import os, sys
for key in sys.stdin: os.write(1, ('forward\\n' + key + next(sys.stdin)).encode())
`,
  );
  await t.throwsAsync(through(pool, ['a', 'b'], 1), {
    code: 'OPERATOR_PROTOCOL',
    message:
      /wrote its answers to file descriptor 1, which goes to the log, where an answer on sys\.stdout/,
  });
  t.is(pool.restarts, 0);
});

test('an aggregate whose answers go to descriptor 1 is no quiet one', async (t) => {
  const text = `import os, sys
for key in sys.stdin: os.write(1, ('forward\\n' + key + next(sys.stdin)).encode())
`;
  async function* rebuild(): AsyncGenerator<InputBatch> {}
  const { pool } = await poolOfScript(t, text, { rebuild });
  await through(pool, ['a', 'b'], 1);
  await t.throwsAsync(pool.finish(), {
    code: 'OPERATOR_PROTOCOL',
    message: /wrote its answers to file descriptor 1, which goes to the log/,
  });
});

test('a script that reads descriptor 0 is told where its input is', async (t) => {
  await t.throwsAsync(poolOfScript(t, 'for line in open(0): print(line)\n'), {
    code: 'OPERATOR_START_FAILED',
    message: /exited with 0 \(read the input from sys\.stdin, or set `shim: false`/,
  });
});

test('bash -c does not run what the user has for terminals', async (t) => {
  const home = scratch(t);
  writeFileSync(join(home, '.bashrc'), 'echo welcome\n');
  const loop = 'while read -r k && read -r v; do printf "forward\\n%s\\n%s\\n" "$k" "$v"; done';
  const { pool } = poolOf(t, await commandOf('bash', ['-c', loop], { env: { HOME: home } }));
  await pool.start();
  t.is(textOf(await through(pool, ['a', 'b'], 1)), forwarded(['a', 'b']));
});
