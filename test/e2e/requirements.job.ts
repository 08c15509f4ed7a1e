import { spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { releaseVersion } from '../../src/core/index.ts';
import { rainstorm } from '../helpers/processes.ts';
import { testUnless } from '../helpers/skip.ts';
import { whyNoVenv, writeWheel } from '../helpers/wheel.ts';
import { Place } from './helpers/place.ts';

const script = `import sys
from loudly import loud
for line in sys.stdin:
    if line.startswith('key: '):
        print('forward\\n' + line.rstrip())
    else:
        print('value: ' + loud(line[7:].rstrip()))
`;

testUnless(
  whyNoVenv(),
  'an operator has the Python packages of its job, whose pip installs the package that the program writes',
  async (t) => {
    const place = new Place(t);
    place.write('in.txt', 'one\ntwo\n');
    place.write('loud.py', script);
    place.write('wheels/.keep', '');
    const wheel = writeWheel(
      join(place.dir, 'wheels'),
      'loudly',
      'def loud(t):\n    return t + "!"\n',
    );
    place.write('requirements.txt', `./wheels/${wheel}\n`);
    const job = {
      sources: ['in.txt'],
      stages: [{ name: 'loud', type: 'transform', run: 'loud.py' }],
      sink: { file: 'out.txt', format: 'value' },
      requirements: 'requirements.txt',
      files: ['wheels'],
    };
    await place.done(t, place.job(job));
    t.deepEqual(place.lines(), ['one!', 'two!']);
    await installsPackage(t, place);
  },
);

/** The Python of the tests has no pip: that of the job installs the package that the program writes. */
async function installsPackage(t: ExecutionContext, place: Place): Promise<void> {
  const { dir } = place;
  const environments = place.path('.rainstorm/environments');
  const [environment] = readdirSync(environments);
  const env = {
    PATH: `${join(environments, environment, 'bin')}:${process.env.PATH}`,
    HOME: dir,
    PIP_NO_INDEX: '1',
    PIP_TARGET: 'site',
    PYTHONPATH: 'site',
  };
  const run = (command: string, args: readonly string[], input = ''): string => {
    const ran = spawnSync(command, args, { cwd: dir, env, input, encoding: 'utf8' });
    t.is(ran.status, 0, ran.stderr);
    return ran.stdout;
  };
  const written = await rainstorm(t, ['op', 'package', '--json'], { cwd: dir });
  const { install } = JSON.parse(written.stdout);
  t.is(install, 'python3 -m pip install ./rainstorm-package');
  run('sh', ['-c', install]);
  place.write('all.py', 'import rainstorm\nrainstorm.lines().run()\n');
  t.is(run('python3', ['all.py'], 'one\n'), 'one\n');
  t.true(readdirSync(place.path('site/rainstorm')).includes('py.typed'));
  t.true(readdirSync(place.path('site')).includes(`rainstorm-${releaseVersion()}.dist-info`));
}
