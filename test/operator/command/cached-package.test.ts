import {
  chmodSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { silentLog } from '../../../src/core/index.ts';
import { BORROWED_MS, cachedOperators } from '../../../src/operator/index.ts';
import { supervisorFault } from '../../../src/operator/supervisor-faults.ts';
import { tmpDir } from '../../helpers/tmp-dir.ts';
import { ManualClock } from '../../leader/helpers/manual-clock.ts';

function release(digest: string): Record<string, string> {
  return {
    'operators-digest': digest,
    'operators/identity.py': 'identity',
    'operators/rainstorm_sql.py': `query ${digest}`,
    'operators/rainstorm/__init__.py': `package ${digest}`,
  };
}

function machine(t: ExecutionContext) {
  const home = tmpDir(t);
  const [data, cache] = [join(home, 'data'), join(home, '.cache', 'rainstorm')];
  const clock = new ManualClock();
  const run = (digest = 'a') =>
    cachedOperators(data, { texts: release(digest), host: { HOME: home }, clock, log: silentLog });
  return { data, cache, clock, run };
}

function imported(packages: string): string {
  return readFileSync(join(packages, 'rainstorm', '__init__.py'), 'utf8');
}

test('a short run imports its own release from the cache and extracts nothing', (t) => {
  const { data, run } = machine(t);
  for (const digest of ['a', 'b', 'a']) t.is(imported(run(digest).packages()), `package ${digest}`);
  t.deepEqual(run().names(), ['identity']);
  t.deepEqual(readdirSync(data), ['packages']);
});

test('a short query extracts only its script', (t) => {
  const { data, run } = machine(t);
  for (const digest of ['a', 'b']) {
    const bundled = run(digest);
    const script = bundled.path('rainstorm_sql.py') ?? '';
    t.is(dirname(script), bundled.packages());
    t.is(readFileSync(script, 'utf8'), `query ${digest}`);
  }
  t.deepEqual(readdirSync(data), ['packages']);
});

test('a bundled operator is extracted without the package, which it can still import', (t) => {
  const { data, cache, clock, run } = machine(t);
  const bundled = run();
  const script = bundled.path('identity.py') ?? '';
  t.is(bundled.path('missing.py'), null);
  t.deepEqual(readdirSync(data), ['packages', 'scripts']);
  t.is(imported(dirname(script)), 'package a');
  clock.advance(2 * BORROWED_MS);
  rmSync(cache, { recursive: true });
  t.is(bundled.path('identity.py'), script);
  t.is(readFileSync(script, 'utf8'), 'identity');
  t.is(imported(dirname(script)), 'package a');
});

test('a longer run survives the deletion of the cache', (t) => {
  const { cache, clock, run } = machine(t);
  const bundled = run();
  const packages = bundled.packages();
  clock.advance(2 * BORROWED_MS);
  rmSync(cache, { recursive: true });
  t.is(imported(packages), 'package a');
  t.is(readFileSync(bundled.path('identity.py') ?? '', 'utf8'), 'identity');
});

test('a cached file that a power failure has emptied is repaired after the boot', (t) => {
  const { cache, run } = machine(t);
  run();
  const copy = join(cache, 'operators-a');
  const [marker] = readdirSync(copy).filter((name) => name.startsWith('verified-'));
  renameSync(join(copy, marker), join(copy, 'verified-an-earlier-boot'));
  writeFileSync(join(copy, 'rainstorm', '__init__.py'), '');
  t.is(imported(run().packages()), 'package a');
  t.deepEqual(readdirSync(copy).sort(), ['identity.py', 'rainstorm', 'rainstorm_sql.py', marker]);
});

test('a cached file that a cleaner has deleted or emptied is restored by the next run', (t) => {
  const { cache, run } = machine(t);
  run();
  for (const clean of [rmSync, truncateSync]) {
    clean(join(cache, 'operators-a', 'rainstorm', '__init__.py'));
    t.is(imported(run().packages()), 'package a');
  }
});

test('a script is not blamed if the cache is deleted early in its run', (t) => {
  const { cache, run } = machine(t);
  const command = { name: 'job.py', env: { PYTHONPATH: run().packages() } };
  const failure = () =>
    supervisorFault('OPERATOR_START_FAILED', { how: 'exited' }, { command, stderr: '' });
  t.is(failure().code, 'OPERATOR_START_FAILED');
  rmSync(cache, { recursive: true });
  t.is(failure().code, 'PYTHON_PACKAGE_DELETED');
});

test('a cache that other users can write to is not used', (t) => {
  const { cache, run } = machine(t);
  mkdirSync(cache, { recursive: true });
  chmodSync(cache, 0o777);
  t.is(imported(run().packages()), 'package a');
  t.deepEqual(readdirSync(cache), []);
});
