import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { testUnless } from '../helpers/skip.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { command } from './helpers.ts';

const ANALYZE = '/usr/bin/systemd-analyze';
const missing = existsSync(ANALYZE) ? null : 'systemd is not installed';

testUnless(
  missing,
  'systemd accepts the units and reads every argument as it was given',
  async (t) => {
    const cwd = join(tmpDir(t), '100% "real"');
    mkdirSync(cwd);
    writeFileSync(join(cwd, 'job.py'), '');
    /** The unit as systemd has parsed it. */
    const parsed = async (...args: readonly string[]): Promise<string> => {
      const { code, stdout, stderr } = await command(cwd, ['service', ...args]);
      t.is(code, 0, stderr);
      const path = join(tmpDir(t), 'rainstorm.service');
      writeFileSync(path, stdout);
      const verify = (env: object) =>
        spawnSync(ANALYZE, ['verify', path], { encoding: 'utf8', env: { ...process.env, ...env } });
      const { status, stderr: warnings } = verify({});
      t.is(status, 0, warnings);
      t.notRegex(warnings, /rainstorm\.service/);
      return verify({ SYSTEMD_LOG_LEVEL: 'debug' }).stdout;
    };
    const node = await parsed('node', '--port', '7071', '--join', 'a:1,b:1', '--ui');
    t.regex(node, /Command Line: .* node --port=7071 --join=a:1,b:1 --ui --stay-member$/m);
    for (const setting of ['OOMPolicy: continue', 'KillMode: mixed', 'After: remote-fs.target']) {
      t.true(node.includes(setting), setting);
    }
    t.true(node.includes(`WorkingDirectory: ${cwd}\n`));
    const late = await parsed('node', '--data', 'late disk');
    t.true(late.includes(`RequiresMountsFor: ${cwd}/late disk (`));
    const sources = ['--source', 'a=1', '--source', 'b=2'];
    const job = await parsed('run', 'job.py', 'a b%n.csv', ';', '$HOME', '--user', ...sources);
    // systemd turns $$ into $ only when it starts the command.
    const wanted = String.raw`run job.py "a b%n.csv" ";" "\$\$HOME" --source=a=1 --source=b=2`;
    t.is(job.match(/Command Line: .*? (run .*)/)?.[1], wanted);
  },
);

test('a unit follows only the tables that its command names', async (t) => {
  const cwd = tmpDir(t);
  writeFileSync(join(cwd, 'job.sql'), '');
  const { stdout } = await command(cwd, ['service', 'run', 'job.sql', '--follow=a.csv,b']);
  t.regex(stdout, /^ExecStart=.* run job\.sql --follow=a\.csv,b$/m);
  t.regex(stdout, /^RestartPreventExitStatus=4$/m, 'dead letters cause no restart');
});

test('a unit that could not work, or would discard results at each start, is refused', async (t) => {
  const cwd = tmpDir(t);
  writeFileSync(join(cwd, 'job.py'), '');
  const refusals: [string, RegExp][] = [
    ['run job.py --restart', /--restart is not an option/],
    ['run job.py --drop-state total', /--drop-state is not an option/],
    ['run absent.py', /absent\.py does not exist/],
    ['node --data a\nb', /cannot name the data directory/],
    ['node --voters 2', /--voters must be/],
  ];
  for (const [line, wanted] of refusals) {
    const { code, stdout, stderr } = await command(cwd, ['service', ...line.split(' ')]);
    t.deepEqual([code, stdout], [2, '']);
    t.regex(oneLine(stderr), wanted);
  }
});
