/**
 * Finds the sinks with several writers whose edited code no longer shows that each key's results come from one task.
 *
 * A pass-through stage takes such a sink over (`job/edited-graph.ts`). It needs the end of every former writer, so
 * the edit is refused if one of these may have finished.
 */
import { fault } from '../../core/index.ts';
import {
  hasSeveralWriters,
  isUpsert,
  type JobSink,
  type JobSpec,
  sinkNumber,
  sinksOf,
  sourcesReaching,
} from '../../job/index.ts';
import { type Code, whyCodeNeedsOneWriter } from '../resolve/resolve-writers.ts';
import { whyGraphIsFixed } from './edit-graph.ts';
import type { GraphEdit } from './stage-origins.ts';

export interface Takeover {
  /** As the stored job has it. */
  readonly output: JobSink;
  /** Why it needs one writer, as a clause. */
  readonly reason: string;
}

export async function takeoversOf(
  { stored, planned, origins }: GraphEdit,
  code: Code,
): Promise<Takeover[]> {
  const takeovers: Takeover[] = [];
  const plannedSinks = sinksOf({ id: '', spec: planned });
  for (const output of sinksOf({ id: '', spec: stored }).filter(hasSeveralWriters)) {
    const edited = plannedSinks[origins.sinks.indexOf(sinkNumber(output))];
    // The sinks of a stage that has several get pass-through stages anyway.
    if (edited === undefined || planned.stages[edited.stage - 1].protocol === 'none') continue;
    const reason = await whyCodeNeedsOneWriter(edited, code);
    if (reason !== null) takeovers.push({ output, reason });
  }
  return takeovers;
}

/** Why a takeover is impossible, as a clause; null if all are possible. @param isDraining the job is being stopped */
export function misfitOfTakeovers(
  stored: JobSpec,
  takeovers: readonly Takeover[],
  isDraining: boolean,
): string | null {
  const isFollowing = (stage: number): boolean =>
    sourcesReaching(stored, stage).some((source) => stored.sources[source].follow);
  const isFixed = isDraining || whyGraphIsFixed(stored) !== null;
  const refused = takeovers.find(({ output }) => isFixed || !isFollowing(output.stage));
  return refused === undefined ? null : needOfOneWriter(refused);
}

/** `dlq retry` gives a job new code, but keeps its stages. @throws USAGE */
export async function checkKeepsWriters(spec: JobSpec, code: Code): Promise<void> {
  for (const output of sinksOf({ id: '', spec }).filter(reliesOnItsKey)) {
    const reason = await whyCodeNeedsOneWriter(output, code);
    if (reason === null) continue;
    const remedy = `apply the edit with \`rainstorm update ${spec.name}\` first`;
    throw fault('USAGE', { problem: `${needOfOneWriter({ output, reason })}; ${remedy}` });
  }
}

/** An upsert sink with one writer may also lack a part that orders its results (`streams/ordered-sinks.ts`). */
function reliesOnItsKey(output: JobSink): boolean {
  const { spec, sink, stage } = output;
  const isOfKeyedTasks =
    sink.writers !== undefined && spec.stages[stage - 1].part?.mode === 'keyed';
  return hasSeveralWriters(output) || (isOfKeyedTasks && isUpsert(sink));
}

function needOfOneWriter({ output, reason }: Takeover): string {
  return `several tasks have results for ${output.sink.file}, and the edited code allows only one, since ${reason}`;
}

export function noteOnTakeover({ output, reason }: Takeover): string {
  return `one task delivers to ${output.sink.file} from now on, because ${reason}`;
}
