/** The exit code of the commands that leave a job with dead letters. */
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { oneLine } from '../helpers/one-line.ts';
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

  writeFileSync(join(cwd, 'prices.py'), PRICES.replace('.price', '.price.lstrip("$")'));
  const retried = await call('dlq', 'retry', 'prices', '1');
  t.is(retried.code, 4, retried.stderr);
  t.regex(retried.stderr, /lack 1 failed record /);
  t.is(results(), '20\n7\n35\n');

  t.is((await call('dlq', 'dismiss', 'prices')).stderr, 'dismissed 1 failed record\n');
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
