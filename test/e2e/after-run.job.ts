/** The code after `run()` runs once, when the outputs are complete. */
import test from 'ava';
import { rainstorm } from '../helpers/processes.ts';
import { Place } from './helpers/place.ts';

const PIPELINE = `import rainstorm
def main():
    trips = rainstorm.csv('trips.csv')
    trips.aggregate({'n': rainstorm.agg.count()}, key='zone').to('zones.jsonl')
    rainstorm.run()
    with open('seen.txt', 'a') as seen:
        print(len(open('zones.jsonl').readlines()), file=seen)
    print('published')
`;

function project(place: Place): Place {
  place.write('trips.csv', 'zone\nbay\nhill\nbay\nmill\n');
  place.write('pipeline.py', PIPELINE);
  place.write('main.py', 'from pipeline import main\nmain()\n');
  return place;
}

test('an imported main() continues once after a job with several tasks, and never in a plan', async (t) => {
  const place = project(new Place(t));
  await place.done(t, ['plan', 'main.py']);
  t.regex(await place.done(t, ['run', 'main.py', '--tasks', '2']), /^published$/m);
  t.is(place.text('seen.txt'), '3\n');
});

test('a new process continues after run() if the kept one died with the engine', async (t) => {
  const place = project(new Place(t));
  const env = { RAINSTORM_FAILPOINT: 'export.before-marker:1' };
  t.is((await rainstorm(t, ['run', 'main.py'], { cwd: place.dir, env })).signal, 'SIGKILL');
  t.false(place.files().includes('seen.txt'));
  t.regex(await place.done(t, ['run', 'main.py']), /has already finished/);
  t.is(place.text('seen.txt'), '3\n');
});

test('code after run() is not run without the variables that its steps have filled', async (t) => {
  const place = project(new Place(t));
  const script = `import rainstorm
zones, trips = [], rainstorm.csv('trips.csv')
trips.filter(lambda trip: not zones.append(trip.zone), stateful=True)
trips.to('copy.jsonl')
rainstorm.run()
open('seen.txt', 'w').write(str(len(zones)))
`;
  place.write('main.py', script);
  const env = { RAINSTORM_FAILPOINT: 'export.before-marker:1' };
  await rainstorm(t, ['run', 'main.py'], { cwd: place.dir, env });
  const { code, stderr } = await place.run(['run', 'main.py']);
  t.is(code, 1);
  t.regex(stderr, /the code after run\(\) in main\.py was not run/);
  t.false(place.files().includes('seen.txt'));
});

test('a with block before run() is no code after it', async (t) => {
  const place = project(new Place(t));
  const script = `import rainstorm
with open('trips.csv') as file:
    zones = [file.readline()]
trips = rainstorm.csv('trips.csv')
trips.filter(lambda trip: not zones.append(trip.zone), stateful=True)
trips.to('copy.jsonl')
rainstorm.run()
`;
  place.write('main.py', script);
  const env = { RAINSTORM_FAILPOINT: 'export.before-marker:1' };
  t.is((await rainstorm(t, ['run', 'main.py'], { cwd: place.dir, env })).signal, 'SIGKILL');
  await place.done(t, ['run', 'main.py']);
  t.is(place.lines('copy.jsonl').length, 4);
});
