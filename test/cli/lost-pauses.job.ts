/** A leader that is lost while it has paused a job does not leave the job suspended. */
import test, { type ExecutionContext } from 'ava';
import { LetterRetry } from '../../src/job-manager/retry/letter-retry.ts';
import { type JobView, Leader } from '../../src/leader/index.ts';
import { until } from '../helpers/poll.ts';
import { patched } from '../sim/patched.ts';
import { LoneNode } from './lone-node.ts';

const script = (number: string): string => `import rainstorm

lines = rainstorm.lines('lines.txt', follow=True)
lines.transform(lambda line: {'n': int(${number})})
lines.to('rows.jsonl')
rainstorm.run()
`;

const lost = (): Promise<never> => Promise.reject(new Error('the leader is lost'));

/** The line `2?` is a dead letter. */
async function startJob(t: ExecutionContext): Promise<LoneNode> {
  t.timeout(600_000);
  const node = new LoneNode(t);
  await node.start();
  node.write('counts.py', script('line'));
  node.write('portion.txt', '2?\n1\n');
  await node.ask('fs create lines.txt ./portion.txt');
  await node.ask('run counts.py --detach');
  await node.rows('rows.jsonl', 1);
  await until(async () => (await node.ask('dlq ls counts')).includes('2?'), { what: 'a letter' });
  return node;
}

/** Lets the command `line` pause the job under a leader that cannot resume it, and then starts another. */
async function loseLeaderIn(t: ExecutionContext, node: LoneNode, line: string): Promise<void> {
  await t.throwsAsync(node.ask(line).finally(patched(Leader, 'resume', () => lost)));
  const [view]: JobView[] = JSON.parse(await node.ask('jobs --json'));
  t.like(view, { state: 'suspended', reason: null });
  await node.start();
  node.write('portion.txt', '3\n');
  await node.ask('fs append lines.txt ./portion.txt');
}

test.serial('the next leader resumes a job that was paused for a savepoint', async (t) => {
  const node = await startJob(t);
  const losing = (cancelIf: Leader['cancelIf']): Leader['cancelIf'] =>
    function (this: Leader, job, ending) {
      return cancelIf.call(this, job, ending, lost);
    };
  t.teardown(patched(Leader, 'cancelIf', losing));
  await loseLeaderIn(t, node, 'savepoint counts counts.savepoint --stop');
  t.deepEqual(await node.rows('rows.jsonl', 2), [{ n: 1 }, { n: 3 }]);
});

test.serial('it first completes a retry that was recorded during the pause', async (t) => {
  const node = await startJob(t);
  node.write('counts.py', script("line.rstrip('?')"));
  // The entries are read once more between the append and the decision.
  const losing = (entries: LetterRetry['entries']): LetterRetry['entries'] =>
    async function (this: LetterRetry, job) {
      const found = await entries.call(this, job);
      if (found.length === 0) return found;
      restore();
      return lost();
    };
  const restore = patched(LetterRetry, 'entries', losing);
  await loseLeaderIn(t, node, 'dlq retry counts');
  t.deepEqual(await node.rows('rows.jsonl', 3), [{ n: 1 }, { n: 2 }, { n: 3 }]);
  const [{ retried }]: JobView[] = JSON.parse(await node.ask('jobs --json'));
  t.is(retried, 1);
});
