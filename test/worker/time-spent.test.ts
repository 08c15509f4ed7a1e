import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { parseJobFile } from '../../src/job/index.ts';
import { describeLimit } from '../../src/leader/index.ts';
import { Node } from '../../src/node/index.ts';
import { TimeSpent } from '../../src/worker/tasks/time-spent.ts';
import { FakeClock } from '../cli/format/helpers/fake-screen.ts';
import { until } from '../helpers/poll.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';

test('each millisecond is one of one thing that a task does', (t) => {
  const clock = new FakeClock();
  const time = new TimeSpent(clock);
  clock.advance(5); // before it runs
  for (const [doing, ms] of [
    ['working', 10],
    ['working', 5],
    ['heldBack', 7],
    ['working', 1],
  ] as const) {
    time.enter(doing);
    clock.advance(ms);
  }
  t.deepEqual(time.counts, { working: 16, heldBack: 7, waiting: 0, syncing: 0 });
});

const SLOW = `import sys, time
for line in sys.stdin:
    if line.startswith('value: '):
        time.sleep(0.02)
        print('filter', flush=True)
`;

test('a slow stage works all the time, holds the one before it back, and is named with what it needs', async (t) => {
  const cwd = tmpDir(t);
  writeFileSync(join(cwd, 'in.txt'), `${'x'.repeat(20_000)}\n`.repeat(2500));
  writeFileSync(join(cwd, 'slow.py'), SLOW);
  const job = `name: parking
sources: [{ file: in.txt, rate: 1000 }]
stages:
  - { name: parse, type: transform, run: identity }
  - { name: match, type: transform, run: slow.py }
sink: { file: out.txt }
`;
  const node = await Node.open({ data: join(cwd, 'data') });
  t.teardown(() => node.close());
  const spec = parseJobFile(job, 'job.yaml', cwd);
  const { job: id } = await node.service.submit({ spec, overwrite: false, restart: false });
  const limit = /^match is the bottleneck; it needs \d+ tasks to keep up and has 1$/;
  const isFound = async (): Promise<boolean> => {
    const { stages } = await node.service.job(id);
    const [isHeld, isBusy] = [stages[1].time?.heldBack ?? 0, stages[2].time?.working ?? 0];
    return isHeld > 0.5 && isBusy > 0.9 && limit.test(describeLimit(stages) ?? '');
  };
  t.true(await until(isFound, { what: 'a full queue in front of a busy stage that is named' }));
});
