import test from 'ava';
import { LetterCounter } from '../../src/health/index.ts';
import { letterInputs, lettersOf } from '../../src/page/letters.ts';

function serviceOf(files: Readonly<Record<string, readonly object[]>>) {
  const bytes = new Map(
    Object.entries(files).map(([name, lines]) => {
      return [
        `jobs/a/${name}`,
        Buffer.from(lines.map((line) => `${JSON.stringify(line)}\n`).join('')),
      ];
    }),
  );
  return {
    job: async () => ({ job: 'a' }),
    spec: async () => ({ sources: [], stages: [] }),
    list: async (name: string) => {
      const found = bytes.get(name);
      return found === undefined ? [] : [{ name, length: found.length }];
    },
    async *read(name: string, from = 0) {
      yield bytes.get(name)?.subarray(from) ?? new Uint8Array();
    },
  };
}

function letter(line: number, cause: string, more: object = {}) {
  const about = { stage: 'clean', task: 0, reason: 'exited with 1', key: 'k' };
  return {
    id: `in.txt:${line}`,
    ...about,
    value: `v${line}`,
    trace: `Traceback\n${cause}\n`,
    ...more,
  };
}

const letters = [
  letter(1, "ValueError: no float: 'n/a'", { at: 100 }),
  letter(2, 'IndexError: index 7 out of range'),
  letter(3, "ValueError: no float: 'none'", { at: 300 }),
  letter(4, "ValueError: no float: ''", { at: 400 }),
];

test('letters with the same error are together, whatever the value was, the newest group first', async (t) => {
  const { groups, isPart } = await lettersOf(serviceOf({ 'dead-letters': letters }), 'sensors');
  t.false(isPart);
  t.like(groups[0], { count: 3, from: 100, to: 400, cause: "ValueError: no float: ''" });
  t.is(groups[0].newest.id, 'in.txt:4');
  t.like(groups[1], { count: 1, from: null });
});

test('letters that were taken in again are counted and left out', async (t) => {
  const retries = [{ letters: [[1, 2]] }, { letters: [[4, 4]] }];
  const service = serviceOf({ 'dead-letters': letters, retries });
  const { groups, retaken } = await lettersOf(service, 'sensors');
  t.deepEqual([groups.length, groups[0].newest.id, retaken], [1, 'in.txt:3', 3]);
  t.deepEqual(await new LetterCounter('a').count(service), { total: 4, open: 1 });
  t.is(await letterInputs(service, 'sensors'), 'v3\n');
});

test('of a long file the end is read, from a whole line on', async (t) => {
  const long = Array.from({ length: 3000 }, (_, i) => letter(i, 'Error', { key: 'x'.repeat(500) }));
  const { groups, isPart } = await lettersOf(serviceOf({ 'dead-letters': long }), 'sensors');
  t.true(isPart);
  t.is(groups[0].newest.id, 'in.txt:2999');
  t.true(groups[0].count > 1000 && groups[0].count < 3000);
});
