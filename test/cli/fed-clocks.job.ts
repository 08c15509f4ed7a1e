/** Event time with several readers, in the real engine. `test_fed_clocks.py` has the many cases. */
import test, { type ExecutionContext } from 'ava';
import type { TaskView } from '../../src/leader/index.ts';
import { range } from '../e2e/helpers/place.ts';
import { LoneNode } from './lone-node.ts';

const [USERS, FILES, PORTION, WINDOW_S] = [5, 2, 300, 10];
const START_S = 1_700_000_000;

const JOB = `name: visits
stages: [{ name: count, type: aggregate, run: visits.py, tasks: 2, tasksMax: 3 }]
`;

/** It gets the plan of earlier releases, in which one task reads and tracks the watermark. */
const ONE_READER = JOB.replace(/aggregate(.*)tasks: 2, tasksMax: 3/, 'transform$1processes: 2');

/** `idle` makes the source send ticks, which the readers relay. */
function script(source: string): string {
  return `import rainstorm

visits = rainstorm.lines(${source})

@visits.transform
def parse(line):
    user, at = line.split()
    return {'user': int(user), 'at': int(at)}

def times(visit, seen=()):
    return [*seen, visit['at']]

strict = visits.branch().timed('at', late='3s')
strict.aggregate(times, key='user', every='${WINDOW_S}s', name='relayed')
strict.to('relayed.jsonl')
visits.aggregate(times, key='user', time='at', every='${WINDOW_S}s', late='3s', idle='1d', name='shared')
visits.to('shared.jsonl')
rainstorm.run()
`;
}

/** Visits are up to two seconds out of order, and a few are a minute late. */
function visitOf(file: number, number: number): { user: number; at: number; isLate: boolean } {
  const isLate = number % 100 === 99;
  const delay = isLate ? 60 : (number * 2) % 3;
  return { user: (number + file) % USERS, at: START_S + number - delay, isLate };
}

function linesOf(file: number, from: number): string {
  const visits = range(from, from + PORTION).map((number) => visitOf(file, number));
  return visits.map(({ user, at }) => `${user} ${at}\n`).join('');
}

/** Waits for the windows that end at or before `until`, and compares the times in each. */
async function checkWindows(
  t: ExecutionContext,
  node: LoneNode,
  { files, visits, until }: { files: number; visits: number; until: number },
): Promise<void> {
  const all = range(0, files).flatMap((file) => range(0, visits).map((n) => visitOf(file, n)));
  const counted = all.filter(({ at, isLate }) => !isLate && at < until);
  const windows = Map.groupBy(counted, ({ user, at }) => `${user} ${Math.floor(at / WINDOW_S)}`);
  const expected = [...windows.values()].map((some) => {
    return `${some[0].user}: ${some.map(({ at }) => at).sort()}`;
  });
  for (const name of ['relayed', 'shared']) {
    const rows = await node.rows<Record<string, unknown>>(`${name}.jsonl`, expected.length);
    t.deepEqual(rows.map((row) => `${row.user}: ${row[name]}`).sort(), expected.sort(), name);
  }
}

async function hasSeveralReaders(node: LoneNode): Promise<boolean> {
  const tasks: TaskView[] = JSON.parse(await node.ask('tasks visits --json'));
  return tasks.some(({ stageName, index }) => stageName.includes('-read') && index > 0);
}

async function startNode(t: ExecutionContext, source: string): Promise<LoneNode> {
  t.timeout(600_000);
  const node = new LoneNode(t);
  await node.start();
  node.write('visits.yaml', JOB);
  node.write('visits.py', script(source));
  return node;
}

test.serial('each file of a folder keeps its watermark behind several readers', async (t) => {
  const node = await startNode(t, "'visits/*.txt'");
  for (const file of range(0, FILES)) {
    node.write('portion.txt', linesOf(file, 0));
    await node.ask(`fs create visits/${file}.txt ./portion.txt`);
  }
  await node.ask('run visits.yaml');
  await checkWindows(t, node, { files: FILES, visits: PORTION, until: Number.POSITIVE_INFINITY });
  const tasks: TaskView[] = JSON.parse(await node.ask('tasks visits --json'));
  const readers = tasks.filter(({ stageName, counts }) => stageName.includes('-read') && counts.in);
  t.is(readers.length, 2);
  t.false(tasks.some(({ stageName }) => stageName.endsWith('-time')));
  t.regex(await node.ask('verify visits'), /PROVED/);
});

test.serial('windows survive a restart, an edit, rescaling and other plans', async (t) => {
  const source = "'visits.txt', follow=True";
  const node = await startNode(t, source);
  let visits = 0;
  const append = async (verb = 'append'): Promise<void> => {
    node.write('portion.txt', linesOf(0, visits));
    await node.ask(`fs ${verb} visits.txt ./portion.txt`);
    visits += PORTION;
  };
  const check = (): Promise<void> =>
    checkWindows(t, node, { files: 1, visits, until: START_S + visits - WINDOW_S });
  await append('create');
  await node.ask('run visits.yaml --detach');
  await check();

  await append();
  await node.start();
  node.write('visits.py', `${script(source)}# edited\n`);
  await node.ask('update visits');
  await append();
  await node.ask('scale visits count-shared 3');
  await append();
  await check();
  await node.ask('savepoint visits visits.savepoint --stop');
  t.regex(await node.ask('verify visits'), /PROVED: .* up to the savepoint/);

  const restore = async (job: string, savepoint: string): Promise<void> => {
    await append();
    node.write('visits.yaml', job);
    await node.ask(`run visits.yaml --detach --from ${savepoint}`);
    await check();
    t.is(await hasSeveralReaders(node), job === JOB);
  };
  await restore(ONE_READER, 'visits.savepoint');
  await node.ask('savepoint visits old.savepoint --stop');
  await restore(JOB, 'old.savepoint');
  await node.ask('stop visits');
});
