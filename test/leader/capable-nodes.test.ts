import test from 'ava';
import { present } from '../../src/core/index.ts';
import {
  CONTROL_LOG_FEATURE,
  FIRST_RELEASE_FEATURES,
  type JobSpec,
  type NodeVersion,
  SECOND_RELEASE_FEATURES,
  supportedFeatures,
} from '../../src/job/index.ts';
import { STORED } from '../../src/job/spec-defaults.ts';
import { requireFeature } from '../../src/leader/capable-nodes.ts';
import { Cluster } from './helpers/cluster.ts';
import { specOf } from './helpers/specs.ts';
import { Transcript } from './helpers/transcript.ts';

const first: NodeVersion = { release: 'one', features: FIRST_RELEASE_FEATURES };
const second: NodeVersion = { release: 'two', features: SECOND_RELEASE_FEATURES };
const current: NodeVersion = { release: 'three', features: [...supportedFeatures()] };

const newJob: JobSpec = { ...specOf(1, [4]), pythonApi: 2 };

function nodesWithTasks({ control }: Transcript): string[] {
  const tasks = [...(control.jobs.get('j')?.tasks.values() ?? [])];
  return [...new Set(tasks.map(({ node }) => node))].sort();
}

function mixed(): Transcript {
  const leader = new Transcript();
  leader.connect('a', [], first);
  leader.connect('b', [], second);
  leader.connect('c', [], current);
  return leader;
}

/** A job that the second release stored, with its tasks on the node `a`. */
function placedOnA(spec: JobSpec): Transcript {
  const before = new Transcript();
  before.connect('a');
  before.submit(spec);
  return new Transcript(before.control);
}

function storedJob(keep: 'all' | 'last'): JobSpec {
  const spec = specOf(1, [1]);
  const sources = spec.sources.map((source) => ({ ...source, ...STORED.source }));
  return { ...spec, sources, sink: { ...spec.sink, keep } };
}

test('tasks go only to nodes that support the job', (t) => {
  const leader = mixed();
  leader.submit(newJob);
  t.deepEqual(nodesWithTasks(leader), ['c']);
});

test('a job without new features also runs on the second release', (t) => {
  const leader = mixed();
  leader.submit(specOf(1, [4]));
  t.deepEqual(nodesWithTasks(leader), ['b', 'c']);
});

test('lost tasks wait for a node that supports the job, also under the next leader', (t) => {
  const before = mixed();
  before.submit(newJob);
  t.notRegex(before.dead('c').join(), /assign/);
  const leader = new Transcript(before.control);
  t.notRegex(leader.connect('b', [], second).join(), /assign/);
  leader.connect('d', [], current);
  t.deepEqual(nodesWithTasks(leader), ['d']);
});

test('a job fails when every node that supports it has refused a task', (t) => {
  const leader = mixed();
  leader.submit(newJob);
  leader.report('c 1/0 failed pythonless');
  t.is(leader.state, 'failed');
});

test('a job fails if an earlier leader placed it on a node that ignores its fields', (t) => {
  const leader = placedOnA(storedJob('last'));
  leader.connect('a', ['1/0#1'], first);
  t.is(leader.state, 'failed');
  t.regex(leader.control.jobs.get('j')?.reason ?? '', /may be wrong.* @a \(one\).*\(sink\.keep\)/);
});

test('a task that the first release understands keeps running there', (t) => {
  const leader = placedOnA(storedJob('all'));
  t.notRegex(leader.connect('a', ['1/0#1'], first).join(), /stop|failed/);
  t.is(leader.state, 'starting');
});

test('autoscaling waits until no node of the first release is left', (t) => {
  const leader = mixed();
  leader.submit({ ...specOf(1, [1]), pythonApi: 2, autoscale: 'auto' });
  const { plan } = present(leader.leader.runs.get('j'), 'the job was submitted');
  leader.report(
    ...plan.tasks.toReversed().map(({ stage, index }) => `c ${stage}/${index} running`),
  );
  t.is(leader.state, 'running');
  const watchedStages = (): number | undefined => {
    leader.look(250);
    leader.look(250);
    return leader.leader.runs.get('j')?.watches.size;
  };
  t.is(watchedStages(), 0);
  leader.dead('a');
  t.is(watchedStages(), 1);
});

test('rescaling is refused while a node could not decode the command', async (t) => {
  const cluster = await Cluster.open();
  t.teardown(() => cluster.close());
  const { leader } = cluster;
  leader.nodeConnected({ node: 'a#1', address: 'a:1', cores: 1, version: first }, { send() {} });
  const job = await leader.submit(newJob);
  await t.throwsAsync(leader.scale(job, 's1', 2), {
    code: 'CLUSTER_NOT_UPGRADED',
    message: /a:1 \(one\)/,
  });
});

test('a cluster feature is refused until every admitted node is known to support it', (t) => {
  const leader = mixed();
  const { control, links } = leader.leader;
  const without = (nodes: readonly string[]) => (): void => {
    const known = [...links].filter(
      ([, { address }]) => !nodes.some((name) => address.includes(name)),
    );
    requireFeature({ control, links: new Map(known) }, CONTROL_LOG_FEATURE, 'do it');
  };
  t.throws(without([]), { code: 'CLUSTER_NOT_UPGRADED' });
  t.throws(without(['a']), { code: 'CONTROL_UNAVAILABLE' });
  leader.dead('a');
  t.notThrows(() => requireFeature(leader.leader, CONTROL_LOG_FEATURE, 'do it'));
});
