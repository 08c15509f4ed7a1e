/** Reports what each test file has cost, from the events of a run (ava-config.mjs). */
import { writeFileSync } from 'node:fs';
import { cpus } from 'node:os';
import { join } from 'node:path';
import { processOf } from './ava-tally.mjs';
import { root } from './setup.mjs';
import { slownessOf } from './speed-probe.mjs';
import { sum } from './test-budgets.mjs';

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

/** The lines of the table. A scaled time is the processor time that the reference machine would need. */
export function costLines(events) {
  const slowness = slownessOf(events);
  const rows = costsOf(events).map(({ file, seconds, processorSeconds, starts }) => {
    const times = [processorSeconds, processorSeconds / slowness, seconds];
    return [...times.map((time) => time.toFixed(1)), starts, file].join('\t');
  });
  return ['CPU s\tscaled\twall s\tstarts\tfile', ...rows];
}

/** The seconds that the machine's processors have been busy and idle so far. */
export function machineSeconds() {
  const times = cpus().map((processor) => processor.times);
  const busy = sum(times, 'user') + sum(times, 'nice') + sum(times, 'sys') + sum(times, 'irq');
  return { busy: busy / 1000, idle: sum(times, 'idle') / 1000 };
}

/** Prints the costliest files, and writes all of them to a table. `before` is `machineSeconds` at the start. */
export function reportCosts(events, before) {
  const lines = costLines(events);
  writeFileSync(join(root, TABLE), `${lines.join('\n')}\n`);
  console.log(lines.slice(0, PRINTED_FILES + 1).join('\n'));
  const total = sum(events, 'processorSeconds');
  const times = `${total.toFixed(1)}\t${(total / slownessOf(events)).toFixed(1)}`;
  console.log(`${times}\t\t${sum(events, 'starts')}\tin total; ${TABLE} lists every file`);
  const { busy, idle } = machineSeconds();
  const others = Math.max(0, busy - before.busy - total);
  console.log(`${others.toFixed(1)}\t\t\t\tin servers, orphans and other programs`);
  console.log(`${(idle - before.idle).toFixed(1)}\t\t\t\tidle`);
}
