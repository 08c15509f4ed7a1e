/** Declares one test for each Python test module. */
import { readdirSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import test from 'ava';
import { JOB_MODULES } from './job-modules.ts';
import { PythonWorkers } from './python-workers.ts';

const folder = import.meta.dirname;

/** The package, and the fakes and models that the tests share. */
export const PYTHONPATH = [join(folder, '../../operators'), folder].join(delimiter);

/** Relative to this folder. */
export function allModules(): string[] {
  const names = readdirSync(folder, { recursive: true, encoding: 'utf8' });
  return names.filter((name) => /\btest_\w+\.py$/.test(name)).sort();
}

export function unitModules(): string[] {
  const inJobsTier = new Set(Object.values(JOB_MODULES).flat());
  return allModules().filter((name) => !inJobsTier.has(name));
}

export function testModules(names: readonly string[], workers = new PythonWorkers()): void {
  for (const name of names) {
    test(name, async (t) => {
      const { code, output, cpuSeconds } = await workers.runModule(join(folder, name));
      t.is(code, 0, output);
      const summary = /^Ran \d+ tests?/m.exec(output);
      t.truthy(summary, `the module exited before its tests had ended\n${output}`);
      t.log(`${summary} in ${cpuSeconds.toFixed(1)} CPU s`);
    });
  }
}
