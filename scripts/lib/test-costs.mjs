/** Reports what each test file has cost, from the events of a run (ava-config.mjs). */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { processOf } from './ava-tally.mjs';
import { root } from './setup.mjs';

const TABLE = 'dist/tests/costs.tsv';
const PRINTED_FILES = 10;

/** `{ file, seconds, processorSeconds, starts }` for each test process, the costliest first. */
export function costsOf(events) {
  const eventsByFile = new Map();
  for (const event of events) {
    if (event.testFile === undefined) continue;
    if (!eventsByFile.has(event.testFile)) eventsByFile.set(event.testFile, []);
    eventsByFile.get(event.testFile).push(event);
  }
  const costs = [...eventsByFile.values()].map((own) => {
    const times = own.flatMap(({ at }) => at ?? []);
    return {
      file: processOf(own[0], own),
      seconds: times.at(-1) - times[0],
      processorSeconds: sum(own, 'processorSeconds'),
      starts: sum(own, 'starts'),
    };
  });
  return costs.sort((a, b) => b.processorSeconds - a.processorSeconds);
}

/** Prints the costliest files, and writes all of them to a table. */
export function reportCosts(events) {
  const costs = costsOf(events);
  const rows = costs.map(({ file, seconds, processorSeconds, starts }) =>
    [processorSeconds.toFixed(1), seconds.toFixed(1), starts, file].join('\t'),
  );
  const lines = ['CPU s\twall s\tstarts\tfile', ...rows];
  writeFileSync(join(root, TABLE), `${lines.join('\n')}\n`);
  console.log(lines.slice(0, PRINTED_FILES + 1).join('\n'));
  const total = sum(costs, 'processorSeconds').toFixed(1);
  console.log(`${total}\t\t${sum(costs, 'starts')}\tin total; ${TABLE} lists every file`);
}

function sum(objects, field) {
  return objects.reduce((total, object) => total + (object[field] ?? 0), 0);
}
