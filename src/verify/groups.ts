/**
 * Checks that all records of a group reached one task; otherwise each task aggregated only a part.
 *
 * 1. The group of an input is what the stage's `keyBy` finds in its value, or the column that
 *    `count_by_column` counts by; without either it is the input's key.
 * 2. The first release also ran aggregates as several tasks when nothing declared a key. The logs then
 *    show whether an upstream script set keys. If the inputs still have the keys of their source lines,
 *    the script's groups show only in its results: no result key may come from two tasks.
 * 3. Memory is bounded: only the first `GROUPS_MAX` groups are tracked, and a note says so.
 */

import {
  hasHadUrl,
  type JobSpec,
  type SinkFormat,
  type StageGroups,
  sinksOf,
  stageGroups,
} from '../job/index.ts';
import { bytesOf, KeyFields, type WalRecord } from '../kernels/index.ts';
import { decodeBlock } from '../tuples/index.ts';
import type { Findings } from './findings.ts';

const GROUPS_MAX = 65_536;

/** The key in a line of the sink; the format `value` has none. */
const SINK_KEYS: Readonly<Record<SinkFormat, RegExp | null>> = {
  kv: /^(.*?): /gm,
  tsv: /^(.*?)\t/gm,
  csv: /^("(?:[^"]|"")*"|.*?),/gm,
  json: /^\{"key":"(.*?)","value":/gm,
  value: null,
  parquet: null,
};

export class Groups {
  readonly #findings: Findings;
  readonly #spec: JobSpec;
  readonly #stage: string;
  /** The format of the sink that the stage writes; null if it feeds other stages. */
  readonly #format: SinkFormat | null;
  readonly #declared: StageGroups;
  readonly #fields: KeyFields | null;
  /** The first task that each group was seen in, by the inputs and by the results. */
  readonly #taskOfInput = new Map<string, number>();
  readonly #taskOfResult = new Map<string, number>();
  /** The tasks that got inputs with the keys of their source lines (2). */
  readonly #unkeyedTasks = new Set<number>();

  constructor(findings: Findings, spec: JobSpec, stage: number) {
    this.#findings = findings;
    this.#spec = spec;
    this.#stage = spec.stages[stage - 1].name;
    this.#format =
      sinksOf({ id: '', spec }).find((each) => each.stage === stage)?.sink.format ?? null;
    this.#declared = stageGroups(spec.stages)[stage - 1];
    const { keyBy } = this.#declared;
    this.#fields = keyBy.length === 0 ? null : new KeyFields(keyBy);
  }

  /** Checks one log record of task number `task`. */
  take(task: number, { keep, outputs }: Pick<WalRecord, 'keep' | 'outputs'>): void {
    const isUndeclared = this.#fields === null && this.#declared.isScattered;
    for (const { block, skip } of keep) {
      const groups = groupsIn(block, this.#fields).slice(skip);
      this.#findings.examined('groups', 'inputs', groups.length);
      if (isUndeclared && groups.some((key) => this.#isSourceKey(key)))
        this.#unkeyedTasks.add(task);
      for (const group of groups) this.#seen(this.#taskOfInput, task, group);
    }
    if (this.#unkeyedTasks.has(task)) this.#takeResults(task, outputs);
  }

  /** Checks an at-least-once job, which logs no inputs: only its plan is known. */
  takePlan(): void {
    const { isScattered, mayHaveKeys } = this.#declared;
    if (isScattered && mayHaveKeys) {
      this.#findings.note('groups', `no log shows whether the inputs of ${this.#stage} had keys`);
      return;
    }
    this.#findings.examined('groups', 'aggregates');
    if (isScattered) this.#refute();
  }

  /** Where the inputs show no groups, checks that no result key comes from two tasks (2). */
  #takeResults(task: number, outputs: WalRecord['outputs']): void {
    const sinkKeys = this.#format === null ? null : SINK_KEYS[this.#format];
    if (this.#format !== null && sinkKeys === null) {
      if (this.#unkeyedTasks.size > 1) this.#refute();
      return;
    }
    const note = `no stage before ${this.#stage} set a key, so the keys of its results were taken as its groups`;
    this.#findings.note('groups', note);
    for (const { block } of outputs) {
      const keys = sinkKeys ? keysInLines(block, sinkKeys) : groupsIn(block, null);
      for (const key of keys) this.#seen(this.#taskOfResult, task, key);
    }
  }

  #isSourceKey(key: string): boolean {
    const file = /^(.*):\d+$/s.exec(decoded(key))?.[1];
    return file !== undefined && this.#spec.sources.some((source) => hasHadUrl(source, file));
  }

  #refute(): void {
    this.#findings.expect(
      'groups',
      false,
      () =>
        `no stage before ${this.#stage} sets a key, so the records of each group were spread over its tasks; run the job again to get correct results`,
    );
  }

  #seen(taskOf: Map<string, number>, task: number, group: string): void {
    const first = taskOf.get(group);
    if (first === undefined) {
      if (taskOf.size < GROUPS_MAX) taskOf.set(group, task);
      else {
        const note = `only the first ${GROUPS_MAX} groups of ${this.#stage} were compared`;
        this.#findings.note('groups', note);
      }
      return;
    }
    this.#findings.expect('groups', first === task, () => {
      const cause =
        taskOf === this.#taskOfResult ? `no stage before ${this.#stage} sets a key, so ` : '';
      const name = JSON.stringify(decoded(group));
      return `${cause}${this.#stage}[${first}] and ${this.#stage}[${task}] each got a part of ${name}; run the job again to get correct results`;
    });
  }
}

/** The group of each record in a block, as Latin-1: its `fields`, or else its key. */
function groupsIn(block: Uint8Array, fields: KeyFields | null): string[] {
  const { count, keyEnds, valueEnds, ...columns } = decodeBlock(block);
  const keys = bytesOf(columns.keys);
  const values = bytesOf(columns.values);
  return Array.from({ length: count }, (_, i) => {
    if (fields === null)
      return keys.bytes.toString('latin1', i === 0 ? 0 : keyEnds[i - 1], keyEnds[i]);
    fields.take(values, i === 0 ? 0 : valueEnds[i - 1], valueEnds[i]);
    return fields.from.bytes.toString('latin1', fields.at, fields.end);
  });
}

function keysInLines(lines: Uint8Array, key: RegExp): string[] {
  return Array.from(Buffer.from(lines).toString('latin1').matchAll(key), (match) => match[1]);
}

function decoded(latin1: string): string {
  return Buffer.from(latin1, 'latin1').toString();
}
