import test from 'ava';
import { becauseOf } from '../../../src/operator/command/why-not-started.ts';
import { operatorEnvironment, resolveOperator } from '../../../src/operator/index.ts';
import { BUNDLED, FIXTURES } from '../support.ts';

const host = {
  PATH: process.env.PATH,
  LC_ALL: 'C',
  API_KEY: 'secret',
  https_proxy: 'http://proxy',
  PYTHONUNBUFFERED: '1',
  FORCE_COLOR: '1',
  NODE_OPTIONS: '--no-warnings',
  NODE_URL: 'http://node',
  RAINSTORM_FAILPOINT: 'x',
  EMPTY: undefined,
};

test('a stranger sees a few variables of a node, and who runs his own script gives it nearly all', async (t) => {
  const seen = async (isOwn: boolean): Promise<string[]> => {
    const options = { args: [], baseDirs: [FIXTURES], bundled: BUNDLED, env: { GIVEN: '1' } };
    const { env } = await resolveOperator({ ...options, run: 'env', hostEnv: host, isOwn });
    return Object.keys(env).sort();
  };
  t.deepEqual(await seen(false), ['GIVEN', 'LC_ALL', 'PATH', 'PYTHONHASHSEED', 'SHLVL']);
  const own = [
    'API_KEY',
    'GIVEN',
    'LC_ALL',
    'NODE_URL',
    'PATH',
    'PYTHONHASHSEED',
    'SHLVL',
    'https_proxy',
  ];
  t.deepEqual(await seen(true), own);
  t.is(operatorEnvironment(host, { PATH: '/own' }).PATH, '/own');
});

test('hash() has a fixed seed unless the user sets one', (t) => {
  const seed = (hostSeed?: string, env = {}): string =>
    operatorEnvironment({ PYTHONHASHSEED: hostSeed }, env).PYTHONHASHSEED;
  t.deepEqual([seed(), seed(''), seed('7')], ['0', '0', '7']);
  t.is(seed('7', { PYTHONHASHSEED: 'random' }), 'random');
});

test('a variable or a file that a script misses is named, with the remedy', (t) => {
  const variable = `Traceback (most recent call last):
  File "a.py", line 1, in <module>
    os.environ['API_KEY']
  File "<frozen os>", line 679, in __getitem__
KeyError: 'API_KEY'`;
  t.is(becauseOf({ cwd: '' }, variable), ' (the environment variable API_KEY is not set)');
  t.regex(
    becauseOf({ isBrought: true, cwd: '' }, variable),
    /API_KEY is not set; .*`env:` in a job file\)$/,
  );
  t.regex(
    becauseOf({ cwd: '' }, variable.replace('<frozen os>', '/usr/lib/python3.9/os.py')),
    /API_KEY/,
  );
  t.is(becauseOf({ cwd: '' }, variable.replace('<frozen os>', 'a.py')), '', 'any other table');
  const file = (name: string): string =>
    `FileNotFoundError: [Errno 2] No such file or directory: '${name}'`;
  t.regex(
    becauseOf({ cwd: '' }, file('a.csv')),
    /there is no a\.csv in its private working directory; .*dirname\(__file__\)\)$/,
  );
  t.regex(becauseOf({ cwd: '/data' }, file('a.csv')), /there is no a\.csv in \/data\)$/);
  t.is(becauseOf({ cwd: '' }, file('/data/a.csv')), '');
  t.regex(becauseOf({ isBrought: true, cwd: '' }, file('/data/a.csv')), /a\.csv; .*`files:`/);
  t.is(becauseOf({ cwd: '' }, 'ValueError: no'), '');
});
