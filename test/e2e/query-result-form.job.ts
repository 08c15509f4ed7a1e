/** Deduplication can give plain rows or changes, and each reader gets the form that it was written for. */
import test, { type ExecutionContext } from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { Place } from './helpers/place.ts';

const FIRSTS = "SELECT id FROM 'events.log' QUALIFY row_number() OVER (PARTITION BY id) = 1";
const EVENTS = '{"id": 1}\n{"id": 1}\n{"id": 2}\n';
const ROWS = [{ id: 1 }, { id: 2 }];
const CHANGES = ROWS.map((after) => ({ op: 'insert', before: null, after }));
const WARNING = /could be plain rows/;

/** The first two results in `out.jsonl`, and the messages. */
async function follow(t: ExecutionContext, words: string[], script = '') {
  const place = new Place(t);
  place.write('events.log', EVENTS);
  place.write('job.py', `import rainstorm\nFIRSTS = "${FIRSTS}"\n${script}\nrainstorm.run()\n`);
  const job = place.start(words);
  try {
    await place.untilLines(2, 'out.jsonl');
  } finally {
    job.interrupt();
  }
  const { stderr } = await job.ended;
  const lines = place.lines('out.jsonl').sort();
  return { results: lines.map((line) => JSON.parse(line)), stderr };
}

test('a file gets the changes of a deduplication with a warning, unless --emit chooses', async (t) => {
  const words = ['sql', FIRSTS, '--follow=events', '--to', 'out.jsonl'];
  const unsaid = await follow(t, words);
  t.deepEqual(unsaid.results, CHANGES);
  t.regex(unsaid.stderr, /choose with --emit rows or --emit changes/);
  for (const [form, expected] of Object.entries({ rows: ROWS, changes: CHANGES })) {
    const { results, stderr } = await follow(t, [...words, '--emit', form]);
    t.deepEqual(results, expected);
    t.notRegex(stderr, WARNING);
  }
});

test('a step that reads after gets changes, also if the query is compiled while it runs', async (t) => {
  const script = `events = rainstorm.jsonl('events.log', follow=True)
events.transform(lambda event: event)
firsts = rainstorm.sql(FIRSTS.replace("'events.log'", 'events'), events=events)
firsts.transform(lambda change: change.get('after'))
firsts.to('out.jsonl')`;
  const { results, stderr } = await follow(t, ['run', 'job.py'], script);
  t.deepEqual(results, ROWS);
  t.notRegex(stderr, WARNING);
});

test('--emit refuses a form that the query cannot give', async (t) => {
  const place = new Place(t);
  place.write('events.log', EVENTS);
  const words = ['sql', "SELECT count(*) FROM 'events.log'", '--follow', '--emit', 'rows'];
  const { code, stderr } = await place.run(words);
  t.is(code, 2);
  t.regex(oneLine(stderr), /cannot be plain rows; remove --emit rows/);
});
