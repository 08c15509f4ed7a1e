import test from 'ava';
import { apply, type Command, taskKey } from '../../src/control/index.ts';
import { step } from '../../src/leader/index.ts';
import { specOf } from './helpers/specs.ts';
import { Transcript } from './helpers/transcript.ts';

/** One source, one stage of one task, on node a, all at work. */
function running(): Transcript {
  const t = new Transcript();
  t.connect('a');
  t.submit(specOf(1, [1]));
  t.report('a 1/0 starting', 'a 1/0 running');
  t.report('a 0/0 starting', 'a 0/0 running');
  return t;
}

test('a job goes from submission to its end, consumers started first', (t) => {
  const leader = new Transcript();
  t.deepEqual(leader.connect('a'), ['propose node-admit a']);
  t.deepEqual(leader.submit(specOf(1, [2])), [
    'propose starting',
    'propose assign 1/0 on a',
    'propose assign 1/1 on a',
    'propose assign 0/0 on a',
    'a <- start 1/0#1',
    'a <- start 1/1#1',
  ]);
  t.deepEqual(leader.report('a 1/0 starting'), []);
  t.deepEqual(leader.report('a 1/1 starting'), ['a <- start 0/0#1 to 0@a 1@a']);
  t.deepEqual(leader.report('a 1/0 running', 'a 1/1 running', 'a 0/0 running'), [
    'propose running',
  ]);
  t.deepEqual(leader.report('a 0/0 finished'), [
    'propose done 0/0#1',
    'a <- stop 0/0#1 now',
    'propose finishing',
  ]);
  t.deepEqual(leader.report('a 1/1 finished'), ['propose done 1/1#1', 'a <- stop 1/1#1 now']);
  t.deepEqual(leader.report('a 1/0 finished'), [
    'propose done 1/0#1',
    'a <- stop 1/0#1 now',
    'propose finished',
  ]);
  t.deepEqual(leader.report('a 1/0 running'), []);
});

test('a consumer that is finished before its producer is recorded after it', (t) => {
  const leader = running();
  t.deepEqual(leader.report('a 1/0 finished'), []);
  t.deepEqual(leader.report('a 0/0 finished'), [
    'propose done 0/0#1',
    'propose done 1/0#1',
    'a <- stop 0/0#1 now',
    'propose finishing',
    'a <- stop 1/0#1 now',
    'propose finished',
  ]);
});

test('an attempt is let go when a decision that an earlier leader had given up comes after it', (t) => {
  const leader = running();
  leader.connect('b');
  t.deepEqual(leader.decide({ kind: 'assign', job: 'j', stage: 1, index: 0, node: 'b' }), [
    'a <- stop 1/0#1 now',
    'b <- start 1/0#2',
  ]);
});

test('a consumer that moves is made known to its producers when it is up', (t) => {
  const leader = new Transcript();
  leader.connect('a');
  leader.connect('b');
  leader.submit(specOf(1, [1]));
  const at = (stage: number): string => {
    return leader.control.jobs.get('j')?.tasks.get(taskKey(stage, 0))?.node ?? '';
  };
  leader.report(`${at(1)} 1/0 running`);
  leader.report(`${at(0)} 0/0 running`);
  const [gone, left] = [at(1), at(0)];
  t.not(gone, left);
  t.deepEqual(leader.dead(gone), [
    `propose node-remove ${gone}`,
    `propose assign 1/0 on ${left}`,
    `${left} <- start 1/0#2`,
  ]);
  t.deepEqual(leader.report(`${gone} 1/0#1 finished`), []);
  t.deepEqual(leader.report(`${left} 1/0 starting`), [`${left} <- routes of 1: 0@${left}`]);
  t.deepEqual(leader.report(`${left} 1/0 running`), []);
});

test('a task that is lost is noted with the address of its node, which nobody else knows any more', (t) => {
  const leader = new Transcript();
  leader.connect('h:1#boot');
  leader.submit(specOf(1, [1]));
  leader.report('h:1#boot 1/0 running');
  leader.disconnect('h:1#boot');
  leader.dead('h:1#boot');
  const events = leader.leader.runs.get('j')?.events ?? [];
  const lost = events.filter(({ kind }) => kind === 'task-lost').map(({ vm }) => vm);
  t.deepEqual(new Set(lost), new Set(['h:1']));
});

test('the first fault of a task stops all and fails the job with its sentence', (t) => {
  const leader = running();
  t.deepEqual(leader.report('a 1/0 failed it broke'), [
    'a <- stop 1/0#1 now',
    'a <- stop 0/0#1 now',
    'propose failed: signs/s1[0]: it broke',
  ]);
  t.deepEqual(leader.report('a 0/0 failed me too'), []);
  t.is(leader.state, 'failed');
  const events = leader.leader.runs.get('j')?.events.map(({ text }) => text);
  t.deepEqual(events?.slice(-2), [
    'signs/s1[0] failed (attempt 1, vm @a, pid 101, operator filter.py, log task.log): it broke',
    'job signs (j) failed: signs/s1[0]: it broke',
  ]);
});

test('a failed job that goes on has new attempts and no old fault', (t) => {
  const leader = running();
  leader.report('a 1/0 failed it broke');
  t.deepEqual(leader.move('starting'), [
    'propose assign 1/0 on a',
    'propose assign 0/0 on a',
    'a <- start 1/0#2',
  ]);
  leader.report('a 1/0 running');
  t.deepEqual(leader.report('a 0/0 running'), ['propose running']);
});

test('an attempt that was fenced is replaced, the job goes on', (t) => {
  const leader = running();
  t.deepEqual(leader.report('a 1/0 failed fenced'), [
    'a <- stop 1/0#1 now',
    'propose assign 1/0 on a',
    'a <- start 1/0#2',
  ]);
  t.deepEqual(leader.report('a 1/0 fenced'), [
    'a <- stop 1/0#2 now',
    'propose assign 1/0 on a',
    'a <- start 1/0#3',
  ]);
  t.is(leader.state, 'running');
});

test('an attempt whose files were not served is replaced: that is no fault of the job', (t) => {
  const leader = running();
  t.deepEqual(leader.report('a 1/0 failed unserved'), [
    'a <- stop 1/0#1 now',
    'propose assign 1/0 on a',
    'a <- start 1/0#2',
  ]);
  t.is(leader.state, 'running');
});

test('a task whose node does not reach its files goes to another one, though that has more tasks', (t) => {
  const leader = running();
  leader.connect('b');
  leader.report('a 0/0 failed unserved');
  t.is(leader.control.jobs.get('j')?.tasks.get('0/0')?.node, 'b');
  t.deepEqual(leader.report('a 1/0 running', 'a 1/0 failed unserved'), [
    'a <- stop 1/0#1 now',
    'propose assign 1/0 on b',
    'b <- start 1/0#2',
  ]);
  t.is(leader.state, 'running');
});

test('a task goes round the nodes until one can run its operator, and fails the job when none can', (t) => {
  const leader = running();
  leader.connect('b');
  leader.connect('c');
  const tried = (line: string): string[] =>
    leader.report(line).filter((said) => said.startsWith('propose'));
  t.deepEqual(tried('a 1/0 failed pythonless'), ['propose assign 1/0 on c']);
  t.deepEqual(tried('c 1/0 failed pythonless'), ['propose assign 1/0 on b']);
  t.is(leader.state, 'running');
  t.deepEqual(tried('b 1/0 failed pythonless'), ['propose failed: signs/s1[0]: pythonless']);
  t.is(leader.state, 'failed');
});

test('a suspended job comes to rest stage by stage and goes on with the next epochs', (t) => {
  const leader = running();
  t.deepEqual(leader.move('suspending'), ['a <- stop 0/0#1 pause']);
  t.deepEqual(leader.report('a 0/0 quiet'), ['a <- stop 1/0#1 pause']);
  t.deepEqual(leader.report('a 1/0 quiet'), [
    'a <- stop 1/0#1 now',
    'a <- stop 0/0#1 now',
    'propose suspended',
  ]);
  t.deepEqual(leader.report('a 1/0 quiet'), []);
  t.deepEqual(leader.move('starting'), [
    'propose assign 1/0 on a',
    'propose assign 0/0 on a',
    'a <- start 1/0#2',
  ]);
});

function update(leader: Transcript): string[] {
  const spec = { ...leader.control.jobs.get('j')?.spec, code: { id: 'new', revision: 2 } };
  return leader.decide({ kind: 'job-update', job: 'j', spec, fingerprint: 'f' });
}

test('an update pauses stage by stage, and the job starts again by itself', (t) => {
  const leader = running();
  t.deepEqual(update(leader), ['a <- stop 0/0#1 pause']);
  t.deepEqual(leader.report('a 0/0 quiet'), ['a <- stop 1/0#1 pause']);
  t.true(leader.report('a 1/0 quiet').includes('a <- start 1/0#3'));
  t.is(leader.leader.runs.get('j')?.plan.spec.code?.revision, 2);
});

test('the next leader completes an update, and adopts no attempt of the old code', (t) => {
  const first = running();
  update(first);
  const next = new Transcript(first.control);
  const orders = next.connect('a', ['0/0#1', '1/0#1']);
  for (const order of ['stop 0/0#1 now', 'stop 1/0#1 now', 'start 1/0#3']) {
    t.true(orders.includes(`a <- ${order}`), orders.join('\n'));
  }
});

test('a task that is lost while a job comes to rest is not waited for', (t) => {
  const leader = running();
  leader.move('suspending');
  t.deepEqual(leader.dead('a'), ['propose node-remove a', 'propose suspended']);
  t.is(leader.state, 'suspended');
});

test('a task that was paused while its node was away is replaced when the job goes on', (t) => {
  const leader = running();
  leader.move('suspending');
  leader.dead('a');
  t.is(leader.state, 'suspended');
  leader.move('starting');
  leader.connect('a', ['1/0#1', '0/0#1']);
  leader.report('a 1/0 running');
  t.deepEqual(leader.report('a 0/0 quiet'), [
    'a <- stop 0/0#1 now',
    'propose assign 0/0 on a',
    'a <- start 0/0#2 to 0@a',
  ]);
  t.is(leader.state, 'starting');
});

test('a task that is still starting or recovering is not waited for by a job coming to rest', (t) => {
  for (const phase of ['starting', 'recovering']) {
    const leader = new Transcript();
    leader.connect('a');
    leader.submit(specOf(1, [1]));
    leader.report('a 1/0 starting', 'a 0/0 running', `a 1/0 ${phase}`);
    t.deepEqual(leader.move('suspending'), [
      'a <- stop 1/0#1 now',
      'a <- stop 0/0#1 now',
      'propose suspended',
    ]);
    t.is(leader.state, 'suspended');
  }
  const ordered = new Transcript();
  ordered.connect('a');
  ordered.submit(specOf(1, [1]));
  t.deepEqual(ordered.move('suspending'), ['a <- stop 1/0#1 now', 'propose suspended']);
});

test('a task that begins to recover while a job comes to rest is not waited for', (t) => {
  const leader = running();
  leader.move('suspending');
  t.deepEqual(leader.report('a 1/0 recovering'), [
    'a <- stop 1/0#1 now',
    'a <- stop 0/0#1 now',
    'propose suspended',
  ]);
});

test('a drained job ends its sources, also those that start again', (t) => {
  const leader = running();
  t.deepEqual(leader.move('stopping'), ['a <- stop 0/0#1 end']);
  t.deepEqual(leader.report('a 0/0 failed fenced'), [
    'a <- stop 0/0#1 now',
    'propose assign 0/0 on a',
    'a <- start 0/0#2 to 0@a',
    'a <- stop 0/0#2 end',
  ]);
  t.deepEqual(leader.report('a 0/0 finished', 'a 1/0 finished'), [
    'propose done 0/0#2',
    'propose done 1/0#1',
    'a <- stop 0/0#2 now',
    'a <- stop 1/0#1 now',
    'propose stopped',
  ]);
});

test('a cancelled job stops everything at once', (t) => {
  const leader = running();
  t.deepEqual(leader.move('cancelling'), [
    'a <- stop 1/0#1 now',
    'a <- stop 0/0#1 now',
    'propose cancelled',
  ]);
});

test('a node that was only disconnected keeps its attempts and is told again what holds', (t) => {
  const leader = running();
  t.deepEqual(leader.disconnect('a'), []);
  t.deepEqual(leader.move('stopping'), []);
  t.deepEqual(leader.connect('a', ['1/0#1', '0/0#1', '0/0#7']), [
    'a <- stop 0/0#7 now',
    'a <- routes of 1: 0@a',
    'a <- stop 0/0#1 end',
  ]);
});

test('an attempt that a returning node does not know is replaced', (t) => {
  const leader = running();
  leader.disconnect('a');
  t.deepEqual(leader.connect('a', ['0/0#1']), ['propose assign 1/0 on a', 'a <- start 1/0#2']);
});

test('tasks are spread over the nodes before they are stacked', (t) => {
  const leader = new Transcript();
  for (const node of ['a', 'b', 'c']) leader.connect(node);
  leader.submit(specOf(1, [5]));
  const nodes = [...(leader.control.jobs.get('j')?.tasks.values() ?? [])].map(({ node }) => node);
  t.is(nodes.length, 6);
  for (const node of ['a', 'b', 'c']) t.is(nodes.filter((each) => each === node).length, 2, node);
});

test('a job waits for a first node', (t) => {
  const leader = new Transcript();
  t.deepEqual(leader.submit(specOf(1, [1])), ['propose starting']);
  t.deepEqual(leader.connect('a').slice(0, 3), [
    'propose node-admit a',
    'propose assign 1/0 on a',
    'propose assign 0/0 on a',
  ]);
});

test('a job whose description cannot be read fails and says why', (t) => {
  const leader = new Transcript();
  const { control } = leader;
  const submit = {
    kind: 'job-submit',
    job: 'j',
    name: 'old',
    spec: { a: 1 },
    fingerprint: 'f',
  } as const;
  t.regex(leader.decide(submit).join(), /^propose failed: cannot read a stored job specification/);
  t.is(leader.state, 'failed');
  t.not(leader.control, control);
});

test('whoever looks at a job is told when it is forgotten for newer ones', (t) => {
  const leader = new Transcript();
  const spec = specOf(1, [1]);
  for (let i = 0; i <= 256; i++) {
    leader.submit(spec, `j${i}`);
    leader.decide({ kind: 'job-state', job: `j${i}`, to: 'failed' });
  }
  t.true(leader.leader.runs.has('j0'));
  const command = {
    kind: 'job-submit',
    job: 'new',
    name: spec.name,
    spec: { ...spec },
    fingerprint: 'f',
    term: 1,
    at: 1,
  } satisfies Command;
  const { state, outcome } = apply(leader.control, command);
  const applied = { index: state.index, command, outcome, state };
  const next = step(leader.leader, { kind: 'applied', applied, at: 1 });
  t.false(next.state.runs.has('j0'));
  const reported = next.effects.flatMap((effect) =>
    effect.kind === 'changed' ? [effect.job] : [],
  );
  t.true(reported.includes('j0'));
  t.false(reported.includes('j1'));
});
