/**
 * Decides which SQL queries run in several tasks, once they are compiled. On one machine threads are faster than
 * tasks, so a local job gets tasks only if it can be rescaled. Exchanges and scans multiply the processes, so a new
 * job gets them only if its nodes have the memory.
 */
import { type Clock, humanBytes } from '../../core/index.ts';
import {
  type JobSpec,
  type QueryPart,
  queriesOf,
  resolveKeys,
  type ScannedTable,
  type StageSpec,
  type StoredQuery,
} from '../../job/index.ts';
import { shortageOfQueries } from '../../worker/index.ts';
import { bundledOf, type DescribedJob } from '../streams/describe-job.ts';
import { ownStateOf } from '../streams/limit-tasks.ts';
import { canHaveTasks } from '../streams/part-settings.ts';
import { type InputFacts, planStreams } from '../streams/plan-streams.ts';
import { decideScans, type ScanFacts } from './scanned-tables.ts';

interface Partitioned {
  readonly spec: JobSpec;
  readonly notes: readonly string[];
}

/** `spec` with the stages of its partitioned queries, and a note for each query that cannot have the tasks it asks for. */
export async function withPartitionedQueries(
  spec: JobSpec,
  job: DescribedJob,
  facts: InputFacts & ScanFacts,
  clock: Clock,
): Promise<Partitioned> {
  const widest = await partition(spec, job, { ...facts, shortage: null }, clock);
  const shortage = facts.nodeSizes ? whyMemoryIsShort(widest.spec, facts.nodeSizes) : null;
  return shortage === null ? widest : partition(spec, job, { ...facts, shortage }, clock);
}

/** Null if the job has no exchanges or scans, or if the processes of its queries fit the nodes. */
function whyMemoryIsShort(spec: JobSpec, nodeSizes: readonly number[]): string | null {
  const stages = spec.stages.filter((stage) => queriesOf(spec, stage).length > 0);
  if (!stages.some(({ part }) => part?.plan.queryParts ?? part?.plan.scannedTables)) return null;
  const tasks = stages.reduce((sum, stage) => sum + stage.tasks, 0);
  const shortage = shortageOfQueries(nodeSizes, tasks);
  if (shortage === null) return null;
  const { processes, neededBytes, nodeBytes } = shortage;
  const nodes = nodeSizes.length === 1 ? 'the node has' : 'the nodes have';
  return `its ${processes} processes would need about ${humanBytes(neededBytes)} of memory, and ${nodes} ${humanBytes(nodeBytes)}`;
}

interface PartitionFacts extends InputFacts, ScanFacts {
  /** Why the job cannot have exchanges or scans. */
  readonly shortage: string | null;
}

async function partition(
  spec: JobSpec,
  job: DescribedJob,
  facts: PartitionFacts,
  clock: Clock,
): Promise<Partitioned> {
  const notes: string[] = [];
  const partitioned: string[] = [];
  const queryParts = new Map<string, QueryPart[]>();
  const scannedTables: Record<string, ScannedTable[]> = {};
  const queries: StoredQuery[] = [];
  for (const compiled of spec.queries ?? []) {
    const index = job.written.stages.findIndex(({ name }) => name === compiled.of);
    const stage = job.written.stages[index];
    const stream = job.streams[index];
    const hasTasks = wantsTasks(stage, job.written);
    const ownState = stream && ownStateOf(stream);
    const obstacle = ownState || obstacleOfEdits(compiled, facts, hasTasks);
    const { exchanges, scans: _, ...plain } = compiled;
    let query: StoredQuery = obstacle ? { ...plain, partitioning: { obstacle } } : plain;
    if (exchanges && !obstacle) query = withExchanges(plain, exchanges, facts, hasTasks);

    const mayScan = !ownState && (facts.isPreview ? canHaveTasks(stage, job.written) : hasTasks);
    const scans = mayScan ? await decideScans(spec, compiled, facts) : [];
    const sides = [...scans.keys()].filter((side) => scans[side].obstacle === undefined);
    if (facts.isPreview && scans.length > 0) query = { ...query, scans };
    // A preview also lists the scans that the job could have, but plans only those that a run would start.
    const wouldScan = !facts.isPreview || (hasTasks && facts.readers === 'allowed');
    const isScanned = wouldScan && sides.length > 0 && facts.shortage === null;
    if (sides.length > 0 && facts.shortage !== null && !exchanges)
      notes.push(`${stage.name} runs without scans, because ${facts.shortage}`);
    if (isScanned) {
      const isKeyed = 'key' in query.partitioning;
      scannedTables[stage.name] = sides.map((side) => {
        return { side, receivers: isKeyed ? (scans[side].receivers ?? []) : [] };
      });
    }

    if (hasTasks && 'obstacle' in query.partitioning) {
      const subject = isScanned ? `after its scans, ${stage.name}` : stage.name;
      notes.push(`${subject} runs as one task, because ${query.partitioning.obstacle}`);
    } else if (hasTasks) {
      partitioned.push(stage.name);
      if (query.exchanges) queryParts.set(stage.name, partsOf(query.exchanges));
      query = { ...query, threads: stage.processes };
    }
    queries.push(query);
  }
  if (queries.length === 0) return { spec, notes };
  if (partitioned.length + Object.keys(scannedTables).length === 0)
    return { spec: { ...spec, queries }, notes: [...new Set(notes)] };
  const decided = { ...facts, partitioned, queryParts, scannedTables };
  const { spec: planned } = await planStreams(job, decided, clock);
  const { stages } = resolveKeys(planned, bundledOf(planned, job.commands));
  const sinks = planned.sinks && { sinks: planned.sinks };
  return { spec: { ...spec, stages, ...sinks, queries }, notes: [...new Set(notes)] };
}

type Exchanges = NonNullable<StoredQuery['exchanges']>;

/** A job that runs a query in one task does not store its exchanges. */
function withExchanges(
  query: StoredQuery,
  exchanges: Exchanges,
  { queries, allowsExchanges, isPreview, shortage }: PartitionFacts,
  hasTasks: boolean,
): StoredQuery {
  const stored = queries?.find(({ of, step }) => of === query.of && step === query.step);
  if (hasTasks && shortage !== null) return { ...query, partitioning: { obstacle: shortage } };
  const keepsOneTask = allowsExchanges === undefined && stored && stored.exchanges === undefined;
  if (keepsOneTask && (hasTasks || 'obstacle' in stored.partitioning)) return query;
  const routes = exchanges.parts.flatMap(({ inputs }) => inputs);
  const key = routes.find(({ route }) => route === 'hash')?.key ?? [];
  return { ...query, partitioning: { key }, ...((hasTasks || isPreview) && { exchanges }) };
}

function partsOf({ parts }: Exchanges): QueryPart[] {
  return parts.map(({ name, mode, inputs }) => ({
    name,
    mode,
    inputs: [...new Set(inputs.map(({ part }) => part))],
  }));
}

/** Only a partitioned query keeps track of the slots of its rows through an edit. */
function obstacleOfEdits(
  query: StoredQuery,
  { queries }: InputFacts,
  hasTasks: boolean,
): string | null {
  const stored = queries?.find(({ of, step }) => of === query.of && step === query.step);
  const staysPartitioned = hasTasks && stored !== undefined && 'key' in stored.partitioning;
  return query.isEdited && !staysPartitioned ? 'it has been edited with --from-now' : null;
}

export function wantsTasks({ tasks, tasksMax }: StageSpec, { autoscale, names }: JobSpec): boolean {
  const canScale = tasksMax > 1 || (tasksMax === 0 && autoscale !== false);
  return canScale || (tasks > 1 && names === 'hydfs');
}
