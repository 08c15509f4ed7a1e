/** What a run says when the limit of open files is too low for it. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { rainstormCommand, startProcess } from '../helpers/processes.ts';
import { Place } from './helpers/place.ts';

for (const limit of [24, 30, 36, 42]) {
  test.serial(`with ${limit} open files a run works, or names the limit`, async (t) => {
    const place = new Place(t);
    place.write('in.txt', '1\n2\n3\n');
    const run = place.job({
      sources: ['in.txt'],
      stages: [{ name: 'same', type: 'transform', run: 'identity', tasks: 2 }],
      sink: { file: 'out.txt', format: 'value' },
    });
    const limited = ['sh', '-c', `ulimit -n ${limit}; exec "$@"`, 'sh'];
    const words = [...limited, ...rainstormCommand(), ...run, '--quiet'];
    const { code, stderr } = await startProcess(t, words, { cwd: place.dir }).ended;
    if (code === 0) {
      t.is(readFileSync(join(place.dir, 'out.txt'), 'utf8').length, 6);
      return;
    }
    t.regex(oneLine(stderr), /^rainstorm: [^\n]*too many open files[^\n]*ulimit -n/m);
    t.notRegex(stderr, /disk error|internal error/);
    t.true(existsSync(join(place.dir, 'in.txt')));
  });
}
