/** When a table of files reads a file, and what it sends after a restart. */
import test from 'ava';
import type { RowOptions } from '../../../src/connectors/file-tables/file-rows.ts';
import type { FileStore, StoredFile } from '../../../src/connectors/file-tables/file-store.ts';
import { FileTable } from '../../../src/connectors/file-tables/file-table.ts';
import type { FilesPosition } from '../../../src/connectors/file-tables/file-versions.ts';
import { assert, type Clock, silentLog } from '../../../src/core/index.ts';
import { parseJobFile, planJob } from '../../../src/job/index.ts';
import { KernelPool } from '../../../src/kernels/index.ts';
import { decodeBlock } from '../../../src/tuples/index.ts';
import { tuplesOf } from '../../kernels/tuples.ts';

const SETTLE_MS = 100;
const jobText = (follow: boolean): string => `name: files
sources: [{ file: in.txt, follow: ${follow} }]
stages: [{ name: same, type: transform, run: identity }]
sink: { file: out.txt }
`;

/** A folder in memory, on a clock that only the test moves. The version of a file is its content. */
class Folder implements FileStore {
  readonly files = new Map<string, string>();
  isFollowed = true;
  now = 0;
  notify: (path: string | null) => void = () => undefined;
  /** The places of all positions since the last whole one, as the task's log has them. */
  #places: FilesPosition['places'] = [];
  #position: FilesPosition | null = null;
  #table: FileTable | null = null;

  async list(): Promise<StoredFile[]> {
    return [...this.files].map(([path, text]) => described(path, text));
  }

  async find(path: string): Promise<StoredFile | null> {
    const text = this.files.get(path);
    return text === undefined ? null : described(path, text);
  }

  async read({ path, version }: StoredFile): Promise<Buffer | null> {
    return this.files.get(path) === version ? Buffer.from(version, 'latin1') : null;
  }

  close(): void {}

  get isInTransaction(): boolean | undefined {
    return this.#table?.isInTransaction;
  }

  save(path: string, text: string | null): void {
    if (text === null) this.files.delete(path);
    else this.files.set(path, text);
    this.notify(path);
  }

  async open(given: Partial<RowOptions> = {}): Promise<void> {
    const clock: Clock = {
      now: () => this.now,
      wall: () => this.now,
      timer: (delayMs, fire) => {
        if (this.#table === null) queueMicrotask(fire); // the pause of `open`
        this.now += this.#table === null ? delayMs : 0;
        return { cancel: () => undefined };
      },
    };
    const task = {
      plan: planJob('j', parseJobFile(jobText(this.isFollowed), 'job.yaml', '/')),
      index: 0,
      kernels: new KernelPool({ threads: 0, log: silentLog }),
      routes: { consumers: 1, slots: new Uint16Array(1024), keyBy: [] },
      from: this.#position && { ...this.#position, places: this.#places },
      clock,
      arrived: () => undefined,
    };
    this.#table = null;
    this.#table = await FileTable.open(task, {
      url: 'files:in',
      options: { envelope: true, bytes: false, charset: 'utf-8', maxBytes: 10, ...given },
      settleMs: SETTLE_MS,
      signal: new AbortController().signal,
      openStore: (changed) => {
        this.notify = changed ?? this.notify;
        return this;
      },
    });
  }

  /** One step after so many milliseconds: its changes, its dead letters, and `end` if it ends a transaction. */
  async take(afterMs = 0, most = 100): Promise<string[]> {
    assert(this.#table !== null, 'the table is open');
    this.now += afterMs;
    const step = await this.#table.take(0, most);
    if (step.kind !== 'records') return [];
    this.#position = this.#table.position;
    this.#places = [...(this.#position.isPartial ? this.#places : []), ...this.#position.places];
    const changes = step.blocks
      .flatMap(({ bytes }) => tuplesOf(decodeBlock(bytes)))
      .map(({ value }) => JSON.parse(String(value)))
      .map(({ op, before, after }) =>
        `${op} ${(after ?? before).path} ${after?.text ?? ''}`.trim(),
      );
    const letters = (step.rejected ?? []).map(({ reason }) => reason.split(';')[0]);
    return [...changes, ...letters, ...(step.transaction?.hasEnded ? ['end'] : [])];
  }
}

function described(path: string, text: string): StoredFile {
  return { path, size: text.length, modifiedMs: 0, version: text, isSettled: true };
}

async function opened(files: Record<string, string>): Promise<Folder> {
  const folder = new Folder();
  for (const [path, text] of Object.entries(files)) folder.files.set(path, text);
  await folder.open();
  await folder.take();
  return folder;
}

test('a file is read only once it has stayed unchanged', async (t) => {
  const folder = await opened({});
  folder.save('a', 'ha');
  t.deepEqual(await folder.take(), []);
  folder.save('a', 'half');
  t.deepEqual(await folder.take(SETTLE_MS), []);
  folder.files.set('a', 'whole'); // its notification is still on the way
  t.deepEqual(await folder.take(SETTLE_MS), ['end']);
  t.deepEqual(await folder.take(), []);
  t.deepEqual(await folder.take(SETTLE_MS), ['insert a whole', 'end']);
});

test('a file that an editor deletes and writes again is only updated', async (t) => {
  const folder = await opened({ a: 'old' });
  folder.save('a', null);
  t.deepEqual(await folder.take(), []);
  folder.save('a', 'new');
  t.deepEqual(await folder.take(SETTLE_MS), []);
  t.deepEqual(await folder.take(SETTLE_MS), ['update a new', 'end']);
});

test('a deletion is sent only if the file is still gone', async (t) => {
  const folder = await opened({ a: 'old' });
  folder.save('a', null);
  await folder.take();
  folder.files.set('a', 'new'); // its notification is still on the way
  t.deepEqual(await folder.take(SETTLE_MS), ['end']);
});

test('a notification without a path starts a listing at once', async (t) => {
  const folder = await opened({});
  folder.files.set('a', 'text');
  folder.notify(null);
  await folder.take();
  t.deepEqual(await folder.take(SETTLE_MS), ['insert a text', 'end']);
});

test('without follow, a new attempt does not send a changed file again', async (t) => {
  const folder = new Folder();
  folder.isFollowed = false;
  folder.files.set('a', '1').set('b', '1');
  await folder.open();
  t.deepEqual(await folder.take(0, 1), ['insert a 1']);
  folder.files.set('a', '2');
  await folder.open();
  t.deepEqual(await folder.take(), ['insert b 1', 'end']);
});

test('a listing finds a rename that was not notified, and sends it as one transaction', async (t) => {
  const folder = await opened({ a: 'text' });
  folder.files.clear();
  folder.files.set('b', 'text');
  t.deepEqual(await folder.take(60_000), []);
  t.deepEqual(await folder.take(SETTLE_MS), ['delete a', 'insert b text', 'end']);
});

test('a new attempt sends what has changed since its position, also a partial one', async (t) => {
  const folder = await opened({ a: '1', b: '1', c: '1', d: '1', e: '1', f: '1', g: '1' });
  folder.save('a', '2');
  folder.save('b', '2');
  await folder.take();
  t.deepEqual(await folder.take(SETTLE_MS, 1), ['update a 2']);
  folder.files.delete('c');
  await folder.open();
  t.true(folder.isInTransaction);
  t.deepEqual(await folder.take(), ['update b 2', 'delete c', 'end']);
  t.false(folder.isInTransaction);
});

test('a file that is too large or no text is a dead letter once, and loses its row', async (t) => {
  const folder = await opened({ a: 'small', b: 'text' });
  folder.save('a', 'far too large');
  folder.save('b', '\xff');
  await folder.take();
  t.deepEqual(await folder.take(SETTLE_MS), [
    'delete a',
    'delete b',
    'cannot read a: it has 13 B, and the limit is 10 B',
    'cannot read b: it is not valid utf-8',
    'end',
  ]);
  folder.files.delete('b');
  await folder.open();
  t.deepEqual(await folder.take(), ['end']);
  await folder.open({ maxBytes: 20 });
  t.deepEqual(await folder.take(), ['insert a far too large', 'end']);
});
