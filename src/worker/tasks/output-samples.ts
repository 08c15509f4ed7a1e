/**
 * The latest outputs of a task's steps, for the web UI.
 *
 * Sampling runs only for a few seconds after each request. Samples stay in memory and are dropped when it ends.
 */
import type { Clock } from '../../core/index.ts';
import type { LogFormat } from '../../job/index.ts';
import { shownResults } from '../../kernels/index.ts';
import { decodeBlock } from '../../tuples/index.ts';
import type { StagedOutput } from '../commits/staged-batch.ts';

/** How long one request keeps sampling on. */
const LEASE_MS = 10_000;
/** A step gives `STEP_RECORDS` per round, however many browsers ask. */
const ROUND_MS = 1000;
const STEP_RECORDS = 5;
const RECORD_CHARS = 500;
/** Enough for more than `RECORD_CHARS` characters. */
const RECORD_BYTES = 4 * (RECORD_CHARS + 1);

export interface OutputSample {
  /** Null in a stage that is not part of a Python file. */
  readonly step: string | null;
  /** Milliseconds since 1970. */
  readonly at: number;
  readonly text: string;
}

export class OutputSamples {
  readonly #clock: Clock;
  readonly #byStep = new Map<string | null, OutputSample[]>();
  #until: number | null = null;
  #round = 0;
  #roundAt = Number.NEGATIVE_INFINITY;
  /** How many committed outputs this round still takes. */
  #wanted = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The number of the current round; undefined while sampling is off. */
  get round(): number | undefined {
    if (this.#until !== null && this.#clock.now() > this.#until) {
      this.#until = null;
      this.#byStep.clear();
    }
    return this.#until === null ? undefined : this.#round;
  }

  /** Returns the samples so far, and starts or extends sampling. */
  request(): OutputSample[] {
    const now = this.#clock.now();
    if (this.round === undefined || now - this.#roundAt >= ROUND_MS) {
      this.#round += 1;
      this.#roundAt = now;
      this.#wanted = STEP_RECORDS;
    }
    this.#until = now + LEASE_MS;
    return [...this.#byStep.values()].flat();
  }

  /** Adds what a Python process has sampled. */
  addSteps(samples: Readonly<Record<string, readonly string[]>>): void {
    if (this.round === undefined) return;
    for (const [step, texts] of Object.entries(samples)) this.#add(step, texts);
  }

  /** Samples the committed outputs of any other operator: blocks, or lines for the sink. */
  addOutputs(outputs: readonly StagedOutput[], shape: 'partition' | LogFormat): void {
    if (this.round === undefined) return;
    for (const { bytes, count } of outputs) {
      if (this.#wanted === 0) return;
      const taken = Math.min(count, this.#wanted);
      this.#wanted -= taken;
      const limits = { count: taken, most: RECORD_BYTES };
      this.#add(
        null,
        shape === 'partition' ? firstRecords(bytes, taken) : shownResults(bytes, shape, limits),
      );
    }
  }

  #add(step: string | null, texts: readonly string[]): void {
    const at = this.#clock.wall();
    const added = texts.map((text) => ({ step, at, text: shortened(text) }));
    this.#byStep.set(step, [...(this.#byStep.get(step) ?? []), ...added].slice(-STEP_RECORDS));
  }
}

function shortened(text: string): string {
  return (text.length > RECORD_CHARS ? `${text.slice(0, RECORD_CHARS)}…` : text).toWellFormed();
}

function decode(bytes: Uint8Array, from: number, to: number): string {
  return Buffer.from(bytes.subarray(from, Math.min(to, from + RECORD_BYTES))).toString();
}

function firstRecords(bytes: Uint8Array, count: number): string[] {
  const { keys, keyEnds, values, valueEnds } = decodeBlock(bytes);
  return Array.from({ length: count }, (_, i) => {
    const key = decode(keys, i === 0 ? 0 : keyEnds[i - 1], keyEnds[i]);
    const value = decode(values, i === 0 ? 0 : valueEnds[i - 1], valueEnds[i]);
    return key === '' ? value : `${key}: ${value}`;
  });
}
