/**
 * Ava's configuration for `npm test`: that of package.json, and each event of the run written as a
 * JSON line to the file named by RAINSTORM_TEST_EVENTS. (Ava 8.1.2's TAP reporter throws when a test
 * file calls process.exit, so its events are the one account that is always complete.)
 *
 * Each line says when it was written, `at` in seconds, and the last one of a test file how much
 * processor time its process has taken, with all children that it waited for.
 */
import { appendFileSync, readdirSync, readFileSync } from 'node:fs';
import { join, sep } from 'node:path';
import { fileURLToPath } from 'node:url';

/** Folders whose files start programs and wait for them. */
const LONG = ['cluster', 'provision', 'sim', 'e2e', 'crash'];
/** How far into the run the last file of those folders starts, so that short files fill its end. */
const LONG_UNTIL = 0.8;
/** Each of these takes a large part of the run. */
const FIRST = [
  'sdk/python.test.ts',
  'connectors/kafka/kafka.test.ts',
  'manual/examples.test.ts',
  'sim/worker.test.ts',
];

/** The unit of /proc/PID/stat: 100 on each Linux that Node runs on. */
const TICKS_A_SECOND = 100;

const description = new URL('../../package.json', import.meta.url);
const { ava } = JSON.parse(readFileSync(description, 'utf8'));

const root = fileURLToPath(new URL('../..', import.meta.url));
const places = placesOf(join(root, 'test'));
const hooks = new URL('source-hooks.mjs', import.meta.url);
const { RAINSTORM_TEST_SOURCES: sources } = process.env;

export default {
  ...ava,
  nodeArguments: sources !== undefined ? [`--import=${hooks.href}`] : [],
  sortTestFiles: (a, b) => places.get(a) - places.get(b) || a.localeCompare(b),
  nonSemVerExperiments: { observeRunsFromConfig: true },
  observeRun({ events }) {
    record(events, process.env.RAINSTORM_TEST_EVENTS);
  },
};

/**
 * Where each test file stands in the order, from 0 to 1: files of both kinds are dealt evenly, so that
 * those that wait and those that compute run side by side, and no more clusters than there are processors.
 */
function placesOf(folder) {
  const files = readdirSync(folder, { recursive: true }).filter((name) =>
    name.endsWith('.test.ts'),
  );
  const rankOf = (name) => LONG.indexOf(name.split(sep)[0]);
  const long = files.filter((name) => rankOf(name) >= 0);
  const short = files.filter((name) => rankOf(name) < 0);
  const entries = [long, short].flatMap((kind) => {
    const sorted = kind.toSorted((a, b) => rankOf(a) - rankOf(b) || a.localeCompare(b));
    const step = (kind === long ? LONG_UNTIL : 1) / kind.length;
    return sorted.map((name, i) => [
      join(folder, name),
      FIRST.includes(name) ? 0 : (i + 0.5) * step,
    ]);
  });
  return new Map(entries);
}

async function record(events, path) {
  let before = childrenSeconds();
  for await (const event of events) {
    const line = { ...outline(event), at: performance.now() / 1000 };
    if (event.type === 'worker-finished' || event.type === 'worker-failed') {
      const seconds = childrenSeconds();
      line.processorSeconds = seconds - before;
      before = seconds;
    }
    appendFileSync(path, `${JSON.stringify(line)}\n`);
  }
}

/** What the tally needs of an event. */
function outline(event) {
  const { type, testFile, title, skip, todo, duration } = event;
  if (type !== 'stats') return { type, testFile, title, skip, todo, duration };
  const { byFile: _, ...stats } = event.stats;
  return { type, stats };
}

/** Processor time of the test processes that have ended, and of all that they waited for. */
function childrenSeconds() {
  const stat = readFileSync('/proc/self/stat', 'utf8');
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return (Number(fields[13]) + Number(fields[14])) / TICKS_A_SECOND;
}
