/** Local jobs that the release f3ac2679e left take more input, and give their exact results. */
import test, { type ExecutionContext } from 'ava';
import { command } from '../cli/helpers.ts';
import { asking, checkResumed, sorted, untilRecords } from '../fixtures/format-4/checks.ts';
import {
  ARCHIVE,
  COMMANDS,
  drop,
  idsFrom,
  STORED,
  send,
  setPrices,
  storedRows,
} from '../fixtures/format-4-f3ac2679e/local.ts';
import { readTable } from '../fixtures/format-4-fcae8d84/contents.ts';
import { Place } from './helpers/place.ts';

async function continuePlugIns(
  t: ExecutionContext,
  name: 'queue' | 'ledger',
  { feed, expected }: { feed: (dir: string) => void; expected: readonly unknown[] },
): Promise<void> {
  const { dir, id } = await ARCHIVE.extractJob(t, name);
  feed(dir);
  const running = new Place(t, dir).start(COMMANDS[name]);
  t.teardown(() => running.interrupt());
  await untilRecords(() => storedRows(dir), expected, running.ended);
  const ask = asking(t, (words) => command(dir, words));
  await ask('stop', 'q');
  t.is((await running.ended).code, 0, running.stderr());
  t.deepEqual(sorted(storedRows(dir)), sorted(expected));
  await checkResumed(t, { name: 'q', id, ask });
}

test.serial('a killed copy between two plug-ins continues at their stored positions', (t) =>
  continuePlugIns(t, 'queue', {
    feed: (dir) => send(dir, idsFrom(STORED, 300)),
    expected: idsFrom(0, 300).map((id) => ({ id })),
  }),
);

test.serial("a query over a plug-in's changes updates its stored rows", (t) =>
  continuePlugIns(t, 'ledger', {
    feed: (dir) => setPrices(dir, [0, 2, STORED + 1], 10),
    expected: [
      { odd: 0, total: STORED + 16 },
      { odd: 1, total: STORED + 10 },
    ],
  }),
);

test.serial(
  'a stored nightly load adds only the next file, and keeps its dead letter',
  async (t) => {
    const place = new Place(t, (await ARCHIVE.extractJob(t, 'nightly')).dir);
    drop(place.dir, 'wed.csv', [6]);
    const { stderr } = await place.run(COMMANDS.nightly);
    t.deepEqual(
      sorted(readTable(place.dir)),
      sorted([1, 3, 4, 5, 6].map((id) => ({ id }))),
      stderr,
    );
    t.regex((await place.run(['dlq', 'ls', 'q', '--earlier'])).stdout, /mon\.csv.*two/);
  },
);
