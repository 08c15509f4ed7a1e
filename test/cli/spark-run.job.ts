import test from 'ava';
import { Place } from '../e2e/helpers/place.ts';
import { oneLine } from '../helpers/one-line.ts';

const JOB = 'import rainstorm\nevents = rainstorm.jsonl()\nevents.run()\n';

test('run --spark hands its options to the driver, and passes on its refusal', async (t) => {
  const place = new Place(t);
  place.write('job.py', JOB);
  const words = ['run', 'job.py', '--spark', 'local', '--strict', '--source', 'events=hydfs:x'];
  const { code, stderr } = await place.run([...words, '--no-spreadsheet']);
  t.regex(stderr, /^rainstorm: cannot run job\.py on Spark: the source events does not read files/);
  t.is(code, 2);
});

test('a query reaches the driver with its variables', async (t) => {
  const place = new Place(t);
  place.write('job.sql', `FROM source('\${NAME}')`);
  const words = ['run', 'job.sql', '--spark', 'local', '--env', 'NAME=a/**'];
  const { code, stderr } = await place.run(words);
  t.regex(stderr, /^rainstorm: cannot run job\.sql on Spark: .*\n +hint: .* each level of a\/\*\*/);
  t.is(code, 2);
});

test('options of the engine and of Spark cannot be mixed', async (t) => {
  const place = new Place(t);
  place.write('job.py', JOB);
  place.write('job.yaml', '');
  for (const [words, message] of [
    [['job.py', 'in', '--spark', 'local', '--follow'], /--follow does not apply to --spark/],
    [['job.py', 'in', '--files', 'a'], /apply only with --spark/],
    [['job.yaml', '--spark', 'local'], /--spark needs a Python file/],
  ] as const) {
    const { code, stderr } = await place.run(['run', ...words]);
    t.regex(oneLine(stderr), message);
    t.is(code, 2);
  }
});
