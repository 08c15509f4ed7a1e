/** A Parquet archive in memory, which the real writer fills. */
import { ParquetRows } from '../../../src/connectors/parquet/read-parquet.ts';
import { checkEarlierParts } from '../../../src/connectors/parts/earlier-parts.ts';
import type { PartStore, StoredFile } from '../../../src/connectors/parts/part-store.ts';
import { PartWriter } from '../../../src/connectors/parts/part-writer.ts';
import { ResultBlock } from '../../../src/connectors/result-block.ts';

let runs = 0;

export class MemoryArchive implements PartStore {
  readonly noun = 'file';
  readonly parts: Map<string, Buffer>;
  readonly warnings: string[] = [];
  #context: object = {};
  #remembered: unknown = null;
  #writer: PartWriter | null = null;

  /** Jobs that run at the same time share their `parts`. */
  constructor(parts = new Map<string, Buffer>()) {
    this.parts = parts;
  }

  /** Starts a job, which knows the columns only from the parts. */
  async startRun(
    writer: 'SQL' | 'Python',
    settings = {},
    options: object = { widen: 'text' },
  ): Promise<void> {
    runs += 1;
    const context = {
      url: 'archive/',
      id: `${String(runs).padStart(32, '0')}_k`,
      spec: { format: 'parquet', again: 'append', columns: [], ...settings },
      options,
      signal: new AbortController().signal,
      warn: ({ message }: { message: string }) => this.warnings.push(message),
      takesQueryResults: writer === 'SQL',
    };
    this.#context = { ...context, checked: await checkEarlierParts(context as never, this) };
    this.#remembered = null;
    this.restart();
  }

  /** The next part comes from a new attempt. */
  restart(): void {
    this.#writer = null;
  }

  /** Writes a part of that job. Returns the rows that are no dead letters. */
  async append(rows: readonly object[], types: object): Promise<readonly object[]> {
    const remember = async (columns: unknown) => {
      this.#remembered = JSON.parse(JSON.stringify(columns));
    };
    const attempt = { epoch: 1, remembered: this.#remembered, remember };
    const bytes = Buffer.from(rows.map((row) => `${JSON.stringify(row)}\n`).join(''));
    const ends = Int32Array.from(bytes.keys()).filter((at) => bytes[at] === 10);
    const block = ResultBlock.of(bytes, ends, 'plain', JSON.stringify(types));
    const batch = { from: this.parts.size, to: this.parts.size + 1, records: [], block };
    this.#writer ??= new PartWriter(this.#context as never, attempt, this);
    const rejections = await this.#writer.append(batch);
    if (rejections.length === 0) return rows;
    const others = rows.filter((_, i) => !rejections.some(({ index }) => index === i));
    return this.append(others, types);
  }

  /** As RainStorm reads them. */
  async rows(): Promise<unknown[]> {
    const rows: unknown[] = [];
    for await (const { path, size, open } of this.list()) {
      if (path.startsWith('part--schema')) continue;
      const reader = await ParquetRows.open({ ...(await open()), size });
      const text = String(Buffer.from(await reader.lines({ rows: 10_000, bytes: 1e6 })));
      for (const line of text.trimEnd().split('\n')) rows.push(JSON.parse(line));
    }
    return rows;
  }

  /** All have the same time, as objects in S3 may have. */
  async *list(): AsyncGenerator<StoredFile> {
    for (const [path, content] of this.parts) {
      const read = async (into: Uint8Array, at: number) => content.copy(into, 0, at);
      const open = async () => ({ name: path, read, close: async () => {} });
      yield { path, shown: path, size: content.length, modifiedMs: 0, open };
    }
  }

  pathProblem(): null {
    return null;
  }

  async create(path: string, content: Buffer): Promise<void> {
    if (!this.parts.has(path)) this.parts.set(path, content);
  }

  async sync(): Promise<void> {}

  async close(): Promise<void> {}
}
