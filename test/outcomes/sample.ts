import type { ExecutionContext } from 'ava';
import type { Program } from '../crash/program.ts';
import { nameOf, readTable } from './combination.ts';
import { readRecordings } from './facts-file.ts';
import { groupsOf, observe } from './observe.ts';
import { recordingOf } from './recording.ts';
import { Servers } from './servers.ts';

/** Asserts that the named combinations, which need no server, have their recorded outcomes and facts. Returns their messages. */
export async function checkOutcomes(
  t: ExecutionContext,
  names: readonly string[],
  program: Program,
): Promise<string> {
  t.timeout(600_000);
  const table = readTable();
  const rows = table.filter(({ combination }) => names.includes(nameOf(combination)));
  t.is(rows.length, names.length, 'every name is in the table');
  const recordings = readRecordings();
  let allMessages = '';
  for (const group of groupsOf(rows.map(({ combination }) => combination))) {
    for await (const observation of observe(group, new Servers(), program)) {
      const { combination, outcome, messages } = observation;
      const name = nameOf(combination);
      const expected = rows.find((row) => row.combination === combination)?.outcome;
      t.is(outcome, expected, `${name}\n${messages}`);
      const stale = `the facts of "${name}" have changed; see test/outcomes/README.md`;
      // The facts of a second decision depend on how far the job has run by then.
      t.deepEqual(recordingOf(observation).decisions[0], recordings.get(name).decisions[0], stale);
      allMessages += messages;
    }
  }
  return allMessages;
}
