/** pip installs the wheels into a virtual environment, which is not activated. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { installedSqlLibrary } from '../../scripts/packaging/sql-library.mjs';
import { projectRoot } from '../helpers/processes.ts';
import { run } from './commands.ts';
import { BIN, linkShell } from './installation.ts';

const JOB = `import rainstorm
rainstorm.csv().aggregate({'total': rainstorm.agg.sum('price')}).run()
`;
const QUERY = `import rainstorm
rainstorm.sql("SELECT count(*) AS n FROM 'in.csv'").run()
`;

const cwd = mkdtempSync(join(tmpdir(), 'rainstorm-wheels-'));
const bin = join(cwd, 'env', 'bin');
const python = join(bin, 'python3');
test.before(() => execFileSync('python3', ['-m', 'venv', 'env'], { cwd }));
test.after.always(() => rmSync(cwd, { recursive: true, force: true }));

/** Installs the wheel whose name ends with `suffix`. pip first removes the other one. */
async function install(t: ExecutionContext, suffix: string): Promise<void> {
  const wheels = readdirSync(BIN).filter((name) => name.endsWith(suffix));
  t.is(wheels.length, 1, `bin has one wheel that ends with ${suffix}`);
  const pip = [join(bin, 'pip'), 'install', '-q', '--no-index', '--force-reinstall'];
  await run(t, [...pip, join(BIN, wheels[0])], { cwd, env: { PATH: process.env.PATH } });
}

test.serial('the pure wheel works without the modules that macOS and Windows lack', async (t) => {
  await install(t, '-any.whl');
  t.false(readdirSync(bin).includes('rainstorm'), 'it has no executable');
  const tests = join(projectRoot, 'test/sdk/api/test_other_systems.py');
  await run(t, [python, '-B', tests], { cwd, env: { RAINSTORM_DUCKDB: installedSqlLibrary() } });
});

test.serial('the wheel for Linux gives both the package and the command', async (t) => {
  await install(t, '_x86_64.whl');
  writeFileSync(join(cwd, 'in.csv'), 'item,price\ntea,0.1\njam,0.2\n');
  writeFileSync(join(cwd, 'job.py'), JOB);
  writeFileSync(join(cwd, 'query.py'), QUERY);
  // Neither Node nor another Python is on the PATH.
  const env = { HOME: cwd, PATH: join(cwd, 'tools') };
  mkdirSync(env.PATH);
  linkShell(env.PATH);
  for (const runner of [[python], [join(bin, 'rainstorm'), 'run']]) {
    const job = await run(t, [...runner, 'job.py', 'in.csv'], { cwd, env });
    t.is(job.stdout, '{"total": 0.3}\n');
    const query = await run(t, [...runner, 'query.py'], { cwd, env });
    t.deepEqual(JSON.parse(query.stdout), { n: 2 });
  }
});
