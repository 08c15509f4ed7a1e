/**
 * Refuses a run with `again: new-files` if it is unclear which rows of a file are new. Digests decide, so nothing is missed.
 *
 * | A file                                         | may be                               | The user says which with            |
 * |------------------------------------------------|--------------------------------------|-------------------------------------|
 * | has changed other than by growing              | a correction, or the next export     | a reload, or `--load-changed`       |
 * | equals another one that is still there         | a copy, or an export with equal rows | `--skip-copies`, or `--load-copies` |
 * | continues a line that was loaded while partial | only wrong                           | a reload                            |
 *
 * A rotated log changes and is copied by design. Upserts that keep no state may read a corrected file again.
 */

import type { SubmitRequest } from '../../api/index.ts';
import {
  allLogsOf,
  type EarlierInput,
  type ListedFile,
  readInputList,
  type SeenFiles,
  withoutCompressionSuffix,
} from '../../connectors/index.ts';
import { fault } from '../../core/index.ts';
import { type FileSystem, lengthOf } from '../../hydfs/index.ts';
import {
  inputsFileName,
  isUpsert,
  type JobPlan,
  type JobSpec,
  keepsState,
  type SourceSpec,
  sinkSpecs,
} from '../../job/index.ts';
import { reloadOption } from '../runs/row-holders.ts';

export type FileChoices = Pick<SubmitRequest, 'requireUnchanged' | 'loadChanged' | 'copies'>;

interface Copy {
  readonly source: string;
  readonly file: ListedFile;
  readonly original: string;
}

/** The files that `previous` has listed and not read. Whether they are copies is settled. */
export async function skippedBy(fs: FileSystem, previous: JobPlan | null): Promise<ListedFile[]> {
  if (previous === null) return [];
  const lists = previous.spec.sources.map(async ({ pattern }, index) => {
    const isStored = pattern && (await lengthOf(fs, inputsFileName(previous.id, index))) !== null;
    return isStored ? readInputList(previous, index, fs) : [];
  });
  return (await Promise.all(lists)).flat().filter(({ isSeen }) => isSeen === true);
}

export class InputReview implements EarlierInput {
  readonly seen: SeenFiles;
  readonly #choices: FileChoices;
  /** By name, the digests of the skipped files. */
  readonly #skipped: ReadonlyMap<string, string | undefined>;
  readonly #changed: { readonly name: string; readonly isLog: boolean }[] = [];
  readonly #cut: string[] = [];
  readonly #copies: Copy[] = [];

  constructor(seen: SeenFiles, skipped: readonly ListedFile[], choices: FileChoices) {
    this.seen = seen;
    this.#skipped = new Map(skipped.map(({ name, text }) => [name, text?.digest]));
    this.#choices = choices;
  }

  review(source: SourceSpec, files: readonly ListedFile[]): readonly ListedFile[] {
    const names = new Set(files.map(({ name }) => name));
    const rotated = new Set([...names].flatMap(allLogsOf));
    for (const { name, isRewritten, isCut } of files) {
      if (isCut) this.#cut.push(name);
      if (!isRewritten) continue;
      const isLog = rotated.has(name) || allLogsOf(name).some((log) => names.has(log));
      this.#changed.push({ name, isLog });
    }
    const copies = this.#copiesAmong(source.file, files);
    if (this.#choices.copies === undefined) this.#copies.push(...copies);
    if (this.#choices.copies !== 'load') return files;
    const loaded = new Set(copies.map(({ file }) => file));
    return files.map((file) => (loaded.has(file) ? unread(file) : file));
  }

  /** @param spec the resolved job @throws LOADED_FILE_CHANGED, LOADED_LINE_PARTIAL, LOADED_FILE_COPIED */
  check(spec: JobSpec): void {
    const sinks = sinkSpecs(spec);
    const sink = sinks.find((each) => !isUpsert(each)) ?? sinks[0];
    const about = { url: sink.file, option: reloadOption(spec, sink) };
    const isIdempotent = sinks.every(isUpsert) && !keepsState(spec);
    const { requireUnchanged, loadChanged } = this.#choices;
    const changed = this.#changed.find(
      ({ isLog }) => requireUnchanged || !(isLog || isIdempotent || loadChanged),
    );
    if (changed) throw fault('LOADED_FILE_CHANGED', { file: changed.name, ...about });
    if (this.#cut.length > 0) throw fault('LOADED_LINE_PARTIAL', { file: this.#cut[0], ...about });
    for (const { source, file, original } of this.#copies) {
      const read = spec.sources.find((each) => each.file === source);
      const addsNothing = isIdempotent && read?.namesFiles !== true;
      if (addsNothing || (read !== undefined && hasNoRows(read, file))) continue;
      throw fault('LOADED_FILE_COPIED', { file: file.name, original });
    }
  }

  #copiesAmong(source: string, files: readonly ListedFile[]): Copy[] {
    const isKnown = ({ name, text, isSeen }: ListedFile): boolean =>
      text === undefined ||
      isSeen !== true ||
      this.seen.hasRead(name, text.digest) ||
      this.#skipped.get(name) === text.digest;
    const originals = Map.groupBy(files.filter(isKnown), ({ text }) => text?.digest);
    return files.flatMap((file) => {
      if (isKnown(file) || file.text?.length === 0) return [];
      const names = (originals.get(file.text?.digest) ?? []).map(({ name }) => name);
      if (names.length === 0 || names.some((name) => areOneLog(name, file.name))) return [];
      return { source, file, original: names[0] };
    });
  }
}

/** The entry of a file that is to be read from its beginning. */
export function unread({ isSeen: _, seen: __, ...file }: ListedFile): ListedFile {
  return file;
}

/** Whether one name is the other, rotated or compressed. */
function areOneLog(name: string, other: string): boolean {
  const [a, b] = [name, other].map(withoutCompressionSuffix);
  return a === b || allLogsOf(a).includes(b) || allLogsOf(b).includes(a);
}

/** The exports of quiet days are all equal: a CSV header, or an empty JSON array. */
function hasNoRows({ format, header }: SourceSpec, { name, text }: ListedFile): boolean {
  if (text === undefined) return false;
  if (format === 'csv' || format === 'tsv') return header !== false && text.lines <= 1;
  return name.endsWith('.json') && text.length <= '[]\n'.length;
}
