/** A bounded job is killed, and its script is edited before it runs again. */
import test, { type ExecutionContext } from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { rainstorm } from '../helpers/processes.ts';
import { Place } from './helpers/place.ts';

const script = (factor: number): string => `import rainstorm
numbers = rainstorm.lines('in.txt')
numbers.transform(lambda line: {'n': int(line) * ${factor}})
numbers.run()
`;

/** The job has stored the results of the factor 1, and its script now has the factor 10. */
async function killedAndEdited(t: ExecutionContext, words: readonly string[]): Promise<Place> {
  const place = new Place(t);
  place.write('in.txt', '1\n2\n');
  place.write('scale.py', script(1));
  const env = { RAINSTORM_FAILPOINT: 'sink.appended-not-acked' };
  t.is((await rainstorm(t, words, { cwd: place.dir, env })).signal, 'SIGKILL');
  place.write('scale.py', script(10));
  return place;
}

test('an edited job starts again, so that all results come from the new code', async (t) => {
  const words = ['run', 'scale.py', '-o', 'out.csv'];
  const place = await killedAndEdited(t, words);
  t.regex(oneLine(await place.done(t, words)), /scale\.py has changed, .* so the job is rebuilt/);
  t.is(place.text('out.csv'), 'n\n10\n20\n');
});

test('an edited job that has added to a table continues only with --keep-state', async (t) => {
  const words = ['run', 'scale.py', '-o', 'sqlite:shop.db/numbers'];
  const place = await killedAndEdited(t, words);
  const refused = await place.run(words);
  t.is(refused.code, 2);
  t.regex(oneLine(refused.stderr), /scale\.py has changed, .*--keep-state/);
  await place.done(t, [...words, '--keep-state']);
  const { stdout } = await place.run(['sql', "FROM 'sqlite:shop.db/numbers' ORDER BY n"]);
  t.is(stdout, '{"n":1}\n{"n":2}\n');
});
