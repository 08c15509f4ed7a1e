/** Fills files and copies them entry by entry, as replication does. */
import { isFault } from '../../src/core/index.ts';
import type { LocalFileSystem } from '../../src/hydfs/index.ts';
import type { StoredFile } from '../../src/hydfs/replication/index.ts';
import { type Payload, payloadOf } from '../../src/storage/index.ts';
import { collect } from './helpers.ts';

export const bytes = (text: string): Uint8Array => Buffer.from(text);

export async function codeOf(promise: Promise<unknown>): Promise<string> {
  return promise.then(
    () => 'none',
    (error: unknown) => (isFault(error) ? error.code : String(error)),
  );
}

/** Appends `count` numbered texts of a writer. */
export async function fill(files: LocalFileSystem, name: string, count: number): Promise<string> {
  const writer = await files.openWriter(name, 'w', 1, { create: true });
  let text = '';
  for (let seq = 1; seq <= count; seq++) {
    text += `<${seq}>`;
    await writer.append({ seq, parts: [bytes(`<${seq}>`)], meta: bytes(`m${seq}`) });
  }
  return text;
}

/** Copies `from`, a file of another node, whole; as replication does. */
export async function copy(from: StoredFile, to: LocalFileSystem): Promise<StoredFile> {
  const { firstIndex } = from;
  const file = await to.install(from.state.name, await from.snapshotAt(firstIndex), firstIndex);
  const entries = await collect(from.rawEntries(firstIndex));
  await file.copyIn(
    firstIndex,
    entries.map(({ payload }) => payloadOf([payload])),
  );
  return file;
}

/** Each in two pieces, as it may come over a connection. */
export function summed(payloads: readonly Uint8Array[]): Payload[] {
  return payloads.map((each, i) => {
    const cut = i % (each.length + 1);
    return payloadOf([each.subarray(0, cut), each.subarray(cut)]);
  });
}

export async function payloadsOf(file: StoredFile): Promise<string[]> {
  const entries = await collect(file.rawEntries(file.firstIndex));
  return entries.map(({ index, payload }) => `${index} ${Buffer.from(payload).toString('hex')}`);
}
