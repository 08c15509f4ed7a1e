/** What a stage's `deadline` counts in a file with a query. */
import test, { type ExecutionContext } from 'ava';
import { Place } from './helpers/place.ts';

const SLOW_PLANNING = `
from rainstorm.runtime.query import tables
compile_sampled = tables.compile_sampled
def slowly(*arguments):
    time.sleep(5)
    return compile_sampled(*arguments)
tables.compile_sampled, tables.SAMPLE_BYTES = slowly, 1
`;
const NO_PAUSE = `
from rainstorm.runtime.deadline import DeadlinePause
DeadlinePause.__enter__ = DeadlinePause.__exit__ = lambda *_: None
`;

/** The results for two rows. The query reads a step, so it is planned when the first row arrives. */
async function resultsOf(t: ExecutionContext, patches: string, second = '2'): Promise<string[]> {
  const place = new Place(t);
  place.write('in.txt', `1\n${second}\n`);
  place.write(
    'rows.py',
    `import rainstorm, time
${patches}
lines = rainstorm.lines()
@lines.transform
def parse(line):
    while line == 'hang':
        time.sleep(1)
    return {'id': int(line)}
rainstorm.sql('SELECT id FROM rows', rows=lines).run()
`,
  );
  const stages = [{ name: 'rows', type: 'aggregate', run: 'rows.py', deadline: '2s' }];
  await place.run(
    place.job({ sources: ['in.txt'], stages, sink: { file: 'out.txt', format: 'value' } }),
  );
  return place.files().includes('out.txt') ? place.lines() : [];
}

test('without the pause, slow planning costs a record', async (t) => {
  t.false((await resultsOf(t, SLOW_PLANNING + NO_PAUSE)).includes('{"id":1}'));
});

test('slow planning does not count against the deadline, but a later hang does', async (t) => {
  t.deepEqual(await resultsOf(t, SLOW_PLANNING, 'hang'), ['{"id":1}']);
});
