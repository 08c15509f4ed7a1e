/** A job gets more readers only while its first steps keep no state in their own variables. */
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

const NO_STATE = HIDDEN_STATE.replace('remember(line)', 'pass');

/** A job that has started with one task and `script`, processed `first` with `HIDDEN_STATE`, and then been scaled to two. */
async function startGrowing(t: ExecutionContext, script: string, first: string) {
  t.timeout(600_000);
  const node = new LoneNode(t);
  await node.start();
  node.write('orders.yaml', JOB);
  node.write('orders.py', script);
  const send = (text: string, verb = 'append'): Promise<string> => {
    node.write('portion.txt', text);
    return node.ask(`fs ${verb} lines.txt ./portion.txt`);
  };
  await send('', 'create');
  await node.ask('run orders.yaml --detach');
  node.write('orders.py', HIDDEN_STATE);
  if (script !== HIDDEN_STATE) await node.ask('update orders');
  await send(first);
  await node.rows('rows.jsonl', 1);
  await node.ask('scale orders count 2');
  return { node, send };
}

test.serial(
  'a job that starts with one task gets more readers, and then refuses the hidden state of an edit',
  async (t) => {
    const { node, send } = await startGrowing(t, NO_STATE, 'plain\n');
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
  const { node, send } = await startGrowing(t, NO_STATE, 'note\n');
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

test.serial(
  'a step that may change a variable keeps one reader, and may change it later',
  async (t) => {
    const { node, send } = await startGrowing(t, HIDDEN_STATE, 'plain\n');
    await send('plain\n'.repeat(PORTION) + 'note\n'.repeat(PORTION));
    const rows = await node.rows<{ notes: number }>('rows.jsonl', 2 * PORTION + 1);
    t.deepEqual(
      rows.map(({ notes }) => notes).filter((notes) => notes > 0),
      range(1, PORTION + 1),
    );
    t.regex(await node.plan('orders.yaml'), /read-lines: parse may change remember; if/);
  },
);

const WINDOWS = `import rainstorm

notes = []
remember = notes.append

lines = rainstorm.lines('lines/*.txt', follow=True)

@lines.transform
def parse(line):
    if int(line) >= ${PORTION}:
        remember(line)
    return {'user': 'ada', 'at': 1_699_999_200 + int(line), 'notes': len(notes)}

@lines.aggregate(key='user', time='at', every='1h', late='1s')
def total(row, notes=0):
    return notes + row['notes']

lines.to('rows.jsonl')
rainstorm.run()
`;

test.serial(
  'such a step before windows keeps one process, whatever the number of tasks',
  async (t) => {
    t.timeout(600_000);
    const node = new LoneNode(t);
    await node.start();
    node.write('windows.py', WINDOWS);
    // The last line closes the window of the others.
    node.write('portion.txt', `${[...range(0, 2 * PORTION), 9000].join('\n')}\n`);
    await node.ask('fs create lines/0.txt ./portion.txt');
    t.regex(await node.plan('windows.py --tasks 2'), /read-lines: parse may change remember; if/);
    await node.ask('run windows.py --tasks 2 --detach');
    const [{ total }] = await node.rows<{ total: number }>('rows.jsonl', 1);
    t.is(total, (PORTION * (PORTION + 1)) / 2);
  },
);
