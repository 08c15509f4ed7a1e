/** The real program gives the expected outcome for the cases marked `replay`. */
import test from 'ava';
import { Place } from '../../e2e/helpers/place.ts';
import { oneLine } from '../../helpers/one-line.ts';
import { allCases, DEFAULT_SINK, type Outcome } from './case-file.ts';
import { mismatchOf } from './mismatch.ts';
import type { Run } from './runs.ts';

function writeJob(place: Place, { query, tables, types, steps }: Run): void {
  const [{ csv, sample }] = tables;
  const header = csv === null ? [] : [csv];
  const later = steps.flatMap((step) => (step.kind === 'batch' ? step.rows : []));
  place.write('in', [...header, ...sample, ...later, ''].join('\n'));
  const table = csv === null ? "t=rainstorm.jsonl('in')" : '';
  const call = `rainstorm.sql(${JSON.stringify(query)}, types=${JSON.stringify(types)}, ${table})`;
  place.write('job.py', `import rainstorm\n${call}.to('out.jsonl')\nrainstorm.run()\n`);
}

for (const { name, runs, expected } of allCases().filter(({ isReplayed }) => isReplayed)) {
  test.serial(name, async (t) => {
    const place = new Place(t);
    writeJob(place, runs[0]);
    const { code, stderr } = await place.run(['run', 'job.py']);
    const message = oneLine(stderr).replaceAll(/\s+/g, ' ');
    const rejected = Number(/(\d+) records? failed/.exec(message)?.[1] ?? 0);
    const outcome: Outcome =
      code === 0 || rejected > 0
        ? {
            kind: 'rows',
            sinks: { [DEFAULT_SINK]: place.lines('out.jsonl') },
            rejected,
            warnings: message,
          }
        : { kind: 'error', message };
    t.is(mismatchOf(outcome, expected), null, stderr);
  });
}
