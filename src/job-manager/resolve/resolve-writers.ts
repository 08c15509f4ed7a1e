/** Decides which sinks of a new job each task delivers to itself (`job/sink-writers.ts`). */
import type { SubmitClient } from '../../api/index.ts';
import { boundSink } from '../../connectors/index.ts';
import { type Clock, present } from '../../core/index.ts';
import {
  hasOwnLogs,
  type JobPlan,
  type JobSink,
  type JobSpec,
  type ResultKeys,
  type SinkSpec,
  sinksOf,
  supportsAll,
  type VersionedNode,
  WRITERS_FEATURE,
  whyKeysMayMeet,
  whyOneWriter,
  withSinks,
  writingTasks,
} from '../../job/index.ts';
import { describeResultKeys } from '../../operator/index.ts';
import type { DescribedJob } from '../streams/describe-job.ts';

type Job = Pick<JobPlan, 'id' | 'spec'>;

interface Code {
  readonly described: Pick<DescribedJob, 'written' | 'commands'>;
  readonly clock: Clock;
}

/** Those who must be able to read the job's spec. */
interface Readers {
  readonly nodes: readonly VersionedNode[];
  readonly client: SubmitClient | undefined;
}

/** The spec of a job whose sinks have been checked, with their writers. */
export async function withWriters(job: Job, code: Code, readers: Readers): Promise<JobSpec> {
  const { nodes, client } = readers;
  const isKnown =
    (client?.features.includes(WRITERS_FEATURE) ?? true) &&
    nodes.every((node) => supportsAll(node, [WRITERS_FEATURE]));
  const sinks: SinkSpec[] = [];
  for (const output of sinksOf(job)) {
    const { writers: _, ...sink } = output.sink;
    const isOpen = isKnown && whyOneWriter(output) === null;
    sinks.push(isOpen ? { ...sink, writers: await chooseWriters(output, code) } : sink);
  }
  return withSinks(job.spec, sinks);
}

/** A sink keeps its writers through an edit. Names those for which the edited code would not have got several. */
export async function warningsOfWriters(job: Job, code: Code): Promise<string[]> {
  const warnings: string[] = [];
  for (const output of sinksOf(job)) {
    if (!hasOwnLogs(output) || writingTasks(output) === 1) continue;
    if (whyKeysMayMeet(output, await resultKeysOf(output, code)) === null) continue;
    warnings.push(
      `several tasks deliver to ${output.sink.file}, and the edited code does not show that each key's results come from one of them, so they may arrive out of order; to have one task deliver them, start a new job from a savepoint`,
    );
  }
  return warnings;
}

async function chooseWriters(output: JobSink, code: Code): Promise<SinkSpec['writers']> {
  const reason =
    connectorReason(output) ?? whyKeysMayMeet(output, await resultKeysOf(output, code));
  return reason === null ? { count: writingTasks(output) } : { count: 1, reason };
}

function connectorReason(output: JobSink): string | null {
  const { side, endpoint } = present(boundSink(output), 'an external sink has a connector');
  if (side.whyOneWriter === undefined) return 'this kind of sink takes only one writer';
  return side.whyOneWriter({ ...endpoint, checked: output.sink.connector?.checked });
}

async function resultKeysOf(
  { spec, stage }: JobSink,
  { described, clock }: Code,
): Promise<ResultKeys> {
  const { part } = spec.stages[stage - 1];
  if (part === undefined) return { taskKey: null, hasOwnKeys: false };
  const file = described.written.stages.findIndex(({ name }) => name === part.of);
  const keys = await describeResultKeys(described.commands[file], clock, part.outputs[0].name);
  // The tasks of any other part do not share their records by the key of a step.
  return part.mode === 'keyed' ? keys : { ...keys, taskKey: null };
}
