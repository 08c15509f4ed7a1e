/**
 * The engine's side of the batch protocol (`native-proto/batch.md`). A Python file that uses the
 * package `rainstorm` exchanges frames with the engine over a socket, many records at a time.
 *
 * This file has what all processes of a task share: the `open` frame that configures them, and how
 * to cut and quote a batch. `batch-session.ts` holds the conversation with one process.
 *
 *   B1  A process answers its batches in order, each in one or more parts. So a part belongs to the
 *       oldest unanswered inputs. Results that answer no record belong to the next part. One part
 *       may cover several whole batches, which then commit together.
 *   B2  A record that raises an exception costs no restart: the process names it in its answer.
 *   B3  A process counts as alive while it reports progress: results, or a changing record count.
 *   B4  If the engine stores the state, each part carries its changes, from which a new process is
 *       restored. None are needed after the end of the input, because the last batch is one commit.
 *   B5  A process need not be able to undo a failed call. It may ask for a `rollback` instead, and
 *       name a stronger undo mode for its successors. There are three modes, so that happens at
 *       most twice. A replicated part also asks once if it finds state that its processes cannot
 *       share.
 */
import { isDeepStrictEqual } from 'node:util';
import { cutRows, Messages, rowsAsJson } from '../../tuples/index.ts';
import type { BatchTags } from '../batch-tags.ts';
import { boundToParent } from '../launch.ts';
import type { ProcessOwner } from '../operator-process.ts';
import type { Protocol } from '../protocol.ts';
import { removeSpillFolders } from '../spill-folders.ts';
import type { OperatorPoolOptions, Preview } from '../types.ts';
import { BatchSession } from './batch-session.ts';
import { CrashBlame } from './crash-blame.ts';
import { startStream } from './describe-stream.ts';
import { formatOf, hasMessages, hasSections, isOpaque } from './part-opening.ts';
import { skipRecords } from './records.ts';

/** This many failed records in a row fail the job. It is high, because bad data comes in runs. */
const FAILURES_MAX = 1000;
/** Characters of a record that an error message shows. */
const SHOWN_MAX = 200;
/** Stands for a record from another Python stage, whose encoding the engine does not know. */
const OPAQUE_INPUT = 'a result of an earlier step';

export function batchProtocol(options: OperatorPoolOptions, preview?: Preview): Protocol {
  const { command, opening, times, refusesOwnState, waitsFor } = options;
  const records = options.records ?? { format: 'lines' };
  const mayKeep = options.keep !== undefined;
  const blame = opening && new CrashBlame(opening);
  const isSectioned = opening !== undefined && hasSections(opening.part);
  const { argv, env, cwd } = command;
  const isReplicated = opening?.part.plan.replicated === true && options.restore !== undefined;
  const replicas = isReplicated
    ? { processes: options.processes ?? 1, argv: boundToParent(argv), env, cwd }
    : undefined;
  // A member that is undefined is left out of the frame.
  const open = {
    undo: options.restore === undefined ? undefined : 'none',
    ...(opening ?? { records, times }),
    anyOrder: options.anyOrder || undefined,
    state: options.restore !== undefined || undefined,
    spill: options.spill,
    replicas,
  };
  let session: BatchSession | null = null;
  const recordText = (record: Buffer, tags: BatchTags = {}): string | null => {
    const hasNoText = opening && (isOpaque(opening, tags) || tags.ended || tags.restored);
    if (hasNoText) return null;
    if (tags.range) return `${tags.range.name}:${tags.range.first + (tags.range.skip ?? 0)}`;
    const text = tags.columnar ? rowsAsJson(record, 1) : record;
    return text.toString('utf8').trimEnd().slice(0, SHOWN_MAX);
  };
  return {
    command,
    form: 'records',
    saysBegin: true,
    answersAtOnce: true,
    failuresMax: FAILURES_MAX,
    noAnswer: Buffer.alloc(0),
    skip: (text, from, inputs, tags = {}) =>
      skipRecords(text, from, inputs, opening ? formatOf(opening, tags) : records),
    cut: ({ text, tags }, from, until) => {
      if (tags?.range) return Buffer.alloc(0); // the tags say which records are meant
      if (tags?.columnar) return Buffer.concat(cutRows(text, from, until));
      return opening && hasMessages(opening, tags)
        ? Buffer.concat(new Messages(text).cut(from, until))
        : null;
    },
    objection: (batch) => blame?.objection(batch) ?? null,
    keyOf: (record, tags) => recordText(record, tags) ?? OPAQUE_INPUT,
    quote: (record, tags) => {
      const text = recordText(record, tags);
      return text === null ? OPAQUE_INPUT : `the record ${JSON.stringify(text)}`;
    },
    answersIn: () => null,
    start: (process) =>
      startStream(command, { ...process, owner: withSpillCleanup(process.owner, options) }),
    open: (process) => {
      if (session?.isWaiting) waitsFor?.(null); // that process has died during an outage
      const shared = { open, isSectioned, blame, refusesOwnState, mayKeep, preview, waitsFor };
      session = new BatchSession(process, shared);
      return session;
    },
    limitMemory: (limits) => {
      const spill = open.spill && { ...open.spill, ...limits };
      if (isDeepStrictEqual(spill, open.spill)) return;
      open.spill = spill;
      session?.limitMemory(limits);
    },
  };
}

function withSpillCleanup(owner: ProcessOwner, options: OperatorPoolOptions): ProcessOwner {
  const { spill, opening } = options;
  return {
    ...owner,
    exited(exit) {
      if (spill && opening?.queries) removeSpillFolders(spill.folder, exit.pid);
      owner.exited(exit);
    },
  };
}
