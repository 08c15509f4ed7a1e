/** One cluster loses a disk, and then its majority twice. Each test continues the one before. */
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { linesOf, writeFollowJob } from '../cli/helpers.ts';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { Cluster, type ClusterProcess, LONG_MS } from './cluster.ts';

let cluster: Cluster;
test.before(async () => {
  cluster = await Cluster.make();
  writeFollowJob(cluster.dir, 5);
});
test.beforeEach((t) => t.timeout(600_000));
test.after.always(() => cluster?.close());

async function succeeds(t: ExecutionContext, ...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await cluster.run(words);
  t.is(code, 0, stderr);
  return stdout;
}

function runWords(near: ClusterProcess): string[] {
  return ['run', join(cluster.dir, 'job.yaml'), '--detach', '--cluster', near.address];
}

async function hasCopied(t: ExecutionContext, near: ClusterProcess, count: number): Promise<void> {
  const read = async (): Promise<string[] | null> => {
    const { stdout } = await cluster.run(['fs', 'cat', 'out.txt', '--cluster', near.address]);
    const lines = stdout.split('\n');
    return lines.length > count ? lines.sort() : null;
  };
  const lines = await until(read, { what: `${count} results`, deadlineMs: LONG_MS });
  t.deepEqual(lines, linesOf(0, count).split('\n').sort());
}

function killAll(): Promise<unknown> {
  return Promise.all(cluster.living.map((node) => node.kill()));
}

test.serial('an emptied first node that boots before the others joins them', async (t) => {
  const [first, ...others] = await cluster.grow(3);
  await cluster.voters(3);
  await cluster.whole();
  const input = join(cluster.dir, 'in.txt');
  await succeeds(t, 'fs', 'create', 'in.txt', input, '--cluster', first.address);
  await succeeds(t, ...runWords(first));
  await hasCopied(t, first, 5);
  await killAll();

  const emptied = cluster.start({ place: 1, join: [] });
  await emptied.says(/committed: node-admit/);
  await Promise.all(others.map((node) => cluster.restart(node)));
  await emptied.says(/joining the cluster of[\s\S]*listening on/);
  await hasCopied(t, emptied, 5);
  await cluster.whole();
});

test.serial('a survivor continues its job, and fences out the old majority', async (t) => {
  const [survivor, ...old] = cluster.living;
  t.regex((await cluster.run(['recover', '--data', survivor.data])).stderr, /stop it first/);
  const isComplete = async () =>
    (await survivor.ask((node) => node.points())).stores.every(({ points }) => points === 1024);
  await until(isComplete, { what: 'its log to show all replicas', deadlineMs: LONG_MS });
  await killAll();
  const report = await succeeds(t, 'recover', '--data', survivor.data, '--yes');
  t.regex(report, /in\.txt .*: held[\s\S]*copy .*: kept/);

  await Promise.all(old.map((node) => cluster.restart(node)));
  await cluster.leader();
  const refused = await cluster.start({ place: 1, data: survivor.data }).ended;
  t.regex(refused.stderr, /which still has a leader/);
  await killAll();

  const recovered = await cluster.restart(survivor);
  await recovered.says(/committed: node-admit/);
  recovered.signal('SIGSTOP');
  const returned = await Promise.all(old.map((node) => cluster.restart(node)));
  await cluster.leader(returned);
  recovered.signal('SIGCONT');
  for (const node of returned) {
    const { code, stderr } = await node.ended;
    t.is(code, 3);
    t.regex(oneLine(stderr), /was replaced by `rainstorm recover`.*--join/);
    t.true(existsSync(join(node.data, 'control')));
  }
  const more = join(cluster.dir, 'more.txt');
  writeFileSync(more, linesOf(5, 9));
  await succeeds(t, 'fs', 'append', 'in.txt', more, '--cluster', recovered.address);
  await hasCopied(t, recovered, 9);
});

test.serial('a survivor that had left offers its files, and its job must start over', async (t) => {
  const joined = cluster.start({ place: 2 });
  await joined.listening();
  await cluster.complete();
  await cluster.whole();
  joined.signal('SIGTERM');
  await joined.ended;
  await killAll();
  const report = JSON.parse(await succeeds(t, 'recover', '--data', joined.data, '--yes', '--json'));
  t.like(report, { outcome: 'recovered', jobs: [{ name: 'copy', loss: 'incomplete' }] });

  const recovered = await cluster.restart(joined);
  const again = await cluster.run(runWords(recovered));
  t.not(again.code, 0);
  t.regex(again.stderr, /copy cannot continue/);
  await succeeds(t, ...runWords(recovered), '--restart', '--overwrite');
  await hasCopied(t, recovered, 9);
});
