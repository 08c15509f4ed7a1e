/** `npm run demo:autoscale`: a stage that gets more tasks by itself, because each one has too much to do. */
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { demonstrate } from './lib/demonstration.mjs';

const WORD = 'Punched Telspar';
const LOOK_MS = 1000;

await demonstrate({
  title: 'autoscale: 1,000 records/s arrive, and a stage gains a task above 400 records/s per task',
  name: 'autoscale',
  lines: 25_000,
  stages: [
    ['filter.py', `'${WORD}'`, 'filter'],
    ['project.py', '0 1 2', 'transform'],
  ],
  tasks: 1,
  marks: [100, 400],
  rate: 1000,
  check: checkFields,
  during: printChanges,
});

/** Prints each scaling event, until the job has ended. */
async function printChanges(cluster) {
  let printed = 0;
  for (;;) {
    const [job] = JSON.parse(await cluster.rainstorm(['jobs', '--json'], { quiet: true }));
    const changes = (job?.events ?? []).filter(({ kind }) => kind === 'stage-scaled');
    for (const { text } of changes.slice(printed)) console.error(text);
    printed = changes.length;
    if (job?.endedAt !== null && job?.endedAt !== undefined) break;
    await sleep(LOOK_MS);
  }
  if (printed === 0) throw new Error('no stage was scaled');
}

/** Each sign with the word is there once, with its first three fields. */
async function checkFields(source, output) {
  const wanted = linesOf(source)
    .filter((line) => line.includes(WORD))
    .map((line) => line.split(',').slice(0, 3).join(','));
  const found = linesOf(output).map((line) => line.slice(line.indexOf(': ') + 2));
  if (wanted.toSorted().join('\n') !== found.toSorted().join('\n')) {
    throw new Error(
      `the ${found.length} output lines differ from the ${wanted.length} expected lines`,
    );
  }
  return `${found.length} signs`;
}

function linesOf(path) {
  return readFileSync(path, 'utf8').trimEnd().split('\n');
}
