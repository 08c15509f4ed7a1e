/** A file that a query follows is replaced, while its reader runs or between two attempts. */
import { copyFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { FollowedLog } from '../../src/connectors/files/followed-log.ts';
import { isFault, silentLog, systemClock } from '../../src/core/index.ts';
import { parseJobFile, type SourceSpec } from '../../src/job/index.ts';
import { KernelPool, recordFormatOf } from '../../src/kernels/index.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';

const JOB = `
sources: [{ file: prices, follow: true, encoding: utf-8, skip: 0 }]
stages: [{ name: same, type: transform, run: identity }]
sink: { file: out }
`;
const LOG = parseJobFile(JOB, 'job.yaml', '/').sources[0];
const JSON_LINES: SourceSpec = { ...LOG, queriedAs: 'rows' };
const CSV: SourceSpec = {
  ...JSON_LINES,
  format: 'csv',
  delimiter: ',',
  header: ['id', 'price'],
  decimal: '.',
};
const OLD = '1,10\n2,20\n';
const FAILS = 'fails';

type Save = (path: string, text: string) => void;

const inPlace: Save = (path, text) => writeFileSync(path, text);
const byRename: Save = (path, text) => {
  writeFileSync(`${path}.tmp`, text);
  renameSync(`${path}.tmp`, path);
};
const keepingOld =
  (suffix: string, keep = renameSync): Save =>
  (path, text) => {
    keep(path, path + suffix);
    writeFileSync(path, text);
  };

/** What is read after `OLD` has been replaced with `text`, followed by a mark for each warning. */
async function outcome(
  t: ExecutionContext,
  source: SourceSpec,
  { save, text, resumes }: { save: Save; text: string; resumes: boolean },
): Promise<string> {
  const path = join(tmpDir(t), 'prices');
  const kernels = new KernelPool({ threads: 0, log: silentLog });
  const routes = { consumers: 1, slots: new Uint16Array(1024), keyBy: [] };
  const records = {
    source,
    formatOf: recordFormatOf,
    decimalColumns: new Map(),
    sourceIndex: 0,
    kernels,
    routes,
  };
  let marks = '';
  const warn = async (): Promise<void> => {
    marks += '!';
  };
  const options = { path, records, clock: systemClock, log: silentLog, warn };
  writeFileSync(path, OLD);
  let log = await FollowedLog.begin(options);
  t.teardown(() => log.close());
  await log.take(0, 100);
  if (resumes) await log.close();
  save(path, text);
  if (resumes) log = await FollowedLog.resume(options, structuredClone(log.place));
  try {
    const cut = await log.take(2, 100);
    return Buffer.from(cut?.text ?? []).toString() + marks;
  } catch (error) {
    if (isFault(error, 'SOURCE_SAVED_AGAIN')) return FAILS;
    throw error;
  }
}

const EDITED = '1,111\n2,20\n';
const OTHER = '3,300\n4,400\n';
const CASES: readonly (readonly [string, SourceSpec, readonly Save[], string, string])[] = [
  ['an edited CSV file fails the job', CSV, [inPlace, byRename], OTHER, FAILS],
  [
    'a repeated line fails the job',
    JSON_LINES,
    [inPlace, byRename, keepingOld('~')],
    EDITED,
    FAILS,
  ],
  ['a table that has only grown is continued', CSV, [inPlace, byRename], `${OLD}3,3\n`, '3,3\n'],
  ['a table that is saved unchanged adds nothing', CSV, [inPlace, byRename], OLD, ''],
  [
    'a table with a key is read again',
    { ...CSV, queriedAs: 'keyed' },
    [byRename],
    EDITED,
    `${EDITED}!`,
  ],
  ['a log that lost its old file warns', JSON_LINES, [inPlace, byRename], OTHER, `${OTHER}!`],
  [
    'a rotated CSV file is a log',
    CSV,
    [keepingOld('.1'), keepingOld('.1', copyFileSync)],
    EDITED,
    EDITED,
  ],
  ['a file that no query reads is a log', LOG, [inPlace, byRename], EDITED, EDITED],
];

for (const [title, source, saves, text, expected] of CASES) {
  test(title, async (t) => {
    for (const save of saves) {
      for (const resumes of [false, true]) {
        t.is(await outcome(t, source, { save, text, resumes }), expected);
      }
    }
  });
}

test('a CSV file that was moved away while it was open is a log', async (t) => {
  const moved = { save: keepingOld('-done'), text: OTHER, resumes: false };
  t.is(await outcome(t, CSV, moved), `${OTHER}!`);
});
