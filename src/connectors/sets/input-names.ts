import type { FileSystem } from '../../hydfs/index.ts';
import type { JobPlan } from '../../job/index.ts';
import {
  type Block,
  fileOf,
  formatTupleId,
  idHiOf,
  idHiOfFile,
  parsePartId,
  SOURCES_MAX,
} from '../../tuples/index.ts';
import type { SetFile } from '../text/text-source.ts';
import { readInputList } from './input-list.ts';

const ID = /^(.*):(\d+)((?:-\d+)*)$/s;

/** A tuple id as a block has it. */
export interface IdWords {
  readonly hi: number;
  readonly lo: number;
  readonly path: readonly number[];
}

/**
 * Tuple ids as people read them. Which files a source with many has is read when the first id of one is
 * shown, since most jobs never show any.
 */
export class InputNames {
  readonly #plan: Pick<JobPlan, 'id' | 'spec'>;
  readonly #fs: Pick<FileSystem, 'read'>;
  readonly #files = new Map<number, readonly SetFile[]>();

  constructor(plan: Pick<JobPlan, 'id' | 'spec'>, fs: Pick<FileSystem, 'read'>) {
    this.#plan = plan;
    this.#fs = fs;
  }

  /** The number of a file in a source with many; -1 when it is not there. */
  async numberOf(source: number, name: string): Promise<number> {
    const files = this.#files.get(source) ?? (await readInputList(this.#plan, source, this.#fs));
    this.#files.set(source, files);
    return files.findIndex((file) => file.name === name);
  }

  /** The id of tuple `i` of `block`. */
  async idOf(block: Block, i: number): Promise<string> {
    const place = fileOf(block.idHi[i]);
    if (place !== null && this.#files.get(place.source)?.[place.file] === undefined) {
      await this.#readFiles(place.source);
    }
    const names = this.#plan.spec.sources.map(({ file }) => file);
    return formatTupleId(names, block, i, (source, file) => this.#files.get(source)?.[file]?.name);
  }
  /** The words and the fan-out path of the id that reads `text`; a name that is not known keeps its line. */
  async wordsOf(text: string): Promise<IdWords> {
    const ofPart = parsePartId(text);
    if (ofPart !== null) return ofPart;
    const [, name = '', digits = '0', steps = ''] = ID.exec(text) ?? [];
    const line = Number(digits);
    const path = steps.split('-').slice(1).map(Number);
    const { sources } = this.#plan.spec;
    const source = sources.findIndex(({ file, pattern }) => pattern !== true && file === name);
    if (source >= 0) return { hi: idHiOf(source, line), lo: line >>> 0, path };
    for (const [i, { pattern }] of sources.entries()) {
      if (pattern !== true) continue;
      if (!this.#files.has(i)) await this.#readFiles(i);
      const file = this.#files.get(i)?.findIndex((each) => each.name === name) ?? -1;
      if (file >= 0) return { hi: idHiOfFile(i, file), lo: line >>> 0, path };
    }
    return { hi: idHiOf(SOURCES_MAX - 1, line), lo: line >>> 0, path };
  }

  async #readFiles(source: number): Promise<void> {
    this.#files.set(source, await readInputList(this.#plan, source, this.#fs));
  }
}
