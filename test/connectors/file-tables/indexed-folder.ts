/** A folder of documents, and the job that keeps their paragraphs in an SQLite table. */
import { existsSync, readFileSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import { isDeepStrictEqual } from 'node:util';
import type { ExecutionContext } from 'ava';
import type { Place, Running } from '../../e2e/helpers/place.ts';
import { until } from '../../helpers/poll.ts';

/** `n` counts from `first`. The model notes each text that it gets in the file `calls`. */
export function indexScript(place: Place, { source = 'docs/*.md', first = 0 } = {}): string {
  return `import rainstorm

def encode(texts):
    with open(${JSON.stringify(place.path('calls'))}, 'a') as calls:
        calls.writelines(f'{text}\\n' for text in texts)
    return [text.upper() for text in texts]

docs = rainstorm.files(${JSON.stringify(source)}, follow=True)

@docs.transform
def chunks(doc):
    for n, text in enumerate(doc['text'].split('\\n\\n'), ${first}):
        assert text != 'bad'
        yield {'path': doc['path'], 'n': n, 'text': text}

@docs.batch(cache='text')
def embed(rows):
    return [{**row, 'vector': vector} for row, vector in zip(rows, encode([row['text'] for row in rows]))]

docs.to('sqlite:search.db/chunks', key=['path', 'n'])
rainstorm.run()
`;
}

/** A followed job, which also ends if the test fails. */
export function started(t: ExecutionContext, place: Place, words: readonly string[]): Running {
  const job = place.start(words);
  t.teardown(async () => {
    job.interrupt();
    await job.ended;
  });
  return job;
}

/** The texts that the model has got, in order. */
export function embedded(place: Place): string[] {
  return readFileSync(place.path('calls'), 'utf8').trimEnd().split('\n');
}

/** The rows of a table of `search.db`, each with its values joined by spaces; null while it has no such table. */
export function rowsOf(place: Place, table: string): string[] | null {
  if (!existsSync(place.path('search.db'))) return null;
  using db = new DatabaseSync(place.path('search.db'), { timeout: 60_000 });
  if (db.prepare('SELECT 1 FROM sqlite_schema WHERE name = ?').get(table) === undefined)
    return null;
  const rows = db.prepare(`SELECT * FROM ${table}`).all();
  return rows.map((row) => Object.values(row).join(' ')).toSorted();
}

export async function untilRows(
  place: Place,
  expected: readonly string[],
  { table = 'chunks', log = (): string => '' } = {},
): Promise<void> {
  const hasThem = () => isDeepStrictEqual(rowsOf(place, table), expected.toSorted());
  await until(hasThem, { what: `the rows ${expected.join(', ')}` }).catch((cause) => {
    throw new Error(`${table} has ${rowsOf(place, table)?.join(', ')}\n${log()}`, { cause });
  });
}
