/**
 * Decides by which key each aggregate groups, when a job is accepted: whatever `tasks` is, all tuples
 * of one group must meet in one task.
 *
 * 1. `count_by_column` groups by its column. For every other operator `keyBy` in the job file decides.
 * 2. Any other aggregate groups by the key that a stage before it has set. Where none can have set one,
 *    each tuple still has the key of its source line, and one task does the work.
 * 3. The result is stored with the job. So a job that was accepted before a rule changed keeps its plan.
 */

import type { FieldRef } from './endpoint-specs.ts';
import { inputsOf } from './job-graph.ts';
import type { JobSpec, StageSpec } from './job-spec.ts';

/** Bundled operators that pass keys on as they are. `project` does unless it is given `--key`. */
const KEEP_KEYS: ReadonlySet<string> = new Set(['identity', 'filter', 'replace', 'project']);

export interface ResolvedKeys {
  readonly stages: readonly StageSpec[];
  /** What was decided for the user, one message each. */
  readonly notes: readonly string[];
}

/** @param bundled per stage the name of its bundled operator, null for a script of the user */
export function resolveKeys(
  { stages }: Pick<JobSpec, 'stages'>,
  bundled: readonly (string | null)[],
): ResolvedKeys {
  const notes: string[] = [];
  /** By number of the stage: whether its outputs have keys. */
  const hasKeys = [false];
  const resolved = stages.map((stage, i): StageSpec => {
    const keyBy = ownColumn(stage, bundled[i]) ?? stage.keyBy;
    const isGrouped = keyBy.length > 0 || inputsOf(stages, i + 1).every((from) => hasKeys[from]);
    hasKeys.push(isGrouped || setsKeys(stage, bundled[i]));
    // The parts of a Python file route their records themselves.
    if (stage.part !== undefined) return stage;
    if (stage.type !== 'aggregate' || isGrouped || stage.tasks === 1) return { ...stage, keyBy };
    notes.push(
      `${stage.name} runs as one task, not ${stage.tasks}: no upstream stage sets a key; to use all tasks, set the field to group by, such as \`keyBy: 0\` or \`keyBy: NAME\``,
    );
    return { ...stage, keyBy, tasks: 1 };
  });
  return { stages: resolved, notes };
}

/** How the inputs of a stage belong together. */
export interface StageGroups {
  /** Fields of the value that make the group; none: the key does. */
  readonly keyBy: readonly FieldRef[];
  /** Several tasks share an aggregate although nothing in the job declares a key for its inputs. */
  readonly isScattered: boolean;
  /** An upstream filter is a script of the user, which may set keys all the same. */
  readonly mayHaveKeys: boolean;
}

/** How the inputs of each stage of an accepted job belong together, by the rules of today. */
export function stageGroups(stages: readonly StageSpec[]): StageGroups[] {
  const names = stages.map(({ run }) => run.replace(/\.py$/, ''));
  const asSent = names.map((name) => (name === 'count_by_column' ? null : name));
  const sent = resolveKeys({ stages }, asSent).stages;
  return resolveKeys({ stages }, names).stages.map(({ keyBy }, i) => {
    const isScattered = sent[i].tasks < stages[i].tasks && names[i] !== 'count_by_key';
    const mayHaveKeys = names.slice(0, i).some((name) => !KEEP_KEYS.has(name));
    return { keyBy, isScattered, mayHaveKeys };
  });
}

/** The column that `count_by_column` counts by; null for other operators. */
function ownColumn({ args }: StageSpec, bundled: string | null): readonly FieldRef[] | null {
  if (bundled !== 'count_by_column' || args.length !== 1) return null;
  return [/^\d+$/.test(args[0]) ? Number(args[0]) : args[0]];
}

function setsKeys({ type, args }: StageSpec, bundled: string | null): boolean {
  if (type === 'filter') return false;
  if (bundled === null || !KEEP_KEYS.has(bundled)) return true;
  return bundled === 'project' && args.some((text) => text.startsWith('--key'));
}
