/** The program behind `npm run soak -- outcomes`, whose script describes the arguments. */
import { writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { Workshop } from '../crash/program.ts';
import { type Combination, formatRow, nameOf, readTable, TABLE } from './combination.ts';
import { readRecordings, writeRecordings } from './facts-file.ts';
import { UNPATCHED } from './folder.ts';
import { groupsOf, needsServer, type Observation, observe } from './observe.ts';
import { RECORDERS } from './recorder.ts';
import { recordingOf } from './recording.ts';
import { Servers } from './servers.ts';

const { values: flags, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    record: { type: 'boolean' },
    facts: { type: 'boolean' },
    messages: { type: 'boolean' },
    jobs: { type: 'string', default: '2' },
  },
});
const filter = new RegExp(positionals[0] ?? '');
const rows = readTable();
const expected = new Map(rows.map(({ combination, outcome }) => [nameOf(combination), outcome]));
const chosen = rows
  .filter(({ combination, outcome }) => filter.test(`${nameOf(combination)} => ${outcome}`))
  .map(({ combination }) => combination);
const servers = new Servers();
const counts = { same: 0, different: 0 };
const workshop = new Workshop();
const program = flags.facts ? (await workshop.buildAll(RECORDERS)).recorder : UNPATCHED;

/** Facts that have led to a wrong outcome are not saved. */
function saveFacts(observation: Observation): void {
  const name = nameOf(observation.combination);
  if (observation.outcome !== expected.get(name) && !flags.record) return;
  writeRecordings(readRecordings().set(name, recordingOf(observation)));
}

function report({ combination, outcome, messages }: Observation): void {
  const name = nameOf(combination);
  const isSame = outcome === expected.get(name);
  counts[isSame ? 'same' : 'different'] += 1;
  if (!isSame) console.log(`- ${formatRow({ combination, outcome: expected.get(name) ?? '' })}`);
  if (!isSame || flags.messages) console.log(`+ ${formatRow({ combination, outcome })}`);
  if (flags.messages) console.log(messages.replace(/^(?=.)/gm, '    '));
  if (isSame || !flags.record) return;
  const lines = readTable().map((row) =>
    formatRow(nameOf(row.combination) === name ? { combination, outcome } : row),
  );
  writeFileSync(TABLE, `${lines.join('\n')}\n`);
}

/** Takes groups from `queue` until it is empty. After an error, the rest of a group starts afresh. */
async function work(queue: Combination[][]): Promise<void> {
  for (let group = queue.shift(); group !== undefined; group = queue.shift()) {
    let done = 0;
    try {
      for await (const observation of observe(group, servers, program)) {
        if (flags.facts) saveFacts(observation);
        report(observation);
        done += 1;
      }
    } catch (error) {
      console.log(`! ${nameOf(group[done] ?? group[0])}: ${error}`);
      if (done > 0 && done + 1 < group.length) queue.unshift(group.slice(done + 1));
    }
  }
}

const local = groupsOf(chosen.filter((combination) => !needsServer(combination)));
const workers = Array.from({ length: Number(flags.jobs) }, () => work(local));
await Promise.all(workers);
try {
  await work(groupsOf(chosen.filter(needsServer))); // one at a time, since they share the servers
} finally {
  workshop.close();
  await servers.stop();
}
const missing = chosen.length - counts.same - counts.different;
console.log(`${counts.same} same, ${counts.different} different, ${missing} without an outcome`);
const hasFailed = chosen.length === 0 || missing > 0 || (counts.different > 0 && !flags.record);
process.exitCode = hasFailed ? 1 : 0;
