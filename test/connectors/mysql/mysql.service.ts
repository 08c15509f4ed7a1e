/** Runs the Python tests of this folder against one MySQL and one MariaDB. They change global settings, so they take turns. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import test from 'ava';
import { rainstormCommand } from '../../helpers/processes.ts';
import { testUnless } from '../../helpers/skip.ts';
import { scaled } from '../../helpers/soak.ts';
import { PYTHONPATH } from '../../sdk/python-modules.ts';
import { FLAVORS, type Flavor, MySqlServer, mysqlMissing } from './server.ts';

/** Whole jobs are costly, and the engine does the same for both servers, so each server gets half of them. */
const MODULES: readonly [name: string, claim: string, flavors: readonly Flavor[]][] = [
  ['values_test', 'the snapshot and the log give equal values', FLAVORS],
  ['columns_test', 'Arrow tables have the same values as rows', FLAVORS],
  ['changes_test', 'changes keep a copy equal to SELECT', FLAVORS],
  ['unlogged_test', 'changes that the log lacks are noticed', FLAVORS],
  ['tables_test', 'several tables share a stream and whole transactions', FLAVORS],
  ['sink_test', 'the sink writes each batch once', FLAVORS],
  ['writes_test', 'the sink changes only the rows that differ', FLAVORS],
  ['types_test', 'columns follow the types of their values', FLAVORS],
  ['harmless_test', 'an application sees the same with and without jobs', FLAVORS],
  ['server_test', 'wrong settings, missing grants and lost logs are named', FLAVORS],
  [
    'jobs_test',
    'jobs copy and mirror tables through kills',
    scaled<readonly Flavor[]>(['mysql'], FLAVORS),
  ],
  [
    'database_test',
    'a mirrored database adds, drops and pauses tables',
    scaled<readonly Flavor[]>(['mysql'], FLAVORS),
  ],
  ['groups_test', 'mirrors commit together', scaled<readonly Flavor[]>(['mysql'], FLAVORS)],
  [
    'kit_test',
    'the source and the sink pass the test kit',
    scaled<readonly Flavor[]>(['mariadb'], FLAVORS),
  ],
];

for (const flavor of FLAVORS) {
  const server = new MySqlServer(flavor);
  if (mysqlMissing === null) {
    test.before(`start ${flavor}`, () => server.start());
    test.after.always(`remove ${flavor}`, () => server.remove());
  }

  for (const [module, claim, flavors] of MODULES) {
    if (!flavors.includes(flavor)) continue;
    testUnless(
      mysqlMissing,
      `${flavor}: ${claim}`,
      async (t) => {
        const RAINSTORM_COMMAND = JSON.stringify(rainstormCommand());
        const env = { ...process.env, ...server.variables, PYTHONPATH, RAINSTORM_COMMAND };
        const options = { cwd: import.meta.dirname, env };
        const args = ['-B', '-m', 'unittest', module];
        const { stderr } = await promisify(execFile)('python3', args, options);
        t.regex(stderr, /^Ran [1-9]\d* tests? in .*\n\nOK$/m);
      },
      { isSerial: true },
    );
  }
}
