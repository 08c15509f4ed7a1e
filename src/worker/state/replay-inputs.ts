/**
 * Replays the input of a stateful operator: every kept block, in commit order, without the records
 * that killed the operator.
 *
 * Q1  Each log record is replayed once: from the replay file (`replay-file.ts`) if a part covers
 *     it, otherwise from the log itself.
 */

import { replayFileName, walFileName } from '../../job/index.ts';
import { decodeRecord, type WalKeep } from '../../kernels/index.ts';
import type { TextForm } from '../../tuples/index.ts';
import type { TaskContext } from '../tasks/task-context.ts';
import { inputsOf, type LogPart, partOf } from './replay-file.ts';

/**
 * All inputs whose answers the operator has returned, encoded for it in `form`.
 * @param options.whenDurable resolves when those answers have reached the log
 */
export async function* replayInputs(
  context: TaskContext,
  {
    form,
    whenDurable,
  }: { readonly form: TextForm; readonly whenDurable: () => Promise<void> | undefined },
): AsyncIterable<{ text: Uint8Array; count: number }> {
  const { kernels } = context.services;
  await whenDurable();
  for await (const { block, skip, dead } of keptBlocks(context)) {
    const { text, count } = await kernels.run('ingest', { block, skip, dead, form });
    if (count > 0) yield { text, count };
  }
}

/** Each kept block once, from the replay file or else from the log (Q1). */
async function* keptBlocks(context: TaskContext): AsyncGenerator<WalKeep> {
  const { services, attempt } = context;
  let at = 0;
  for await (const entry of services.fs.entries(replayFileName(attempt))) {
    if (entry.kind !== 'append') continue;
    const { from, to } = partOf(entry.meta);
    yield* loggedBlocks(context, { from: at, to: from });
    yield* inputsOf(entry);
    at = to;
  }
  yield* loggedBlocks(context, { from: at, to: Number.POSITIVE_INFINITY });
}

/** The inputs kept by the log records that start in a range. */
async function* loggedBlocks(
  { services, attempt }: TaskContext,
  { from, to }: LogPart,
): AsyncGenerator<WalKeep> {
  if (from >= to) return;
  for await (const entry of services.fs.entries(walFileName(attempt), { fromOffset: from })) {
    if (entry.offset >= to) return;
    if (entry.kind === 'append' && entry.offset >= from) yield* decodeRecord(entry.data).keep;
  }
}
