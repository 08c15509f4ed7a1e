/**
 * The RPC methods between replicas.
 *
 *   hydfs.survey   begins a session on each given point; returns their inventories, in pages
 *   hydfs.copy     entries to append to a file, as bulk bytes
 *   hydfs.copies   the same for several small files of one point
 *   hydfs.piece    part of an entry that is too large for one request
 *   hydfs.retired  which entries a store has in its retired copy of a file
 *   hydfs.reuse    like `copy`, with a digest of entries in that copy instead of their bytes
 *   hydfs.fetch    entries of a file, as a stream of bulk items
 *   hydfs.remove   removes a file
 *   hydfs.trim     a hint that the beginning of a file is not needed
 *   hydfs.sums     checksums of a file's blocks
 *   hydfs.damaged  asks the primary to rebuild the caller's copy of a file
 *
 * A stale or out-of-place request is normal, and gets the reply `refused`. Faults are reserved for
 * corruption and disk errors.
 */
import * as z from 'zod';
import { RING_POINTS } from '../../control/index.ts';
import { ENTRY_PAYLOAD_MAX } from '../../storage/index.ts';

export const METHODS = {
  survey: 'hydfs.survey',
  copy: 'hydfs.copy',
  copies: 'hydfs.copies',
  piece: 'hydfs.piece',
  retired: 'hydfs.retired',
  reuse: 'hydfs.reuse',
  fetch: 'hydfs.fetch',
  remove: 'hydfs.remove',
  trim: 'hydfs.trim',
  sums: 'hydfs.sums',
  damaged: 'hydfs.damaged',
} as const;

/** Entries in one request or item. */
export const BATCH_ENTRIES_MAX = 4096;
/** Files in one item of a survey's answer: names of 255 bytes fit into a frame. */
export const PAGE_FILES_MAX = 1024;

const count = z.number().int().min(0).max(Number.MAX_SAFE_INTEGER);
const name = z.string().min(1).max(255);
const store = z.string().min(1).max(64);
const crc = z.number().int().min(0).max(0xffff_ffff);
const point = z
  .number()
  .int()
  .min(0)
  .max(RING_POINTS - 1);

/** The configuration and session that a request belongs to. */
const stamp = { point, version: count, session: count };
const ofFile = { ...stamp, name };

export const stampSchema = z.object(stamp);

/**
 * Per point: version, session and fill number. A store first discards data from any other fill. A
 * null fill number means that it is a replica and keeps its data.
 */
export const surveySchema = z.object({
  primary: store,
  points: z.array(z.tuple([point, count, count, count.nullable()])).max(RING_POINTS),
});

export const bytes = z.custom<Uint8Array>((value) => value instanceof Uint8Array, 'expected bytes');

/** Accompanies bulk bytes: the size and CRC-32 (zlib's) of each entry. */
const divided = { sizes: z.array(count).max(BATCH_ENTRIES_MAX), crcs: bytes };

/**
 * With `install`, the first payload is a snapshot, and the file begins at `index`. It replaces any
 * existing copy once it has the entries before `wholeAt`.
 */
const fileCopy = { name, index: count, install: z.boolean(), wholeAt: count, ...divided };
export const copySchema = z.object({ ...stamp, ...fileCopy });

/** Files in one request. */
const COPIES_MAX = 4096;
/** The files' data is concatenated in order. */
export const copiesSchema = z.object({
  ...stamp,
  copies: z.array(z.object(fileCopy)).max(COPIES_MAX),
});

/** The bytes of entry `index` from `offset` on, of `total`; `install` as in `copy`, for a snapshot. */
const part = {
  index: count,
  offset: count,
  total: count.max(ENTRY_PAYLOAD_MAX),
  install: z.boolean(),
};
export const pieceSchema = z.object({ ...ofFile, ...part, wholeAt: count, crc });

export const retiredSchema = z.object({ point, name });
/** The indexes of the first entry and after the last; both 0 without a copy. */
export const retiredReplySchema = z.object({ from: count, until: count });

/** The reply has `next` equal to `index` if the retired copy has other entries. */
export const reuseSchema = z.object({
  ...ofFile,
  index: count,
  wholeAt: count,
  count: count.max(BATCH_ENTRIES_MAX),
  bytes: count,
  digest: z.string().max(64),
});

/** `whole`: a snapshot comes before the entries, which begin with the first that is kept. */
export const fetchSchema = z.object({ ...ofFile, from: count, whole: z.boolean() });
export const removeSchema = z.object(ofFile);
export const trimSchema = z.object({ ...ofFile, beforeOffset: count });
export const sumsSchema = z.object({ ...ofFile, from: count, to: count });
export const damagedSchema = z.object({ point, version: count, name, store });

const whys = ['version', 'session', 'index', 'missing', 'unknown-point'] as const;
export type Why = (typeof whys)[number];

/** The reason for a refusal, and the newest version and session that the replica knows. */
export const refusalSchema = z.object({
  kind: z.literal('refused'),
  point,
  why: z.enum(whys),
  version: count,
  session: count,
});

/** `next`: the index that the file's next entry will have. */
export const doneSchema = z.object({ kind: z.literal('done'), next: count });
export const replySchema = z.discriminatedUnion('kind', [doneSchema, refusalSchema]);

/** One for each file. */
export const copiesReplySchema = z.object({ replies: z.array(replySchema) });

/** Per file: name, time of creation, first index, next index. */
const extent = z.tuple([name, count, count, count]);
export const surveyItemSchema = z.discriminatedUnion('kind', [
  /** Per page: the point, some of its files, and whether these were the last of them. */
  z.object({
    kind: z.literal('pages'),
    pages: z.array(z.tuple([point, z.array(extent), z.boolean()])),
  }),
  refusalSchema,
]);

export const fetchItemSchema = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('entries'), index: count, install: z.boolean(), ...divided }),
  z.object({ kind: z.literal('piece'), ...part, crc }),
  refusalSchema,
]);

/** Per block: the index after its last entry, and its checksum. */
export const sumsItemSchema = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('sums'), sums: z.array(z.tuple([count, count])) }),
  refusalSchema,
]);

export type Stamp = z.infer<typeof stampSchema>;
export type SurveyParams = z.infer<typeof surveySchema>;
export type CopyParams = z.infer<typeof copySchema>;
export type CopiesParams = z.infer<typeof copiesSchema>;
/** What is sent of one file, without the stamp of its session. */
export type FileCopy = Omit<CopyParams, keyof Stamp | 'sizes'> & {
  readonly sizes: readonly number[];
};
export type PieceParams = z.infer<typeof pieceSchema>;
export type RetiredParams = z.infer<typeof retiredSchema>;
export type RetiredReply = z.infer<typeof retiredReplySchema>;
export type ReuseParams = z.infer<typeof reuseSchema>;
export type FetchParams = z.infer<typeof fetchSchema>;
export type RemoveParams = z.infer<typeof removeSchema>;
export type TrimParams = z.infer<typeof trimSchema>;
export type SumsParams = z.infer<typeof sumsSchema>;
export type DamagedParams = z.infer<typeof damagedSchema>;
export type Refusal = z.infer<typeof refusalSchema>;
export type Reply = z.infer<typeof replySchema>;
export type SurveyItem = z.infer<typeof surveyItemSchema>;
export type FetchItem = z.infer<typeof fetchItemSchema>;
