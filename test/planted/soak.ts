/**
 * `npm run soak -- planted [PATTERN]`: plants each bug of `bugs.ts` in a copy of the project. The bug's test must
 * fail with it and pass without it. PATTERN is a regular expression for the names of the bugs.
 */
import { spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, relative } from 'node:path';
import { root } from '../../scripts/lib/setup.mjs';
import { DEFAULT_TIERS, tierOf } from '../../scripts/lib/test-tiers.mjs';
import { JOB_MODULES } from '../sdk/job-modules.ts';
import { BUGS, type Bug } from './bugs.ts';

/** The summaries of ava and unittest. Any other failure, such as a syntax error, does not count. */
const TEST_FAILED = /^\s*\d+ tests? failed|^FAILED \(/m;

const bugs = BUGS.filter(({ name }) => RegExp(process.argv[2] ?? '').test(name));
const copy = copyProject();
const caught = bugs.filter(isCaught);
const byDefault = caught.filter((bug) => DEFAULT_TIERS.includes(tierOfTest(bug)));
console.log(`${caught.length} of ${bugs.length} caught, ${byDefault.length} by a plain npm test`);
process.exitCode = bugs.length > 0 && caught.length === bugs.length ? 0 : 1;

function copyProject(): string {
  const folder = mkdtempSync(join(tmpdir(), 'rainstorm-planted-'));
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }));
  const filter = (path: string): boolean => basename(path) !== '__pycache__';
  for (const name of ['package.json', 'native-proto', 'operators', 'scripts', 'src', 'test']) {
    cpSync(join(root, name), join(folder, name), { recursive: true, filter });
  }
  symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'));
  return folder;
}

function isCaught(bug: Bug): boolean {
  const path = join(copy, bug.file);
  const original = readFileSync(path, 'utf8');
  writeFileSync(path, original.split(bug.from).join(bug.to));
  const planted = runTest(bug);
  writeFileSync(path, original);
  if (!TEST_FAILED.test(planted.output)) {
    console.log(`MISSED: ${bug.name}\n${planted.output}`);
    return false;
  }
  const clean = runTest(bug);
  if (clean.passed) console.log(`caught (${tierOfTest(bug)}): ${bug.name}`);
  else console.log(`FAILS WITHOUT THE BUG: ${bug.name}\n${clean.output}`);
  return clean.passed;
}

function runTest({ caughtBy: [file, title = ''] }: Bug): { passed: boolean; output: string } {
  const [command, ...args] = file.endsWith('.py')
    ? ['python3', 'test/sdk/run.py', file, '--failfast', '-k', `*${title}*`]
    : ['ava', file, '--no-color', '--fail-fast', `--match=*${title}*`];
  const env = { ...process.env, RAINSTORM_FRESHNESS: '0', NODE_COMPILE_CACHE: join(copy, 'dist') };
  const { status, stdout, stderr } = spawnSync(command, args, { cwd: copy, env, encoding: 'utf8' });
  return { passed: status === 0, output: stdout + stderr };
}

function tierOfTest({ caughtBy: [file] }: Bug): string {
  const isJobModule = Object.values(JOB_MODULES).flat().includes(relative('test/sdk', file));
  return tierOf(file) ?? (isJobModule ? 'jobs' : 'unit');
}
