/** A result without the key of a file with `keep: last` never replaces another, nor does a group whose key looks alike. */
import test from 'ava';
import { Place } from '../e2e/helpers/place.ts';

const ROWS = '{"geo":{"id":1},"n":1}\n{"n":2}\n{"geo":{},"n":3}\n';

test("a Python job's result without the key is a dead letter", async (t) => {
  const place = new Place(t);
  place.write('in.jsonl', ROWS);
  const script = `import rainstorm
rainstorm.jsonl('in.jsonl').to('out.jsonl', keep='last', key='geo.id')
rainstorm.run()
`;
  const { code } = await place.run(['run', place.write('latest.py', script)]);
  t.deepEqual([code, place.lines('out.jsonl').map((line) => JSON.parse(line).n)], [4, [1]]);
  const letters = await place.list<{ id: string }[]>('dlq', 'show', 'latest');
  t.deepEqual(
    letters.map(({ id }) => id),
    ['in.jsonl:1', 'in.jsonl:2'],
  );
});

test('one of the line protocol fails the job', async (t) => {
  const place = new Place(t);
  place.write('in.jsonl', ROWS);
  const stages = [{ name: 'same', type: 'filter', run: 'identity' }];
  const sink = { file: 'out.jsonl', format: 'value', keep: 'last', keyBy: 'geo.id' };
  place.write('job.json', JSON.stringify({ sources: [{ file: 'in.jsonl' }], stages, sink }));
  const { code, stderr } = await place.run(['run', 'job.json']);
  t.is(code, 1);
  t.regex(stderr, /lacks the field geo.id, .*\{"n":2\}/);
});

test('a group whose key only looks like that of another is a dead letter, with any tasks', async (t) => {
  for (const tasks of [1, 3]) {
    const place = new Place(t);
    place.write('in.jsonl', '{"id":1}\n{"id":"1"}\n{"id":1}\n');
    place.write(
      'count.py',
      `import rainstorm
rainstorm.jsonl().aggregate({'n': rainstorm.agg.count()}, key='id').run()
`,
    );
    const stages = [
      { name: 'count', type: 'aggregate', run: 'count.py', tasks, tasksMax: tasks + 1 },
    ];
    const sink = { file: 'out.jsonl', format: 'value', keep: 'last' };
    place.write('job.json', JSON.stringify({ sources: [{ file: 'in.jsonl' }], stages, sink }));
    const { code } = await place.run(['run', 'job.json']);
    t.deepEqual([code, place.lines('out.jsonl')], [4, ['{"id": 1, "n": 2}']]);
  }
});
