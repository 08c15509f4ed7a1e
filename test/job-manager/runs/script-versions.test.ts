/** A job that resumes with changed scripts. */
import { symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import type { FileSystem } from '../../../src/hydfs/index.ts';
import { type JobPlan, outputFileName, planJob } from '../../../src/job/index.ts';
import {
  editedScripts,
  noteOnScripts,
  storeScripts,
} from '../../../src/job-manager/runs/script-versions.ts';
import { tmpDir } from '../../helpers/tmp-dir.ts';
import { openFiles, simDisk } from '../../hydfs/helpers.ts';
import { specOf } from '../../leader/helpers/specs.ts';

const id = 'a'.repeat(32);

interface Begun {
  readonly fs: FileSystem;
  readonly plan: JobPlan;
  readonly write: (script: string) => void;
  /** The warning when the job resumes. */
  readonly note: () => Promise<string | null>;
}

async function begin(t: ExecutionContext, file?: string): Promise<Begun> {
  const fs = await openFiles(simDisk().mount());
  t.teardown(() => fs.close());
  const baseDir = tmpDir(t);
  const plain = specOf(1, [1]);
  const sources = plain.sources.map((source) => ({ ...source, file: file ?? source.file }));
  const spec = { ...plain, sources, baseDir };
  const plan = planJob(id, spec);
  const write = (script: string): void => writeFileSync(join(baseDir, 'filter.py'), script);
  return { fs, plan, write, note: () => noteOnScripts(fs, plan, { spec }) };
}

test('a script that has changed since results were made is named, also when it is changed back', async (t) => {
  const { fs, plan, write, note } = await begin(t);
  write('old');
  await storeScripts(fs, id, plan);
  await fs.create(outputFileName({ id, name: null }));
  await fs.append(outputFileName({ id, name: null }), Buffer.from('1\n'));
  t.is(await note(), null);
  write('new');
  const said =
    /^warning: filter\.py has changed since this job started, .* use --restart to recompute them$/;
  t.regex((await note()) ?? '', said);
  t.regex((await note()) ?? '', said);
  write('old');
  t.regex((await note()) ?? '', said);
});

test('an edit of only an address or a credential is not reported', async (t) => {
  const { fs, plan, write, note } = await begin(t, 'kafka://a/t');
  write("read('kafka://a/t')");
  await storeScripts(fs, id, plan);
  await fs.create(outputFileName({ id, name: null }));
  await fs.append(outputFileName({ id, name: null }), Buffer.from('1\n'));
  write("read('kafka://a,b:9093/t?tls=true&onGap=skip')");
  t.is(await note(), null);
  t.deepEqual(await editedScripts(fs, id, plan), []);
  write("read('kafka://b/t').filter(bool)");
  t.regex((await note()) ?? '', /filter\.py has changed/);
});

for (const [what, file, script] of [
  ['a module that the script imports', 'helpers.py', 'import helpers'],
  ['a file that the script looks things up in', 'rates.json', "open('rates.json')"],
] as const) {
  test(`a change to ${what} is reported`, async (t) => {
    const { fs, plan, write, note } = await begin(t);
    const path = join(plan.spec.baseDir, file);
    write(script);
    writeFileSync(path, 'old');
    await storeScripts(fs, id, plan);
    await fs.create(outputFileName({ id, name: null }));
    await fs.append(outputFileName({ id, name: null }), Buffer.from('1\n'));
    t.is(await note(), null);
    writeFileSync(path, 'new');
    t.true((await note())?.startsWith(`warning: ${file} has changed since this job started`));
  });
}

test('a file that a script names and that cannot be read does not matter', async (t) => {
  const { fs, plan, write, note } = await begin(t);
  write("open('rates.json')");
  symlinkSync('/proc/self/mem', join(plan.spec.baseDir, 'rates.json')); // not even root reads its beginning
  await storeScripts(fs, id, plan);
  t.is(await note(), null);
});

test('a script that was fixed before it had any output counts as the first version', async (t) => {
  const { fs, plan, write, note } = await begin(t);
  write('old');
  await storeScripts(fs, id, plan);
  write('new');
  t.is(await note(), null);
  await fs.create(outputFileName({ id, name: null }));
  await fs.append(outputFileName({ id, name: null }), Buffer.from('1\n'));
  t.is(await note(), null);
  write('newer');
  t.truthy(await note());
});

test('edits are still detected after a crash while the first version was being replaced', async (t) => {
  const { fs, plan, write, note } = await begin(t);
  write('old');
  await storeScripts(fs, id, plan);
  write('new');
  const { openWriter } = fs;
  fs.openWriter = () => Promise.reject(new Error('crash'));
  await t.throwsAsync(note(), { message: 'crash' });
  fs.openWriter = openWriter;

  t.is(await note(), null);
  await fs.create(outputFileName({ id, name: null }));
  await fs.append(outputFileName({ id, name: null }), Buffer.from('1\n'));
  t.is(await note(), null);
  write('newer');
  t.deepEqual(await editedScripts(fs, id, plan), ['filter.py']);
  t.regex((await note()) ?? '', /^warning: filter\.py has changed/);
  t.deepEqual(await editedScripts(fs, id, plan), []);
});

test('a job that an older release started gets no warning about its scripts', async (t) => {
  const { fs, write, note } = await begin(t);
  write('new');
  await fs.create(outputFileName({ id, name: null }));
  await fs.append(outputFileName({ id, name: null }), Buffer.from('1\n'));
  t.is(await note(), null);
});
