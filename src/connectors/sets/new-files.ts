/**
 * Finds the files that appear in a followed table, or in a followed folder or pattern of HyDFS. Each is listed when it
 * has stayed the same from one look to the next, since others may still be writing it.
 *
 * A listed file is read once, as it was then. An upload to HyDFS is a `create` and some appends, and pauses between
 * them whenever a node restarts:
 *
 *   U1  An empty file is not listed until it has data.
 *   U2  A file that ends where an append of an upload would end must stay the same for `UPLOAD_PAUSE_MS`.
 *   U3  A listed file whose size changes all the same fails the job, unless that skips gaps.
 */
import { fault } from '../../core/index.ts';
import { gapNote, readGapChoice, storedName } from '../../job/index.ts';
import { APPEND_BYTES_MAX } from '../../wire/index.ts';
import { TableLogs } from '../commit-logs/table-formats.ts';
import { fileLocation } from '../locations.ts';
import { fixedFolder, hasWildcards } from '../paths/file-pattern.ts';
import type { SourceOptions } from '../source.ts';
import { HYDFS_INODE, type SourceIdentity } from '../source-input.ts';
import type { SetFile } from '../text/text-source.ts';
import { addToInputList, type ListedFile, lookAt } from './input-list.ts';
import { tableFiles } from './list-files.ts';
import { namesNow } from './log-names.ts';
import { storedCompactions } from './stored-compactions.ts';

/** How often new files are looked for. */
export const LOOK_MS = 1000;
/** Longer than a HyDFS request may take before it fails, with the highest `--dead-after`. */
const UPLOAD_PAUSE_MS = 120_000;
/** How often the sizes of the listed files are checked. */
const SIZE_CHECK_MS = 10_000;

interface FreshFile {
  readonly identity: string;
  /** When it was first seen with this identity. */
  readonly since: number;
}

export class NewFiles {
  /** The files that were complete at this wall time are in the list. */
  completeAt: number | null = null;
  #lookedAt: number | null = null;
  readonly #options: SourceOptions;
  readonly #logs: TableLogs;
  /** New files as they were at the last look. */
  #fresh = new Map<string, FreshFile>();
  /** The changed files that this attempt has reported as gaps. */
  readonly #skipped = new Set<string>();
  #sizesDueAt = 0;

  constructor(options: SourceOptions) {
    this.#options = options;
    this.#logs = new TableLogs(storedCompactions(options));
  }

  /** The stored list, which was `files`, after adding the new ones. */
  async addTo(files: readonly SetFile[]): Promise<readonly SetFile[]> {
    const { plan, index, fs, clock } = this.#options;
    const wall = clock.wall();
    const source = plan.spec.sources[index];
    const known = new Set(files.map(({ name }) => name));
    const names = (await namesNow(plan.spec, source, fs)).filter((name) => !known.has(name));
    const earlier = { logs: this.#logs, known: [...known] };
    const committed = await tableFiles(plan.spec, source, names, fs, earlier);
    const looked = await lookAt({ spec: plan.spec, fs }, committed);
    const found = looked.filter(({ identity }) => !awaitsData(identity));
    const before = this.#fresh;
    const now = clock.now();
    this.#fresh = new Map();
    const resting: ListedFile[] = [];
    for (const file of found) {
      const identity = JSON.stringify(file.identity);
      const last = before.get(file.name);
      const isSame = last?.identity === identity;
      this.#fresh.set(file.name, isSame ? last : { identity, since: now });
      if (isSame && now - last.since >= quietMsOf(file.identity)) resting.push(file);
    }
    await this.#checkSizes(files);
    const all =
      resting.length === 0 ? files : await addToInputList(plan, index, { files: resting, fs });
    this.completeAt = resting.length === found.length ? wall : this.#lookedAt;
    this.#lookedAt = wall;
    return all;
  }

  /** @throws SOURCE_OVERWRITTEN if a listed file in HyDFS has grown or was replaced (U3) */
  async #checkSizes(files: readonly SetFile[]): Promise<void> {
    const { plan, index, fs, clock } = this.#options;
    const location = fileLocation(plan.spec, plan.spec.sources[index].file);
    if (location.kind !== 'hydfs' || clock.now() < this.#sizesDueAt) return;
    this.#sizesDueAt = clock.now() + SIZE_CHECK_MS;
    const { name: pattern } = location;
    const stored = await fs.statAll(hasWildcards(pattern) ? fixedFolder(pattern) : pattern);
    const lengths = new Map(stored.map((file) => [file.name, file.length]));
    for (const { name, identity } of files) {
      const length = lengths.get(storedName(name)) ?? 0; // 0 if it is removed or damaged
      if (length === 0 || length === identity.size) continue;
      if (this.#skipped.has(name)) continue;
      const how = `went from ${identity.size} to ${length} bytes`;
      if ((await readGapChoice(fs, plan)) !== 'skip')
        throw fault('SOURCE_OVERWRITTEN', { source: name, how });
      await this.#options.warn?.(gapNote(`${name} has changed, and is not read again`));
      this.#skipped.add(name);
    }
  }
}

/** Whether a file in HyDFS is still empty (U1). */
function awaitsData({ inode, size }: SourceIdentity): boolean {
  return inode === HYDFS_INODE && size === 0;
}

/** How long a file must stay the same before it is listed (U2). */
function quietMsOf({ inode, size }: SourceIdentity): number {
  return inode === HYDFS_INODE && size % APPEND_BYTES_MAX === 0 ? UPLOAD_PAUSE_MS : 0;
}
