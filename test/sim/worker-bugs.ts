/** Tasks with one guard missing each, to show that the checks notice. */
import {
  type FileCore,
  type FileSystem,
  type FileWriter,
  fileCore,
} from '../../src/hydfs/index.ts';
import { decodeRecord, type WalRecord } from '../../src/kernels/index.ts';
import { Partitioner } from '../../src/kernels/partitioner.ts';
import { ChannelReceiver } from '../../src/worker/channels/channel-receiver.ts';
import { Inbox } from '../../src/worker/channels/inbox.ts';
import { ChannelPort } from '../../src/worker/channels/output-port.ts';
import { DeadLetterPort } from '../../src/worker/commits/dead-letters.ts';
import {
  RecoveredTask,
  recordState,
  storedRecordState,
} from '../../src/worker/commits/recovered-task.ts';
import { patched } from './patched.ts';
import type { Wish } from './worker-jobs.ts';
import { SimOperator } from './worker-operators.ts';
import type { Plant } from './worker-site.ts';

export interface Bug {
  /** Between the parts of a site. */
  readonly plant?: Plant;
  /** In the shipped classes; gives the way to take it out again. */
  readonly patch?: () => () => void;
  /** Where to begin to look: seeds before it have been found to show nothing. */
  readonly from?: number;
  /** The kind of job that it hurts, when it hurts few. */
  readonly wish?: Wish;
}

/** The logs of tasks without state, whose appends resolve at once where `early` says so. */
function hasty(files: FileSystem, early: (record: WalRecord) => boolean): FileSystem {
  const stateful = new Set<string>();
  const openWriter: FileSystem['openWriter'] = async (name, ...rest): Promise<FileWriter> => {
    const [, kind, task] = /^jobs\/job\/(kept|wal)\/([1-9].*)/.exec(name) ?? [];
    if (kind === 'kept') stateful.add(task);
    const writer = await files.openWriter(name, ...rest);
    if (kind !== 'wal' || stateful.has(task)) return writer;
    const append: FileWriter['append'] = async (entry) => {
      const durable = writer.append(entry);
      const hasRecord = entry.parts.length > 0; // at-least-once logs ends only
      if (!hasRecord || !early(decodeRecord(Buffer.concat(entry.parts)))) return durable;
      durable.catch(() => undefined);
    };
    return { ...writer, append };
  };
  return new Proxy(files, {
    get(target, key) {
      if (key === 'openWriter') return openWriter;
      const value: unknown = Reflect.get(target, key);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}

/** What a successor reads of each record is `change(record)`. */
function misread(change: (record: WalRecord) => WalRecord): () => () => void {
  return () =>
    patched(
      RecoveredTask,
      'fold',
      (fold) =>
        function (this: RecoveredTask, record, offset) {
          return fold.call(this, change(record), offset);
        },
    );
}

const anyEpoch: FileCore = {
  apply: fileCore.apply,
  decide(state, request) {
    const outcome = fileCore.decide(state, request);
    if (outcome.kind !== 'fenced' || request.kind !== 'append') return outcome;
    const row = state.writers.get(request.writer);
    return fileCore.decide(state, { ...request, epoch: row?.epoch ?? request.epoch });
  },
};

const repeats: FileCore = {
  apply: fileCore.apply,
  decide(state, request) {
    const outcome = fileCore.decide(state, request);
    return outcome.kind === 'repeat' && request.kind === 'append' ? { kind: 'logged' } : outcome;
  },
};

export const bugs = {
  'a log is trimmed before its checkpoint is durable': {
    from: 246,
    plant: { files: (files) => hasty(files, ({ kind }) => kind === 'checkpoint') },
    wish: { stages: ['sift', 'pass'], lines: [2, 3, 90], rate: 500 },
  },
  'outputs are sent before they are logged': {
    from: 28,
    plant: { files: (files) => hasty(files, () => true) },
  },
  'inputs are acknowledged before they are durable': {
    from: 28,
    patch: () =>
      patched(
        Inbox,
        'take',
        (take) =>
          function (this: Inbox, most) {
            const batch = take.call(this, most);
            if (batch !== null)
              this.committed(batch.inputs.map((input) => ({ ...input, ended: false })));
            return batch;
          },
      ),
  },
  'a successor does not know what was consumed': {
    from: 21,
    patch: misread((record) => ({ ...record, inputs: [] })),
  },
  'a successor does not know which producers have ended': {
    from: 61,
    patch: misread((record) => ({
      ...record,
      state: storedRecordState({ ...recordState(record), ended: [] }),
    })),
  },
  'an attempt that was replaced may still write': {
    from: 111,
    plant: { core: anyEpoch },
  },
  'an append is repeated under a number that was used': {
    from: 21,
    plant: { core: repeats },
  },
  'tuples that come again are taken again': {
    from: 96,
    patch: () =>
      patched(
        ChannelReceiver,
        'admit',
        (admit) =>
          function (this: ChannelReceiver, ...frame) {
            const admission = admit.apply(this, frame);
            return admission.kind === 'repeat' ? { kind: 'accept', skip: 0 } : admission;
          },
      ),
  },
  'what was sent counts as received': {
    from: 28,
    patch: () => {
      const before = Object.getOwnPropertyDescriptor(ChannelPort.prototype, 'ackedSeq');
      Object.defineProperty(ChannelPort.prototype, 'ackedSeq', {
        configurable: true,
        get(this: ChannelPort) {
          return this.placedSeq;
        },
      });
      return () => Object.defineProperty(ChannelPort.prototype, 'ackedSeq', before ?? {});
    },
  },
  'letters that were logged are not written again': {
    from: 72,
    patch: () => patched(DeadLetterPort, 'rewrite', () => () => undefined),
  },
  'the consumers of a second stage are counted from the beginning': {
    patch: () =>
      patched(
        Partitioner,
        'writer',
        (writer) =>
          function (this: Partitioner, consumer, bytes) {
            return writer.call(this, consumer === 0 ? 0 : consumer - 1, bytes);
          },
      ),
    wish: { stages: ['pass', ['mark', 0], ['pass', 1, 2]] },
  },
  'an operator that is started again has no state': {
    from: 28,
    patch: () => patched(SimOperator, 'rebuild', () => () => Promise.resolve()),
  },
} as const satisfies Record<string, Bug>;
