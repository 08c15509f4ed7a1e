import type { ExecutionContext } from 'ava';
import { corrected, nameOf, readCorrections, readTable } from './combination.ts';
import { groupsOf, observe } from './observe.ts';
import { Servers } from './servers.ts';

/** Asserts that the named combinations, which need no server, have their outcomes. Returns their messages. */
export async function checkOutcomes(
  t: ExecutionContext,
  names: readonly string[],
  program?: readonly string[],
): Promise<string> {
  t.timeout(600_000);
  const table = corrected(readTable(), readCorrections());
  const rows = table.filter(({ combination }) => names.includes(nameOf(combination)));
  t.is(rows.length, names.length, 'every name is in the table');
  let allMessages = '';
  for (const group of groupsOf(rows.map(({ combination }) => combination))) {
    for await (const { combination, outcome, messages } of observe(group, new Servers(), program)) {
      const expected = rows.find((row) => row.combination === combination)?.outcome;
      t.is(outcome, expected, `${nameOf(combination)}\n${messages}`);
      allMessages += messages;
    }
  }
  return allMessages;
}
