/** The rule by which stages change their tasks, under loads of ten minutes, and the leader that follows it. */
import test from 'ava';
import type { AutoscaleSpec } from '../../src/job/index.ts';
import {
  autoscale,
  freshMemory,
  type ScaleRule,
  type StageLoad,
} from '../../src/leader/autoscale.ts';
import { specOf } from './helpers/specs.ts';
import { Transcript } from './helpers/transcript.ts';

const LOOK_MS = 250;
const WINDOW = 12;
const SECONDS = 600;
/** Tuples a second that one task can do. */
const CAPACITY = 1000;
const MOVE_MS = 1500;

interface Life {
  /** When the number of tasks changed, in seconds, and by how much. */
  readonly changes: readonly { readonly at: number; readonly by: number }[];
  readonly tasks: number;
}

/** Lives through `load`, tuples a second at each second; `cap`: more never gets through the job. */
function live(rule: ScaleRule, load: (s: number) => number, cap = Number.POSITIVE_INFINITY): Life {
  let [tasks, memory, backlog, moving] = [2, freshMemory(0), 0, 0];
  const seen: { rate: number; busy: number }[] = [];
  const changes: { at: number; by: number }[] = [];
  for (let at = 0; at < SECONDS * 1000; at += LOOK_MS) {
    const now = load(at / 1000);
    const most = Math.min(tasks * CAPACITY, cap);
    const wanted = now + (backlog * 1000) / LOOK_MS;
    const rate = Math.min(wanted, most);
    backlog += ((now - rate) * LOOK_MS) / 1000;
    seen.push({ rate, busy: wanted >= most ? 1 : rate / most });
    const last = seen.slice(-WINDOW);
    const mean = (of: 'rate' | 'busy'): number =>
      last.reduce((sum, look) => sum + look[of], 0) / last.length;
    const measured: StageLoad = {
      ...{ at, tasks, tasksMax: 8, rate: mean('rate'), busy: mean('busy') },
      ...{ isMoving: at < moving, cooldownMs: 10_000 },
    };
    const decided = autoscale(rule, measured, memory);
    memory = decided.memory;
    if (decided.tasks === null) continue;
    changes.push({ at: at / 1000, by: decided.tasks - tasks });
    [tasks, moving] = [decided.tasks, at + MOVE_MS];
  }
  return { changes, tasks };
}

function reversals({ changes }: Life): number {
  return changes.filter(({ by }, i) => i > 0 && by * changes[i - 1].by < 0).length;
}

const marks: ScaleRule = { kind: 'marks', low: 500, high: 800 };
const busy: ScaleRule = { kind: 'busy' };

for (const rule of [marks, busy]) {
  test(`by ${rule.kind} a steady load changes nothing, and a step is answered within 5 s`, (t) => {
    t.deepEqual(live(rule, () => 1200).changes, []);
    const up = live(rule, (s) => (s < 60 ? 1200 : 5000));
    const [first] = up.changes;
    t.true(first.at > 60 && first.at <= 65 && first.by > 0, JSON.stringify(first));
    t.is(reversals(up), 0);
    t.true(up.tasks >= 6, `${up.tasks} tasks`);
    const down = live(rule, (s) => (s < 120 ? 5000 : 600));
    t.is(down.tasks, 1);
    t.is(reversals(down), 1, 'up at first, then only down');
  });

  test(`by ${rule.kind} a load that comes and goes ends with the tasks that it needs`, (t) => {
    const noise = live(rule, (s) => 1500 * (0.8 + 0.4 * Math.abs(Math.sin(s * 997))));
    t.is(reversals(noise), 0);
    for (const load of [
      (s: number) => 2000 + 1000 * Math.sin((2 * Math.PI * s) / 20),
      (s: number) => (s % 20 < 3 ? 4000 : 800),
    ]) {
      const life = live(rule, load);
      t.true(reversals(life) <= 5, JSON.stringify(life.changes));
      t.true((life.changes.at(-1)?.at ?? 0) < 300, 'it has settled');
    }
  });
}

test('tasks that bring nothing are taken away again, and not tried soon after', (t) => {
  const life = live(busy, (s) => (s < 60 ? 1000 : 5000), 2100);
  t.true(life.changes.length <= 8, JSON.stringify(life.changes));
  t.true(reversals(life) <= 4);
});

/** A job at work whose only stage takes `rate` tuples a second in its task. */
function atWork(asked: AutoscaleSpec): Transcript {
  const leader = new Transcript();
  leader.connect('a');
  leader.submit({ ...specOf(1, [1]), autoscale: asked });
  const stage = Array.from({ length: 8 }, (_, i) => `a 1/${i} running`);
  leader.report(...stage, 'a 0/0 running');
  return leader;
}

const high = { low: 100, high: 400, cooldown: '10s', max: 8 };

test('a leader adds one task after the other, each when the keys have moved', (t) => {
  const leader = atWork(high);
  const look = (): string[] => {
    leader.report('a 1/0 running 900 rate');
    return leader.look(LOOK_MS);
  };
  const until = (line: string): number => {
    for (let looks = 1; looks <= 100; looks++) if (look().includes(line)) return looks;
    return t.fail(`no ${line}`) as never;
  };
  t.true(until('propose stage-tasks') * LOOK_MS <= 5000);
  t.deepEqual(leader.sharing(1), { tasks: 2, version: 2 });
  for (let looks = 0; looks < 100; looks++) t.false(look().includes('propose stage-tasks'));
  leader.report('a 0/0 running 2 slots1');
  until('propose stage-tasks');
  t.deepEqual(leader.sharing(1), { tasks: 3, version: 3 });
});

test('a leader that only advises changes nothing', (t) => {
  const leader = atWork('advise');
  for (let looks = 1; looks <= 40; looks++) {
    leader.report(`a 1/0 running ${looks * LOOK_MS} busy`);
    t.deepEqual(leader.look(LOOK_MS), []);
  }
  t.regex(leader.notes.at(-1) ?? '', /^s1 should have 2 tasks: 1 task was busy 100%/);
});

test('a node that was disconnected is told the slot tables again, whose order may have been lost', (t) => {
  const leader = atWork(high);
  const reported = leader.decide({ kind: 'stage-tasks', job: 'j', stage: 1, tasks: 2 });
  t.true(reported.includes('a <- slots 2 of 1'), reported.join('\n'));
  leader.disconnect('a');
  const stage = Array.from({ length: 8 }, (_, i) => `1/${i}#1`);
  const again = leader.connect('a', [...stage, '0/0#1']);
  t.true(again.includes('a <- slots 2 of 1'), again.join('\n'));
});
