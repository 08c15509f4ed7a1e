/** How the engine reads several files for event time, and which inputs it calls short. */
import { spawnSync } from 'node:child_process';
import { closeSync, mkdirSync, openSync } from 'node:fs';
import test from 'ava';
import { rainstormCommand } from '../helpers/processes.ts';
import { Place } from './helpers/place.ts';

const HOURLY = `import rainstorm
from rainstorm import agg
trips = rainstorm.jsonl()
trips.aggregate({'n': agg.count()}, time='t', time_format='%s', every='1h')
trips.run()
`;

const RUNNING_FARES = `import rainstorm
from rainstorm import agg
trips = rainstorm.jsonl()

@trips.join(rainstorm.jsonl('cabs.jsonl'), key='cab')
def priced(trip, cab):
    return {**trip, **cab}

@trips.process(key='cab')
def earned(trip, total=0):
    yield {**trip, 'before': total}
    return total + trip['fare']

trips.timed('t', time_format='%s')
trips.aggregate({'n': agg.count(), 'before': agg.min('before')}, key='cab', every='1h')
trips.run()
`;

const trips = (...times: number[]): string =>
  times.map((t) => `${JSON.stringify({ cab: 'x', t })}\n`).join('');

function fields(stdout: string, name: string): unknown[] {
  return stdout.split(/(?<=\n)/).map((line) => JSON.parse(line)[name]);
}

test.serial(
  'overlapping files pass a lookup and a keyed step in order, and none is late',
  async (t) => {
    const place = new Place(t);
    mkdirSync(place.path('trips'));
    place.write('fares.py', RUNNING_FARES);
    place.write('cabs.jsonl', '{"cab": "x", "fare": 1}\n');
    // Longer than one piece, so that reading the files side by side would change the totals.
    const padded = JSON.stringify({ cab: 'x', t: 3600, note: 'x'.repeat(4000) });
    place.write('trips/1.jsonl', `${padded}\n`.repeat(1000) + trips(7200));
    place.write('trips/2.jsonl', trips(0, 3601));
    for (const input of [['trips'], ['trips/1.jsonl', 'trips/2.jsonl', '--tasks', '2']]) {
      const { stdout, stderr } = await place.run(['run', 'fares.py', ...input]);
      t.deepEqual(fields(stdout, 'n'), [1, 1001, 1], stderr);
      t.deepEqual(fields(stdout, 'before'), [1001, 0, 1000]);
    }
  },
);

test.serial('any number of small files is a short input', async (t) => {
  const place = new Place(t);
  mkdirSync(place.path('trips'));
  place.write('hourly.py', HOURLY);
  for (let i = 0; i < 250; i++) place.write(`trips/${i}.jsonl`, trips(7200, 0));
  const { stdout, stderr } = await place.run(['run', 'hourly.py', 'trips']);
  t.deepEqual(fields(stdout, 'n'), [250, 250], stderr);
});

test.serial('stdin that is redirected from a small file is a short input', (t) => {
  const place = new Place(t);
  place.write('hourly.py', HOURLY);
  const file = openSync(place.write('trips.jsonl', trips(7200, 0, 1)), 'r');
  t.teardown(() => closeSync(file));
  const [program, ...args] = rainstormCommand();
  const redirected = spawnSync(program, [...args, 'run', 'hourly.py'], {
    ...{ cwd: place.dir, stdio: [file, 'pipe', 'pipe'], encoding: 'utf8' },
  });
  t.deepEqual(fields(redirected.stdout, 'n'), [2, 1], redirected.stderr);
});
