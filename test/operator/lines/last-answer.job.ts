import test from 'ava';
import type { InputBatch } from '../../../src/operator/index.ts';
import { lastOutputs } from '../../../src/operator/lines/last-answer.ts';
import { takeMemoryTurn } from '../../helpers/memory-group.ts';
import {
  batchOf,
  commandOf,
  lastTextOf,
  numbers,
  poolOf,
  scriptedTime,
  startPool,
  submit,
  textOf,
  through,
} from '../support.ts';

const VALUES = ['1', '2', '3', '4'];

const pair = (key: string, value: string): string => `forward\nkey: ${key}\nvalue: ${value}\n`;

for (const [how, expected] of [
  ['total', pair('total', '10')],
  ['mixed', pair('a', '10') + pair('b', '4') + pair('c', '')],
  ['noline', pair('total', '10')],
  ['silent', ''],
  ['input', ''],
] as const) {
  test(`what a script says at the end of its input is its last answer (${how})`, async (t) => {
    const { pool } = await startPool(t, 'last_words.py', { args: [how] });
    await through(pool, VALUES, 3);
    const last = await pool.finish();
    t.is(lastTextOf(last), expected);
    t.true(last.sawAll);
    t.deepEqual(pool.pids(), []);
  });
}

test('what is no tuple at the end of the input is left out, and told', async (t) => {
  const { pool } = await startPool(t, 'last_words.py', { args: ['junk'] });
  await through(pool, VALUES, 4);
  t.like(await pool.finish(), { outputs: [], counted: [['talk', 1]] });
});

test('only an aggregate without results has lost them when it ends with another code than 0', async (t) => {
  const { pool: filter } = await startPool(t, 'last_words.py', { args: ['code'] });
  await through(filter, VALUES, 4);
  t.like(await filter.finish(), { outputs: [] });
  async function* rebuild(): AsyncGenerator<InputBatch> {}
  const { pool: aggregate } = await startPool(t, 'last_words.py', { args: ['code'], rebuild });
  await through(aggregate, VALUES, 4);
  const message = /exited with 3 after the end of its input/;
  await t.throwsAsync(aggregate.finish(), { code: 'OPERATOR_END_FAILED', message });
});

test('a long last answer comes in pieces that a block can hold', async (t) => {
  const { pool } = await startPool(t, 'last_words.py', { args: ['many'] });
  await through(pool, VALUES, 4);
  const last = await pool.finish();
  t.deepEqual(
    last.outputs.map(({ count }) => count),
    [8192, 8192, 3616],
  );
  const expected = Array.from({ length: 20_000 }, (_, i) => pair(String(i), '10')).join('');
  t.is(lastTextOf(last), expected);
});

test('outputs of the least size are rewritten whole', (t) => {
  const count = 9000;
  const pieces = lastOutputs(Buffer.from('emit\nkey: \nvalue: \n'.repeat(count)));
  t.is(Buffer.concat(pieces.map(({ answers }) => answers)).toString(), pair('', '').repeat(count));
  t.is(
    pieces.reduce((sum, piece) => sum + piece.count, 0),
    count,
  );
});

for (const [how, code, message] of [
  [
    'torn',
    'OPERATOR_END_FAILED',
    /last_words\.py ended its output in the middle of an answer after the end/,
  ],
  ['raise', 'OPERATOR_END_FAILED', /exited with 1 after the end of its input[\s\S]*no total/],
  [
    'kill',
    'OPERATOR_END_FAILED',
    /was killed by SIGKILL after the end of its input.* with --restart/,
  ],
] as const) {
  test(`a last answer that is not whole is a fault (${how})`, async (t) => {
    if (how === 'kill') await takeMemoryTurn(t);
    const { pool } = await startPool(t, 'last_words.py', { args: [how] });
    await through(pool, VALUES, 4);
    await t.throwsAsync(pool.finish(), { code, message });
  });
}

test('a script that never leaves after its input ended is a fault', async (t) => {
  const { pool } = await startPool(t, 'last_words.py', { args: ['hang'], ...scriptedTime() });
  await through(pool, VALUES, 4);
  const message = /did not exit within 60 s after the end of its input/;
  await t.throwsAsync(pool.finish(), { code: 'OPERATOR_END_FAILED', message });
});

test('an aggregate that dies before its last answer is rebuilt and asked again', async (t) => {
  const kept: InputBatch[] = [];
  async function* rebuild(): AsyncGenerator<InputBatch> {
    yield* kept;
  }
  const { pool } = await startPool(t, 'last_words.py', { args: ['total'], rebuild });
  await through(pool, VALUES, 4);
  kept.push(batchOf(VALUES));
  for (const pid of pool.pids()) process.kill(pid, 'SIGKILL');
  const last = await pool.finish();
  t.is(lastTextOf(last), pair('total', '10'));
  t.true(last.sawAll);
});

test('an aggregate may answer nothing before its input ends, also after it was killed', async (t) => {
  const kept: InputBatch[] = [];
  async function* rebuild(): AsyncGenerator<InputBatch> {
    yield* kept;
  }
  const { pool } = await startPool(t, 'last_words.py', { args: ['quiet'], rebuild });
  const values = numbers(5000).map((_, i) => String(i));
  const filtered = 'filter\n'.repeat(1000);
  for (let at = 0; at < values.length; at += 1000) {
    const batch = batchOf(values.slice(at, at + 1000));
    t.is(textOf([await submit(pool, batch)]), filtered);
    kept.push(batch);
    if (at === 2000) for (const pid of pool.pids()) process.kill(pid, 'SIGKILL');
  }
  t.is(lastTextOf(await pool.finish()), pair('total', String((4999 * 5000) / 2)));
  t.is(pool.restarts, 1);
});

test('an aggregate that answered no input and speaks before the end is a fault', async (t) => {
  async function* rebuild(): AsyncGenerator<InputBatch> {}
  const { pool } = await startPool(t, 'late.py', { rebuild });
  const untilItSpeaks = async (): Promise<never> => {
    for (;;) await through(pool, VALUES, 1);
  };
  await t.throwsAsync(untilItSpeaks(), { code: 'OPERATOR_TOO_MANY_ANSWERS' });
});

test('a process that lacks inputs of its predecessor says so', async (t) => {
  const { pool } = await startPool(t, 'last_words.py', { args: ['total'] });
  await through(pool, VALUES, 4);
  for (const pid of pool.pids()) process.kill(pid, 'SIGKILL');
  const last = await pool.finish();
  t.is(lastTextOf(last), pair('total', '0'));
  t.false(last.sawAll);
});

test('a script that began anew in its process does not speak for what came before', async (t) => {
  const command = await commandOf('last_words.py', ['total']);
  for (const [values, sawAll] of [
    [['header', '1', '2'], true],
    [['1', 'a word', '2'], false],
  ] as const) {
    const { pool } = poolOf(t, command);
    await pool.start();
    await through(pool, values, 3);
    t.is((await pool.finish()).sawAll, sawAll);
    t.is(pool.restarts, 0);
  }
});
