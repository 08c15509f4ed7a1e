/** Which files of a job count as edited. */
import { symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import type { FileSystem } from '../../../src/hydfs/index.ts';
import { type JobPlan, planJob, scriptsFileName } from '../../../src/job/index.ts';
import {
  appendVersion,
  editedCode,
  editedScripts,
  lastScripts,
  recordScripts,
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
  return { fs, plan, write };
}

test('a script is edited until the job has resumed with it, and again when it is changed back', async (t) => {
  const { fs, plan, write } = await begin(t);
  write('old');
  await storeScripts(fs, id, plan);
  t.deepEqual(await editedCode(fs, id, plan), []);
  write('new');
  t.deepEqual(await editedCode(fs, id, plan), ['filter.py']);
  await recordScripts(fs, id, plan);
  t.deepEqual(await editedCode(fs, id, plan), []);
  write('old');
  t.deepEqual(await editedCode(fs, id, plan), ['filter.py']);
});

test('an edit of only an address or a credential gives the same results', async (t) => {
  const { fs, plan, write } = await begin(t, 'kafka://a/t');
  write("read('kafka://a/t')");
  await storeScripts(fs, id, plan);
  write("read('kafka://a,b:9093/t?tls=true&onGap=skip')");
  t.deepEqual(await editedScripts(fs, id, plan), ['filter.py']);
  t.deepEqual(await editedCode(fs, id, plan), []);
  write("read('kafka://b/t').filter(bool)");
  t.deepEqual(await editedCode(fs, id, plan), ['filter.py']);
});

for (const [claim, file, script, code] of [
  ['an imported module is code', 'helpers.py', 'import helpers', ['helpers.py']],
  ['a file that the script reads is code', 'rates.json', "open('rates.json')", ['rates.json']],
  ['a file that the script writes is no code', 'calls.log', "open('calls.log', 'a')", []],
] as const) {
  test(claim, async (t) => {
    const { fs, plan, write } = await begin(t);
    const path = join(plan.spec.baseDir, file);
    write(script);
    writeFileSync(path, 'old');
    await storeScripts(fs, id, plan);
    writeFileSync(path, 'new');
    t.deepEqual(await editedCode(fs, id, plan), [...code]);
  });
}

test('a file that a script names and that cannot be read does not matter', async (t) => {
  const { fs, plan, write } = await begin(t);
  write("open('rates.json')");
  symlinkSync('/proc/self/mem', join(plan.spec.baseDir, 'rates.json')); // not even root reads its beginning
  await storeScripts(fs, id, plan);
  t.deepEqual(await editedScripts(fs, id, plan), []);
});

test('the mark in a stored version is no file', async (t) => {
  const { fs } = await begin(t);
  await appendVersion(fs, scriptsFileName(id), { 'filter.py': 'ab', '': 'first' });
  t.deepEqual(await lastScripts(fs, id), { 'filter.py': 'ab' });
});

test('a job without a history of its scripts does not count as edited', async (t) => {
  const { fs, plan, write } = await begin(t);
  write('new');
  t.deepEqual(await editedScripts(fs, id, plan), []);
});
