/** The exit code of the commands that leave a job with dead letters. */
import { appendFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { rainstorm, startRainstorm } from '../helpers/processes.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';

const PRICES = `import rainstorm
rainstorm.csv().transform(lambda order: int(order.price)).run()
`;
const RUN = ['run', 'prices.py', 'orders.csv', '-o', 'out.jsonl'];

/** A folder in which two of four orders fail. */
function shop(t: ExecutionContext) {
  const cwd = tmpDir(t);
  writeFileSync(join(cwd, 'prices.py'), PRICES);
  writeFileSync(join(cwd, 'orders.csv'), 'id,price\n1,20\n2,$35\n3,free\n4,7\n');
  return {
    cwd,
    call: (...words: string[]) => rainstorm(t, words, { cwd }),
    results: () => readFileSync(join(cwd, 'out.jsonl'), 'utf8'),
  };
}

test('a run delivers its good rows, and exits with 4 until its dead letters are retried or dismissed', async (t) => {
  const { cwd, call, results } = shop(t);
  const first = await call(...RUN, '--silent');
  t.is(first.code, 4, first.stderr);
  t.regex(oneLine(first.stderr), /results of prices lack 2 failed records.*dlq ls prices/);
  t.is(results(), '20\n7\n');
  t.regex((await call('jobs')).stdout, /prices +finished .* 2 failed records$/m);
  const verified = await call('verify', 'prices');
  t.is(verified.code, 4, verified.stderr);
  t.regex(verified.stdout, /^PROVED: .* exactly once, except for 2 failed records \(/m);

  writeFileSync(join(cwd, 'prices.py'), PRICES.replace('.price', '.price.lstrip("$")'));
  const retried = await call('dlq', 'retry', 'prices', '1');
  t.is(retried.code, 4, retried.stderr);
  t.regex(retried.stderr, /lack 1 failed record /);
  t.is(results(), '20\n7\n35\n');

  t.is((await call('dlq', 'dismiss', 'prices')).stderr, 'dismissed 1 failed record\n');
  t.is(JSON.parse((await call('status', 'prices', '--json')).stdout).deadLetters, 0);
  const again = await call('dlq', 'retry', 'prices');
  t.is(again.code, 0, again.stderr);
  t.regex(again.stderr, /has no dead letters to retry/);
});

test('--max-dead-letters tolerates that many, and overrides the key of a job file', async (t) => {
  const { cwd, call, results } = shop(t);
  const job = {
    sources: [{ file: 'orders.csv' }],
    stages: [{ name: 'prices', type: 'transform', run: 'prices.py' }],
    sink: { file: 'out.jsonl' },
    maxDeadLetters: 2,
  };
  writeFileSync(join(cwd, 'job.json'), JSON.stringify(job));
  const tolerant = await call('run', 'job.json');
  t.is(tolerant.code, 0, tolerant.stderr);
  const exceeded = await call('run', 'job.json', '--overwrite', '--max-dead-letters', '1');
  t.is(exceeded.code, 4, exceeded.stderr);
  t.is(results(), '20\n7\n');
});

test('a followed job exits with 4 when it is suspended or stopped, and resumes with another limit', async (t) => {
  const { cwd, call } = shop(t);
  const follow = (...options: string[]) =>
    startRainstorm(t, [...RUN, '--follow', ...options], { cwd });
  const first = follow();
  await first.untilStderr(/dead-letter queue/);
  const isListed = async () =>
    /prices +running .* 2 failed records/.test((await call('jobs')).stdout);
  await until(isListed, { what: 'the count in the list of jobs' });
  t.is((await first.kill('SIGTERM')).code, 4, first.stderr());

  const tolerant = follow('--max-dead-letters', '2');
  await tolerant.untilStderr(/resumed.*dead-letter queue/s);
  t.is((await tolerant.kill('SIGTERM')).code, 0, tolerant.stderr());

  t.is((await call('dlq', 'dismiss', 'prices')).code, 0);
  appendFileSync(join(cwd, 'orders.csv'), '5,later\n');
  const last = follow();
  await last.untilStderr(/later.*dead-letter queue/);
  const stopped = await call('stop', 'prices');
  t.is(stopped.code, 4, stopped.stderr);
  t.regex(stopped.stderr, /lack 1 failed record /);
  t.is((await last.ended).code, 4);
});

test('a Python file can name its limit, and an edit changes it', async (t) => {
  const { cwd, call } = shop(t);
  const follow = async (limit: number): Promise<number | null> => {
    writeFileSync(
      join(cwd, 'prices.py'),
      PRICES.replace('run()', `run(max_dead_letters=${limit})`),
    );
    const running = startRainstorm(t, [...RUN, '--follow'], { cwd });
    await running.untilStderr(/dead-letter queue/);
    return (await running.kill('SIGTERM')).code;
  };
  t.is(await follow(1), 4);
  t.is(await follow(2), 0);
  t.is((await call('stop', 'prices')).code, 0);
  t.is((await call(...RUN, '--overwrite', '--max-dead-letters', '0')).code, 4);
});

test('a later run keeps the dead letters of input that it does not read again', async (t) => {
  const { cwd, call } = shop(t);
  const run = async (input: string, output: string): Promise<number | null> =>
    (await call('run', 'prices.py', input, '-o', output, '--overwrite')).code;
  const kept = async (): Promise<string[]> => {
    const { stdout } = await call('dlq', 'show', 'prices', '--earlier', '--json');
    return JSON.parse(stdout).map(({ value }: { value: string }) => value);
  };
  t.is(await run('orders.csv', 'a.jsonl'), 4);
  t.is(await run('orders.csv', 'b.jsonl'), 4);
  t.deepEqual(await kept(), [], 'the same input');

  writeFileSync(join(cwd, 'orders.csv'), 'id,price\n1,20\n2,35\n3,free\n4,7\n');
  t.is(await run('orders.csv', 'b.jsonl'), 4);
  t.deepEqual(await kept(), [], 'a corrected file, whose results replace the old ones');

  writeFileSync(join(cwd, 'orders.csv'), 'id,price\n5,1\n6,none\n');
  t.is(await run('orders.csv', 'c.jsonl'), 4);
  writeFileSync(join(cwd, 'clean.csv'), 'id,price\n7,1\n');
  t.is(await run('clean.csv', 'c.jsonl'), 0, 'its own results are whole');
  t.deepEqual(await kept(), ['3,free', '6,none']);
});

for (const [kind, output, option, code] of [
  ['a run over a folder', 'out.jsonl', '--overwrite', 0],
  ['a reload', 'sqlite:shop.db/out?again=new-files', '--replace-rows', 4],
] as const) {
  test(`${kind} keeps the dead letters of a file that is gone`, async (t) => {
    const { cwd, call } = shop(t);
    const run = ['sql', "FROM 'in'", '--types', 'n=INT', '--name', 'q', '-o', output];
    mkdirSync(join(cwd, 'in'));
    writeFileSync(join(cwd, 'in/mon.csv'), 'id,n\n1,1\n2,gone\n');
    writeFileSync(join(cwd, 'in/tue.csv'), 'id,n\n3,1\n4,corrected\n');
    t.is((await call(...run)).code, 4);
    rmSync(join(cwd, 'in/mon.csv'));
    writeFileSync(join(cwd, 'in/tue.csv'), 'id,n\n3,1\n4,2\n');
    const again = await call(...run, option);
    t.is(again.code, code, again.stderr);
    const { stdout } = await call('dlq', 'ls', 'q', '--earlier');
    t.regex(stdout, /^1 .*record 2 of in\/mon\.csv.*\n$/);
  });
}

test('verify exits with 1 for a job that has failed before the end of its input', async (t) => {
  const { cwd, call } = shop(t);
  writeFileSync(join(cwd, 'orders.csv'), `id,price\n1,20\n${'2,free\n'.repeat(2000)}`);
  t.is((await call(...RUN)).code, 1);
  const verified = await call('verify', 'prices');
  t.is(verified.code, 1, verified.stdout);
  t.regex(verified.stdout, /^INCOMPLETE/m);
});

test('verify and jobs count the records that a declared late has left out', async (t) => {
  const { cwd, call } = shop(t);
  const days = [4, 3, 2, 1].map((day) => `${day},2026-06-0${day} 10:00:00\n`);
  writeFileSync(join(cwd, 'days.csv'), `id,ts\n${days.join('')}`);
  const query = "SELECT id FROM timed('days.csv', 'ts', late := '0s')";
  t.like(await call('sql', query, '--name', 'days'), { code: 0, stdout: '{"id":4}\n' });
  t.regex((await call('jobs')).stdout, /3 dropped as late/);
  const verified = await call('verify', 'days');
  t.is(verified.code, 0, verified.stderr);
  t.regex(verified.stdout, /^PROVED: .* exactly once, except for 3 late records \(/m);
});
