/**
 * The dead letters of a batch.
 *
 * 1. A letter has the id and the text of the source record that failed, if that is known.
 * 2. Otherwise its id is made from the task and its position in the input, which no other letter of the job has,
 *    and it names the step that failed. A record from another part may also name its position in the source.
 * 3. An opaque record is never a letter's value. Its retry payload is kept in `resend`, which users do not see.
 */
import { decodedBlock, type InputNames } from '../../connectors/index.ts';
import { type Clock, present } from '../../core/index.ts';
import { type Resend, taskLetterId } from '../../job/index.ts';
import { rowAsJson, rowDecoder } from '../../kernels/index.ts';
import {
  type BatchTags,
  type DeadInput,
  type DetachedFailure,
  isOpaque,
  type PartOpening,
} from '../../operator/index.ts';
import {
  type Block,
  decodeBlock,
  isBinaryBlock,
  lastBlock,
  lineOf,
  offsetOf,
  type RecordLayout,
} from '../../tuples/index.ts';
import type { StagedDeath } from '../commits/staged-batch.ts';
import { blockOfRecord } from './record-numbers.ts';

export interface BatchLettersOptions {
  readonly clock: Clock;
  readonly names: InputNames;
  readonly stageName: string;
  readonly stage: number;
  readonly index: number;
  readonly opening: PartOpening | undefined;
  /** How many of the task's producers are sources; they come first. */
  readonly sources: number;
  /** How many dead letters earlier attempts have committed. */
  readonly dead: number;
}

/** The batch that failures were reported for. */
export interface FailedBatch {
  readonly block: Uint8Array;
  readonly position: number;
  readonly tags?: BatchTags | undefined;
}

const NO_KEY = new Uint8Array(0);
const HAS_FORMULA =
  'returned a cell that a spreadsheet would run as a formula; pass --spreadsheet to escape such cells, or --no-spreadsheet to write them as they are (on a sink, set spreadsheet to true or false)';

export class BatchLetters {
  readonly #options: BatchLettersOptions;
  /** Distinguishes the letters of a query's markers and of rejected results, which may all have one position. */
  #markerLetters: number;

  constructor(options: BatchLettersOptions) {
    this.#options = options;
    this.#markerLetters = options.dead;
  }

  /** One letter for each dead input, in order. */
  async ofInputs(batch: FailedBatch, dead: readonly DeadInput[]): Promise<StagedDeath[]> {
    if (dead.length === 0) return [];
    const block = isBinaryBlock(batch.block) ? null : await decodedBlock(decodeBlock(batch.block));
    return Promise.all(dead.map((input) => this.#ofInput(batch, block, input)));
  }

  /** Letters for the failures that belong to no input of the answer that starts at record `from`. */
  detached(
    { position, tags = {} }: FailedBatch,
    from: number,
    failed: readonly DetachedFailure[],
  ): Promise<StagedDeath[]> {
    const { stageName, index } = this.#options;
    // An end marker has the position of the record after it.
    const marker = tags.ended === true ? [tags.input ?? 0] : [];
    const letters = failed.map((failure, i) => {
      const place = tags.restored === true ? [0, 0, this.#markerLetters++] : [...marker, i];
      const id = taskLetterId(stageName, index, [position + from, ...place]);
      return this.#detached(failure, id, tags.input ?? 0);
    });
    return Promise.all(letters);
  }

  /** Letters for the failures after the end of the input; their ids follow those of the `first` last outputs. */
  last(failed: readonly DetachedFailure[], first: number): Promise<StagedDeath[]> {
    const { names, stage, index } = this.#options;
    const letters = failed.map(async (failure, i) => {
      const block = decodeBlock(lastBlock({ stage, index, first: first + i, count: 1 }));
      return this.#detached(failure, await names.idOf(block, 0), 0);
    });
    return Promise.all(letters);
  }

  /** Letters for the results of the batch at `position` that a spreadsheet would run. */
  ofFormulas(position: number, results: readonly Uint8Array[] = []): StagedDeath[] {
    const { clock, stageName, index } = this.#options;
    return results.map((value) => ({
      id: taskLetterId(stageName, index, [position, 0, 0, this.#markerLetters++]),
      key: NO_KEY,
      value,
      reason: HAS_FORMULA,
      trace: '',
      at: clock.wall(),
      step: 'the CSV output',
      resend: { input: 0, isResult: true },
    }));
  }

  async #ofInput(
    { position, tags = {} }: FailedBatch,
    block: Block | null,
    { index, reason, trace, text = '', retry, step, source }: DeadInput,
  ): Promise<StagedDeath> {
    const { clock, names, opening, stageName } = this.#options;
    const own = (bytes: Uint8Array, ends: Uint32Array): Uint8Array =>
      bytes.slice(index === 0 ? 0 : ends[index - 1], ends[index]);
    const offset = block && offsetOf(lineOf(block.idHi[index], block.idLo[index]), tags.offsets);
    const about = { reason, trace, at: clock.wall(), ...(offset && { offset }) };
    const { input = 0 } = tags;
    if (block !== null && (opening === undefined || !isOpaque(opening, tags))) {
      const [key, stored] = [own(block.keys, block.keyEnds), own(block.values, block.valueEnds)];
      const value = withoutLayout(stored, tags.layout);
      const id = await names.idOf(block, index);
      return {
        id,
        key,
        value,
        ...about,
        ...(opening && { resend: resendOf(input, retry, tags.layout) }),
        ...(retry !== undefined && step !== undefined && { step }),
      };
    }
    const resend = {
      input,
      payload: present(retry, 'an opaque record fails with a retry payload'),
    };
    const id = taskLetterId(stageName, this.#options.index, [position + index]);
    return {
      id,
      key: NO_KEY,
      value: Buffer.from(text),
      ...about,
      ...(await this.#position(source)),
      resend,
      ...(step !== undefined && { step }),
    };
  }

  async #position(source: DeadInput['source']): Promise<Pick<StagedDeath, 'source' | 'offset'>> {
    if (source === undefined) return {};
    const { input, line, offset } = source;
    const id = await this.#options.names.idOf(blockOfRecord(input, line), 0);
    return { source: id, ...(offset && { offset }) };
  }

  async #detached(failure: DetachedFailure, ownId: string, input: number): Promise<StagedDeath> {
    const { clock, names, sources } = this.#options;
    const { value, reason, trace, origin, retry, step, source } = failure;
    const isKnown = origin !== undefined && origin.input < sources && origin.line !== null;
    const id = isKnown ? await names.idOf(blockOfRecord(origin.input, origin.line), 0) : ownId;
    const canResend = origin !== undefined || retry !== undefined;
    return {
      id,
      key: isKnown ? Buffer.from(id) : NO_KEY,
      value: Buffer.from(value),
      reason,
      trace,
      at: clock.wall(),
      ...(origin?.offset && { offset: origin.offset }),
      ...(await this.#position(source)),
      ...((!isKnown || retry !== undefined) && step !== undefined && { step }),
      ...(canResend && { resend: resendOf(origin?.input ?? input, retry, origin?.layout) }),
    };
  }
}

/** A retry could not know the columns of a row's file or table. */
function withoutLayout(record: Uint8Array, { csv, copy }: RecordLayout = {}): Uint8Array {
  if (copy === undefined) return csv === undefined ? record : rowAsJson(record, csv);
  const row = rowDecoder(copy.columns, 'string')(Buffer.from(record).toString());
  return Buffer.from(copy.envelope ? `{"op":"snapshot","before":null,"after":${row}}` : row);
}

function resendOf(input: number, payload: string | undefined, layout: RecordLayout = {}): Resend {
  if (payload !== undefined) return { input, payload };
  const { types, zones } = layout;
  return types === undefined ? { input } : { input, layout: { types, ...(zones && { zones }) } };
}
