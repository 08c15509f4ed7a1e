/** A job that starts with one reader gets more, unless that reader keeps state in its own variables. */
import test, { type ExecutionContext } from 'ava';
import type { TaskView } from '../../src/leader/index.ts';
import { range } from '../e2e/helpers/place.ts';
import { until } from '../helpers/poll.ts';
import { LoneNode } from './lone-node.ts';

const PORTION = 400;

const JOB = `name: orders
stages: [{ name: count, type: aggregate, run: orders.py, tasksMax: 2 }]
`;

/** It numbers the lines that say `note`, in a way that only the check before a commit detects. */
const HIDDEN_STATE = `import rainstorm

notes = []
remember = notes.append

lines = rainstorm.lines('lines.txt', follow=True)

@lines.transform
def parse(line):
    if line == 'note':
        remember(line)
    return {'line': line, 'notes': len(notes)}

lines.process(lambda row, _=None: (yield row), key='line', name='keyed')
lines.to('rows.jsonl')
rainstorm.run()
`;

/** A job that has started with one task, processed `first`, and then been scaled to two. */
async function startGrowing(t: ExecutionContext, first: string) {
  t.timeout(600_000);
  const node = new LoneNode(t);
  await node.start();
  node.write('orders.yaml', JOB);
  node.write('orders.py', HIDDEN_STATE);
  const send = (text: string, verb = 'append'): Promise<string> => {
    node.write('portion.txt', text);
    return node.ask(`fs ${verb} lines.txt ./portion.txt`);
  };
  await send(first, 'create');
  await node.ask('run orders.yaml --detach');
  await node.rows('rows.jsonl', 1);
  await node.ask('scale orders count 2');
  return { node, send };
}

test.serial(
  'a job that starts with one task gets more readers, and then refuses hidden state',
  async (t) => {
    const { node, send } = await startGrowing(t, 'plain\n');
    await send('plain\n'.repeat(PORTION));
    await node.rows('rows.jsonl', PORTION + 1);
    const isSecondBusy = ({ stageName, index, counts }: TaskView): boolean =>
      stageName.includes('-read') && index === 1 && (counts.in ?? 0) > 1;
    await until(async () => JSON.parse(await node.ask('tasks orders --json')).some(isSecondBusy), {
      what: 'input of the second reader',
    });
    await send('note\n'.repeat(PORTION));
    await t.throwsAsync(node.ask('attach orders --quiet'), { message: /cannot be kept exact/ });
  },
);

test.serial('a reader with hidden state keeps all records when its stage is scaled', async (t) => {
  const { node, send } = await startGrowing(t, 'note\n');
  await send('note\n'.repeat(PORTION));
  await node.start();
  await send('note\n'.repeat(PORTION));
  const rows = await node.rows<{ notes: number }>('rows.jsonl', 2 * PORTION + 1);
  t.deepEqual(
    rows.map(({ notes }) => notes),
    range(1, 2 * PORTION + 2),
  );
  await node.ask('stop orders');
  t.regex(await node.ask('verify orders'), /no violation|PROVED/);
});
