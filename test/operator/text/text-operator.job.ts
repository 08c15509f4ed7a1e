/** Programs that know nothing of tuples, as operators. */
import { chmodSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { seededRandom, silentLog, systemClock } from '../../../src/core/index.ts';
import {
  type BatchAnswer,
  type InputBatch,
  type Operator,
  type OperatorEvent,
  type OperatorPoolOptions,
  openOperator,
  resolveOperator,
} from '../../../src/operator/index.ts';
import {
  BUNDLED,
  lastTextOf,
  linesOf,
  numbers,
  scratch,
  scriptedTime,
  textOf,
} from '../support.ts';

type Stage = 'filter' | 'transform' | 'aggregate';
type Settings = Partial<Omit<OperatorPoolOptions, 'command'>>;

/** A program as an operator that is killed after the test. */
async function textOperator(
  t: ExecutionContext,
  type: Stage,
  [run, ...args]: readonly string[],
  settings: Settings = {},
): Promise<{ operator: Operator; events: OperatorEvent[] }> {
  const events: OperatorEvent[] = [];
  const hostEnv = process.env;
  const resolved = { run, args, baseDirs: ['/'], bundled: BUNDLED, hostEnv, type };
  const operator = openOperator({
    command: await resolveOperator({ ...resolved, protocol: 'text' }),
    clock: systemClock,
    random: seededRandom(1),
    logger: silentLog,
    onEvent: (event) => events.push(event),
    ...settings,
  });
  t.teardown(() => operator.kill());
  await operator.start();
  return { operator, events };
}

function script(t: ExecutionContext, text: string): string {
  const path = join(scratch(t), 'script.sh');
  writeFileSync(path, text);
  chmodSync(path, 0o755);
  return path;
}

function submitAll(operator: Operator, values: readonly (string | Buffer)[], size: number) {
  const open: Promise<BatchAnswer>[] = [];
  for (let at = 0; at < values.length; at += size) {
    open.push(operator.submit(linesOf(values.slice(at, at + size))));
  }
  return Promise.all(open);
}

function resultsOf(answers: readonly BatchAnswer[]): string[] {
  return textOf(answers).split('\n').slice(0, -1);
}

/** For each result, the index of its input among those of all batches. */
function inputsOf(answers: readonly BatchAnswer[]): number[] {
  const inputs: number[] = [];
  let before = 0;
  for (const { origins, count } of answers) {
    for (const input of origins?.inputs ?? []) inputs.push(before + input);
    before += count;
  }
  return inputs;
}

test('grep keeps tuples with their keys, over any number of batches', async (t) => {
  const { operator } = await textOperator(t, 'filter', ['grep', '7'], { processes: 2 });
  const values = numbers(3000);
  const answers = await submitAll(operator, values, 100);
  const kept = values.filter((value) => value.includes('7'));
  t.deepEqual(resultsOf(answers), kept);
  t.deepEqual(
    inputsOf(answers).map((input) => values[input]),
    kept,
  );
  t.true(answers.every(({ origins }) => origins?.keepsKeys));
  t.deepEqual(new Set(answers.map(({ count }) => count)), new Set([100]));
  t.is(operator.restarts, 0);
  await operator.finish();
});

test('that grep finds nothing is no failure, and that another program ends with 1 is one', async (t) => {
  const { operator } = await textOperator(t, 'filter', ['grep', 'x']);
  t.is(textOf(await submitAll(operator, ['a', 'b'], 2)), '');
  const other = await textOperator(t, 'filter', [script(t, '#!/bin/sh\necho oh >&2\nexit 1\n')]);
  const [{ dead }] = await submitAll(other.operator, ['a', 'b'], 2);
  t.deepEqual(dead, [
    { index: 0, reason: 'exited with 1', trace: 'oh\n' },
    { index: 1, reason: 'exited with 1', trace: 'oh\n' },
  ]);
});

test('carriage returns, NUL, what is not UTF-8 and a missing last newline pass unchanged', async (t) => {
  const values = ['a\r', 'b\0c', Buffer.from([0xff, 0xfe, 0x62]), '', 'bé'].map((each) =>
    Buffer.from(each),
  );
  for (const filter of [['grep', '-v', 'nothing'], ['cat'], ['sed', 's/x/y/']]) {
    const { operator } = await textOperator(t, 'filter', filter);
    const [{ answers }] = await submitAll(operator, values, 5);
    const passed = Buffer.from(answers).toString('latin1');
    const all = values.map((value) => value.toString('latin1'));
    t.is(passed, `${all.join('\n')}\n`, filter[0]);
  }
  const { operator } = await textOperator(t, 'filter', [
    script(t, '#!/bin/sh\nprintf %s "$(cat)"\n'),
  ]);
  t.is(textOf(await submitAll(operator, ['a', 'b'], 2)), 'a\nb\n');
});

test('planted bug: a grep that is not told to take text loses what is not UTF-8', async (t) => {
  const resolved = {
    run: 'grep',
    args: ['b'],
    baseDirs: [],
    bundled: BUNDLED,
    hostEnv: process.env,
  };
  const command = await resolveOperator({ ...resolved, type: 'filter', protocol: 'text' });
  const argv = command.argv.filter((word) => word !== '--text');
  t.is(argv.length, command.argv.length - 1);
  const options = { clock: systemClock, random: seededRandom(1), logger: silentLog };
  const operator = openOperator({ command: { ...command, argv }, ...options });
  t.teardown(() => operator.kill());
  const lost = await submitAll(operator, [Buffer.from([0xff, 0x62])], 1).then(inputsOf, String);
  t.notDeepEqual(lost, [0]);
});

test('a filter that changes lines is told to be a transform', async (t) => {
  const { operator } = await textOperator(t, 'filter', ['sed', 's/v1/w1/']);
  await t.throwsAsync(submitAll(operator, numbers(5), 5), {
    code: 'OPERATOR_CHANGES_LINES',
    message:
      /^the filter sed wrote the line "w1", which does not match its input; use `type: transform`/,
  });
  await t.throwsAsync(operator.submit(linesOf(['a'])), { code: 'OPERATOR_CHANGES_LINES' });
});

test('a transform gives a tuple for each line, and each batch has its own answers', async (t) => {
  const { operator } = await textOperator(t, 'transform', ['tr', '-s', ' ', '\n']);
  const answers = await submitAll(operator, ['a b', 'c', 'd e'], 2);
  t.deepEqual(
    answers.map((each) => resultsOf([each])),
    [
      ['a', 'b', 'c'],
      ['d', 'e'],
    ],
  );
});

test('only the input at which a program fails is dead', async (t) => {
  const text =
    '#!/bin/sh\nwhile read -r line; do [ "$line" = bad ] && exit 3; echo "$line"; done\n';
  for (const type of ['filter', 'transform'] as const) {
    const { operator, events } = await textOperator(t, type, [script(t, text)]);
    const values = numbers(40).map((value, i) => (i === 17 || i === 30 ? 'bad' : value));
    const answers = await submitAll(operator, values, 20);
    t.deepEqual(
      answers.map(({ dead }) => dead.map(({ index }) => index)),
      [[17], [10]],
    );
    const passed = values.filter((value) => value !== 'bad');
    t.deepEqual(resultsOf(answers), passed);
    t.deepEqual(
      inputsOf(answers).map((input) => values[input]),
      passed,
    );
    t.true(answers.every(({ origins }) => origins?.keepsKeys === (type === 'filter')));
    t.is(events.filter(({ kind }) => kind === 'dead-input').length, 2);
  }
});

test('a program that names the line at which it failed is run few times for each', async (t) => {
  const text = `#!/bin/sh
n=0
while read -r line; do n=$((n + 1)); [ "$line" = bad ] && { echo "at line $n" >&2; exit 3; }; echo "$line"; done
`;
  const restartsOf = async (words: string): Promise<number> => {
    const { operator } = await textOperator(t, 'filter', [
      script(t, text.replace('line $n', words)),
    ]);
    const values = numbers(2000).map((value, i) => (i % 1000 === 700 ? 'bad' : value));
    const [{ dead }] = await submitAll(operator, values, 2000);
    t.deepEqual(
      dead.map(({ index }) => index),
      [700, 1700],
    );
    return operator.restarts;
  };
  const [named, wrong] = [await restartsOf('line $n'), await restartsOf('line 5')];
  t.true(named <= 6 && wrong > 15 && wrong < 40, `${named} ${wrong}`);
});

test('a program that fails on ten inputs in a row ends the operator with the first of them', async (t) => {
  const { operator } = await textOperator(t, 'filter', ['grep', '[']);
  await t.throwsAsync(submitAll(operator, numbers(100), 50), {
    code: 'OPERATOR_CRASHES_ALWAYS',
    message:
      /grep failed on 10 inputs .*\(exited with 2\), starting with the line "v0"; .*\n {2}\| .*grep/,
  });
});

test('a program that stops reading early is no failure', async (t) => {
  const { operator } = await textOperator(t, 'filter', ['head', '-n', '3']);
  const values = Array.from({ length: 20_000 }, (_, i) => `${i} ${'x'.repeat(40)}`);
  const answers = await submitAll(operator, values, 20_000);
  t.deepEqual(inputsOf(answers), [0, 1, 2]);
});

test('a program that hangs is stopped at the deadline', async (t) => {
  const hang = 'while [ "$line" = bad ]; do echo "60 s pass" >&2; sleep 0.1; done';
  const text = `#!/bin/sh\nwhile read -r line; do ${hang}; echo "$line"; done\n`;
  const { operator } = await textOperator(t, 'filter', [script(t, text)], scriptedTime());
  const [{ dead }] = await submitAll(operator, ['a', 'bad'], 2);
  t.deepEqual(
    dead.map(({ index, reason }) => [index, reason]),
    [[1, 'did not respond within 60 s']],
  );
});

test('a program that cannot be run is a failed start', async (t) => {
  const { operator } = await textOperator(t, 'filter', [script(t, '#!/no/such/shell\n')]);
  await t.throwsAsync(submitAll(operator, ['a'], 1), { code: 'OPERATOR_START_FAILED' });
});

async function* replayed(batches: readonly InputBatch[]): AsyncGenerator<InputBatch> {
  yield* batches;
}

test('an aggregate answers at the end, over all inputs that took effect', async (t) => {
  const kept = [linesOf(['b', 'a']), linesOf(['b'])];
  const run = script(t, '#!/bin/sh\nsort | uniq -c | sed "s/^ *//"\n');
  const rebuild = { rebuild: () => replayed(kept) };
  for (const settings of [rebuild, {}]) {
    const { operator } = await textOperator(t, 'aggregate', [run], settings);
    for (const batch of kept) {
      t.is(textOf([await operator.submit(batch)]), '');
    }
    const last = await operator.finish();
    t.true(last.sawAll);
    const expected = '1 a\n2 b\n';
    t.is(lastTextOf(last), expected);
  }
});

test('an aggregate that is killed at its end is run again, and one that fails is told', async (t) => {
  const marker = join(scratch(t), 'marker');
  const text = `#!/bin/sh\n[ -e ${marker} ] || { touch ${marker}; kill -9 $$; }\nwc -l\n`;
  const rebuild = (): AsyncIterable<InputBatch> => replayed([linesOf(['a', 'b'])]);
  const { operator } = await textOperator(t, 'aggregate', [script(t, text)], { rebuild });
  t.regex(lastTextOf(await operator.finish()), /^2$/m);
  t.is(operator.restarts, 1);
  const failing = await textOperator(t, 'aggregate', ['sort', '--no-such-option'], { rebuild });
  await t.throwsAsync(failing.operator.finish(), {
    code: 'OPERATOR_TEXT_FAILED',
    message:
      /^the operator sort exited with 2 while processing its task's whole input; .*\n {2}\| .*no-such-option/,
  });
});

test('sorting is the same on every machine', async (t) => {
  const { operator } = await textOperator(t, 'transform', ['sort']);
  const answers = await submitAll(operator, ['b', 'é', 'B', 'a'], 4);
  t.deepEqual(answers[0].dead, []);
  t.deepEqual(resultsOf(answers), ['B', 'a', 'b', 'é']);
});

test('no output is lost when this program is slow', async (t) => {
  const wait = (ms: number): void => {
    const end = systemClock.now() + ms;
    while (systemClock.now() < end);
  };
  const clock = {
    ...systemClock,
    timer: (ms: number, fire: () => void) => {
      if (ms === 1000) wait(150); // a process has ended, and its output is not read yet
      return systemClock.timer(ms, fire);
    },
  };
  const operators = await Promise.all(
    Array.from({ length: 20 }, () => textOperator(t, 'transform', ['sort'], { clock })),
  );
  const answers = await Promise.all(
    operators.map(({ operator }) => operator.submit(linesOf(['b', 'a']))),
  );
  for (const each of answers) t.is(textOf([each]), 'a\nb\n');
});

test('output whose end is not seen is no answer', async (t) => {
  const folder = scratch(t); // what is left behind ends when this is removed
  const left = `${folder}/$$`;
  const leave = `setsid sh -c "touch ${left}; while [ -e ${folder} ]; do sleep 1; done" &`;
  const run = script(t, `#!/bin/sh\ncat\n${leave}\nuntil [ -e ${left} ]; do :; done\n`);
  const { operator } = await textOperator(t, 'filter', [run]);
  const { dead } = await operator.submit(linesOf(['a']));
  t.regex(dead[0].reason, /^left a child process running/);
});

test('programs that are killed at random times cost no input', async (t) => {
  for (const [type, run] of [
    ['filter', 'cat'],
    ['transform', 'cat'],
  ] as const) {
    const { operator, events } = await textOperator(t, type, [run]);
    const random = seededRandom(5);
    const values = numbers(3000);
    const open: Promise<BatchAnswer>[] = [];
    for (let at = 0; at < values.length; at += 50) {
      open.push(operator.submit(linesOf(values.slice(at, at + 50))));
      if (random.u32() % 3 > 0) continue;
      for (const pid of operator.pids()) process.kill(pid, 'SIGKILL');
      await open.at(-1);
    }
    t.deepEqual(resultsOf(await Promise.all(open)), values);
    t.true(operator.restarts > 5, `${operator.restarts}`);
    t.false(events.some(({ kind }) => kind === 'dead-input'));
  }
});

test('killing an operator ends its programs and rejects what is open', async (t) => {
  const { operator } = await textOperator(t, 'filter', ['sleep', '1000']);
  const open = submitAll(operator, ['a', 'b'], 1);
  t.is(operator.pids().length, 1);
  await operator.kill();
  await t.throwsAsync(open, { code: 'OPERATOR_CLOSED' });
  t.deepEqual(operator.pids(), []);
});
