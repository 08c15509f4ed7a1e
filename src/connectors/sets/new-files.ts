/**
 * Finds the files that appear in a followed table, or in a followed folder or pattern of HyDFS. Each is listed when it
 * has stayed the same from one look to the next, since others may still be writing it.
 */
import { TableLogs } from '../commit-logs/table-formats.ts';
import type { SourceOptions } from '../source.ts';
import type { SetFile } from '../text/text-source.ts';
import { addToInputList, lookAt } from './input-list.ts';
import { tableFiles } from './list-files.ts';
import { namesNow } from './log-names.ts';
import { storedCompactions } from './stored-compactions.ts';

/** How often new files are looked for. */
export const LOOK_MS = 1000;

export class NewFiles {
  /** The files that were complete at this wall time are in the list. */
  completeAt: number | null = null;
  #lookedAt: number | null = null;
  readonly #options: SourceOptions;
  readonly #logs: TableLogs;
  /** New files as they were at the last look. */
  #fresh = new Map<string, string>();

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
    const found = await lookAt({ spec: plan.spec, fs }, committed);
    const looks = new Map(found.map((each) => [each.name, JSON.stringify(each.identity)]));
    const before = this.#fresh;
    this.#fresh = looks;
    const resting = found.filter(({ name }) => before.get(name) === looks.get(name));
    const all =
      resting.length === 0 ? files : await addToInputList(plan, index, { files: resting, fs });
    this.completeAt = resting.length === found.length ? wall : this.#lookedAt;
    this.#lookedAt = wall;
    return all;
  }
}
