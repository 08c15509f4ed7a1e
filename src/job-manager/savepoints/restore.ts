/**
 * Starts a new job from the savepoint that the command has stored among its files. `inspect/new-job.ts` calls the methods in
 * their order here, and so reads the file once. Everything is written to the new job's own files before it is
 * submitted, so its tasks recover as after any crash, and nothing is ever restored twice.
 */

import type { SubmitRequest } from '../../api/index.ts';
import {
  destinationFileName,
  handoverProblem,
  restoredPosition,
  type SourcePosition,
  UNREAD_TABLE,
} from '../../connectors/index.ts';
import { closingAfter, Fault, fault, silentLog } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import {
  decodeJobSpec,
  earlierTableFileName,
  isPipe,
  type JobPlan,
  type JobSpec,
  matchesKeysByValue,
  namesTable,
  ownsRows,
  planJob,
  readerOfSource,
  readsNewFiles,
  type SourceSpec,
  savepointFileName,
  separatedLookups,
  sinkSpecs,
  sinksOf,
  walFileName,
  withLaterVersions,
  withSinks,
} from '../../job/index.ts';
import { KernelPool } from '../../kernels/index.ts';
import { decodeCbor } from '../../wire/index.ts';
import { SourceRoutes, seedSource } from '../../worker/index.ts';
import { connectorHost } from '../resolve/external-systems.ts';
import type { AcceptedSinks } from '../runs/accept-sinks.ts';
import type { KnownJobs } from '../runs/known-jobs.ts';
import { removeFile } from '../stored/job-disk.ts';
import { checkDropped } from '../update/check-state.ts';
import { type Difference, findDifferences } from './continued-tables.ts';
import { acceptRestoredSinks, formChange, isCarried, type RestoredSink } from './restore-sinks.ts';
import {
  continuedSource,
  matchSources,
  type SourcePair,
  sourceChange,
  withOwner,
  withReload,
  withSavedGroups,
} from './restore-sources.ts';
import { StateRestore } from './restore-state.ts';
import { editedSince, inheritLoaded } from './saved-code.ts';
import { SOURCE_FILES } from './saved-frames.ts';
import { decodeSavepoint, type SavepointFrame, type SavepointHeader } from './savepoint-file.ts';
import type { StateProcessOptions } from './state-process.ts';

export interface RestoreOptions extends StateProcessOptions {
  readonly fs: FileSystem;
  readonly known: KnownJobs;
}

/** How the restored job differs from the saved one. */
export interface RestoreFacts {
  readonly plan: JobPlan;
  readonly saved: JobSpec;
  readonly differences: readonly Difference[];
  /** As `editedSince`. */
  readonly edited: readonly string[] | null;
  /** Why it cannot take over what the saved sources have kept for it, such as a replication slot. */
  readonly handoverProblem: string | null;
  readonly notes: readonly string[];
}

type Job = Pick<JobPlan, 'id' | 'spec'>;

/** Removes the savepoint of `request`, if it has one, once `submit` has an answer that a repeat would not change. */
export async function withUploadedSavepoint<T>(
  fs: FileSystem,
  { id, savepoint }: SubmitRequest,
  submit: () => Promise<T>,
): Promise<T> {
  if (id === undefined || savepoint === undefined) return submit();
  const remove = (): Promise<void> => removeFile(fs, savepointFileName(id, 'from'));
  const submitted = await submit().catch(async (error: unknown) => {
    if (error instanceof Fault && error.domain === 'user') await remove();
    throw error;
  });
  await remove();
  return submitted;
}

export class Restore {
  readonly saved: JobPlan;
  readonly #options: RestoreOptions;
  readonly #job: Job;
  readonly #header: SavepointHeader;
  readonly #frames: AsyncGenerator<SavepointFrame>;
  readonly #positions = new Map<number, SourcePosition>();
  #next: SavepointFrame | null = null;
  /** By source, the number of the saved one that it continues, or -1. */
  #origins: readonly number[] = [];
  #sinks: readonly RestoredSink[] = [];

  private constructor(
    options: RestoreOptions,
    job: Job,
    header: SavepointHeader,
    frames: AsyncGenerator<SavepointFrame>,
  ) {
    this.#options = options;
    this.#job = job;
    this.#header = header;
    this.#frames = frames;
    this.saved = planJob(header.job, decodeJobSpec(header.spec));
  }

  /** @throws SAVEPOINT_UNREADABLE */
  static async open(options: RestoreOptions, job: Job): Promise<Restore> {
    const name = savepointFileName(job.id, 'from');
    const frames = decodeSavepoint(options.fs.read(name), name);
    const { value: first } = await frames.next();
    return new Restore(options, job, first.head as SavepointHeader, frames);
  }

  /** @throws SAVEPOINT_MISMATCH, and what `acceptRestoredSinks` throws */
  async acceptSinks(overwrite: boolean): Promise<AcceptedSinks> {
    const { fs, known } = this.#options;
    this.#origins = this.#matchSources();
    const newest = known.newest(this.#job.spec.name);
    const options = { fs, header: this.#header, saved: this.saved, newest, overwrite };
    this.#sinks = await acceptRestoredSinks(
      { ...options, refused: (problem) => this.#refused(problem) },
      this.#job,
    );
    return this.#sinks.map(({ destination }) => destination);
  }

  /** Stores the lists of files that the sources read, and returns the job with the replication slots that it takes over. */
  async storeSourceFiles(): Promise<JobSpec> {
    const { fs } = this.#options;
    const { id, spec } = this.#job;
    const sources = this.#sources(spec, (pair) => withReload(pair, spec.sources[pair.index]));
    const positions = new Map<number, SourcePosition>();
    // A submission that is repeated after a lost answer may find part of them.
    for (const source of spec.sources.keys()) {
      for (const nameOf of Object.values(SOURCE_FILES)) await removeFile(fs, nameOf(id, source));
    }
    for (
      await this.#advance();
      this.#next !== null && 'source' in this.#next.head;
      await this.#advance()
    ) {
      const { kind, source } = this.#next.head;
      const index = this.#origins.findIndex(
        (origin) => origin >= 0 && readerOfSource(this.saved.spec, origin) === source,
      );
      if (index < 0) continue;
      if (kind === 'position') {
        const position = decodeCbor(this.#next.data) as SourcePosition;
        this.#positions.set(index, position);
        positions.set(source, position);
      } else if (sources[index].reload === undefined)
        await append(fs, id, SOURCE_FILES[kind](id, index), this.#next.data);
    }
    const owned = this.#sources({ ...spec, sources }, (pair) => withOwner(pair, positions));
    return { ...spec, sources: owned };
  }

  /** The job as it is stored: it reads its sources as the saved job did. @throws SAVEPOINT_MISMATCH */
  adapt(resolved: JobSpec): JobSpec {
    const { saved } = this;
    for (const [i, output] of sinksOf({ id: '', spec: resolved }).entries()) {
      const { continues } = this.#sinks[i];
      const isContinued =
        this.#sinks[i].destination.earlier.kind === 'append' ||
        this.#sinks[i].createdBy !== undefined;
      if (continues < 0 || !(isContinued || isCarried(this.#header.sinks[continues]))) continue;
      const problem = formChange(sinksOf(saved)[continues], output);
      if (problem !== null) throw this.#refused(problem);
    }
    const sinks = sinkSpecs(resolved).map((sink, i) => {
      const { createdBy, continues } = this.#sinks[i];
      const hasTextKeys =
        continues >= 0 &&
        matchesKeysByValue({ spec: resolved, sink }) &&
        !matchesKeysByValue(sinksOf(saved)[continues]);
      const before = sinkSpecs(saved.spec).find(({ file }) => file === sink.file);
      const owner = before &&
        namesTable(sink.file) &&
        ownsRows(sink) && { ownedBy: before.ownedBy ?? saved.id };
      return {
        ...sink,
        ...owner,
        ...(createdBy && { createdBy }),
        ...(hasTextKeys && { hasTextKeys }),
      };
    });
    const continued = this.#sources(resolved, (pair) => {
      const change = sourceChange(pair);
      if (change === null) return continuedSource(pair, this.#header);
      const [before, now] = [saved.spec.sources[pair.origin], resolved.sources[pair.index]];
      throw this.#refused(`its position in ${before.file} does not fit ${now.file}, ${change}`);
    });
    const sources = withSavedGroups(continued, this.#origins, saved.spec);
    const [apart] = separatedLookups(resolved, sources);
    if (apart !== undefined) {
      const problem = `${apart} would not be read together with the other tables of its database`;
      throw this.#refused(
        `${problem}, so lookup() could not show a row the table as of its commit`,
      );
    }
    const savepoint = {
      id: this.#header.id,
      generation: (saved.spec.savepoint?.generation ?? 0) + 1,
    };
    return withSinks(withLaterVersions({ ...resolved, sources, savepoint }, saved.spec), sinks);
  }

  /** Writes positions, state and results to the files of the new job. */
  async seed(spec: JobSpec, dropState: readonly string[] = []): Promise<RestoreFacts> {
    const { fs } = this.#options;
    const plan = planJob(this.#job.id, spec);
    checkDropped(dropState, this.saved.spec, spec);
    for (const task of plan.tasks) await removeFile(fs, walFileName(task));
    await this.#seedSources(plan);
    const refused = (problem: string): Error => this.#refused(problem);
    const state = new StateRestore({
      ...this.#options,
      saved: this.saved,
      plan,
      origins: this.#origins,
      dropState,
      refused,
    });
    await closingAfter(
      () => state.close(),
      async () => {
        for (; this.#next?.head.kind === 'state'; await this.#advance())
          await state.add(this.#next.head, this.#next.data);
        await state.finish();
      },
    );
    await this.#seedResults(plan);
    await inheritLoaded(fs, this.#header, plan);
    const { saved } = this;
    const hasQueries = saved.spec.queries !== undefined && spec.queries !== undefined;
    const options = { ...this.#options, header: this.#header, saved, dropState };
    return {
      plan,
      saved: saved.spec,
      differences: await findDifferences(options, plan),
      edited: hasQueries ? await editedSince(fs, this.#header, { saved: saved.spec, plan }) : [],
      handoverProblem: await handoverProblem(plan, connectorHost(this.#options, plan.id)),
      notes: this.#notes(),
    };
  }

  async close(): Promise<void> {
    await this.#frames.return(null);
  }

  async #advance(): Promise<void> {
    this.#next = (await this.#frames.next()).value ?? null;
  }

  #refused(problem: string): Error {
    return fault('SAVEPOINT_MISMATCH', { name: this.#job.spec.name, problem });
  }

  #matchSources(): readonly number[] {
    const { spec } = this.#job;
    if (readsNewFiles(spec)) {
      throw this.#refused(
        '`again: new-files` needs the record of earlier runs, which a savepoint lacks; remove it',
      );
    }
    const origins = matchSources(this.saved.spec, spec);
    if (origins !== null) return origins;
    const [was, is] = [this.saved.spec, spec].map(({ sources }) =>
      sources.map(({ file }) => (isPipe(file) ? 'stdin' : file)).join(', '),
    );
    throw this.#refused(
      `it has positions for ${was}, but the job reads ${is}; keep these sources, and their names or their order`,
    );
  }

  /** The sources of `spec`, with those that continue a saved one changed by `change`. */
  #sources(spec: JobSpec, change: (pair: SourcePair) => SourceSpec): SourceSpec[] {
    const job = { id: this.#job.id, spec };
    return this.#origins.map((origin, index) =>
      origin < 0 ? spec.sources[index] : change({ saved: this.saved, origin, job, index }),
    );
  }

  async #seedSources(plan: JobPlan): Promise<void> {
    const { fs } = this.#options;
    const kernels = new KernelPool({ threads: 0, log: silentLog });
    try {
      for (const [index, saved] of this.#positions) {
        const origin = readerOfSource(this.saved.spec, this.#origins[index]);
        const { records, isExhausted } = this.#header.sources[origin];
        const { routes } = new SourceRoutes(plan, index, []);
        const position = plan.spec.sources[index].reload
          ? UNREAD_TABLE
          : isExhausted
            ? saved
            : await restoredPosition({ plan, index, fs, kernels, routes }, saved);
        await seedSource(fs, plan, { index, position, records });
      }
    } finally {
      await kernels.close();
    }
  }

  async #seedResults(plan: JobPlan): Promise<void> {
    const { fs } = this.#options;
    const files = new Map<number, string>();
    for (const [i, output] of sinksOf(plan).entries()) {
      const { continues } = this.#sinks[i];
      const saved = this.#header.sinks[continues];
      if (continues < 0 || !isCarried(saved)) continue;
      const name =
        saved.kind === 'log' ? destinationFileName(output) : earlierTableFileName(output);
      if (
        !name.startsWith(`jobs/${plan.id}/`) ||
        (saved.kind === 'table' && output.sink.connector)
      ) {
        throw this.#refused(
          `it holds earlier results, which cannot be written to ${output.sink.file}; use a local file, or \`again: replace\` for one in HyDFS`,
        );
      }
      await removeFile(fs, name);
      files.set(continues, name);
    }
    while (this.#next?.head.kind === 'results') {
      const name = files.get(this.#next.head.sink);
      if (name !== undefined) await append(fs, plan.id, name, this.#next.data);
      await this.#advance();
    }
  }

  #notes(): string[] {
    const { takenAt, isFinal, job } = this.#header;
    const origin = `${this.saved.spec.name} (${job.slice(0, 8)})`;
    const notes: string[] = [
      `restored the savepoint that was taken of job ${origin} at ${takenAt}`,
    ];
    for (const [i, { file }] of this.saved.spec.sources.entries()) {
      if (!this.#origins.includes(i)) notes.push(`warning: the job no longer reads ${file}`);
    }
    for (const [i, { file }] of this.#job.spec.sources.entries()) {
      if (this.#origins[i] < 0) notes.push(`${file} is new, and is read from its beginning`);
    }
    if (isFinal) return notes;
    return [
      ...notes,
      `warning: that job was not stopped at the savepoint; any results that it has written since will be produced again`,
    ];
  }
}

async function append(fs: FileSystem, job: string, name: string, data: Uint8Array): Promise<void> {
  await fs.create(name, job);
  await fs.append(name, data);
}
