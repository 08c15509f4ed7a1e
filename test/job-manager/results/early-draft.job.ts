/** The Parquet file of a job that will end is encoded while the job runs. */
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import test, { type ExecutionContext } from 'ava';
import { resultsOf } from '../../../src/connectors/index.ts';
import { outputFileName, planJob } from '../../../src/job/index.ts';
import { FileDestination } from '../../../src/job-manager/results/file-destination.ts';
import { openLocalSnapshot } from '../../../src/job-manager/results/replace-file.ts';
import { nodeDisk } from '../../../src/storage/index.ts';
import { sinkOf } from '../../helpers/only-sink.ts';
import { until } from '../../helpers/poll.ts';
import { tmpDir } from '../../helpers/tmp-dir.ts';
import { openFiles, simDisk } from '../../hydfs/helpers.ts';
import { ManualClock } from '../../leader/helpers/manual-clock.ts';
import { specOf } from '../../leader/helpers/specs.ts';

const MIB_OF_ROWS = `{"n":1,"text":"${'x'.repeat(1000)}"}\n`.repeat(1024);

/** A job whose log has more than one row group, of which the first is in the draft. */
async function drafted(t: ExecutionContext) {
  const [spec, dir] = [specOf(1, [1]), tmpDir(t)];
  const path = join(dir, 'out.parquet');
  const sink = { ...spec.sink, file: path, format: 'parquet' } as const;
  const output = sinkOf(planJob('0af3', { ...spec, names: 'local', sink }));
  const fs = await openFiles(simDisk().mount());
  await fs.create(outputFileName(output));
  const append = (lines: string) => fs.append(outputFileName(output), Buffer.from(lines));
  writeFileSync(path, 'earlier');
  const file = await openLocalSnapshot({ fs, output, path, disk: nodeDisk });
  const destination = new FileDestination({ fs, output, file, clock: new ManualClock() });
  t.teardown(() => destination.close().then(() => fs.close()));
  destination.start((error) => t.fail(String(error)));
  for (let i = 0; i < 22; i++) await append(MIB_OF_ROWS);
  const draft = () => statSync(join(dir, '.rainstorm-0af3'), { throwIfNoEntry: false });
  await until(() => (draft()?.size ?? 0) > 0, { what: 'the first row group' });
  t.is(readFileSync(path, 'utf8'), 'earlier');
  return {
    dir,
    path,
    append,
    destination,
    expected: () => buffer(resultsOf(fs, output, file.earlier)),
  };
}

for (const [what, last] of [
  ['is completed with the last results', '{"n":2,"text":""}\n'],
  ['starts again if a late result changes the schema', '{"n":0.5,"late":true}\n'],
]) {
  test(`a draft ${what}`, async (t) => {
    const { dir, path, append, destination, expected } = await drafted(t);
    await append(last);
    await destination.finish(true);
    t.true(readFileSync(path).equals(await expected()));
    t.deepEqual(readdirSync(dir), ['out.parquet']);
  });
}

test('a run that does not complete its job removes the draft, and keeps the output', async (t) => {
  const { dir, path, destination } = await drafted(t);
  await destination.finish(false);
  t.is(readFileSync(path, 'utf8'), 'earlier');
  t.deepEqual(readdirSync(dir), ['out.parquet']);
});
