import * as z from 'zod';
import { declaredLayout } from '../job/index.ts';

/** Whole numbers that a JS number holds exactly. */
const uint = z.int().nonnegative();
const bytes = z.custom<Uint8Array>((value) => value instanceof Uint8Array);

/** The CBOR header of a record; its CDDL is above `record.ts`. */
export const recordHeader = z.object({
  v: z.literal(1),
  kind: z.enum(['batch', 'checkpoint', 'end', 'source']),
  inputs: z.array(z.tuple([z.union([z.string(), uint]), uint])),
  outputs: z.array(z.tuple([uint, uint, uint, uint, z.literal('zstd').optional()])),
  keep: z.array(z.tuple([uint, uint, z.array(uint)])),
  dead: z.array(
    z.object({
      id: z.string(),
      key: bytes,
      value: bytes,
      reason: z.string(),
      trace: z.string(),
      at: z.number().optional(),
      source: z.string().optional(),
      step: z.string().optional(),
      offset: z.string().optional(),
      resend: z
        .object({
          input: uint,
          line: z.string().optional(),
          payload: z.string().optional(),
          rank: uint.optional(),
          isResult: z.literal(true).optional(),
          layout: declaredLayout.optional(),
        })
        .optional(),
    }),
  ),
  changes: z.array(uint).optional(),
  state: z.unknown().optional(),
  crc: uint,
});

export type RecordHeader = z.infer<typeof recordHeader>;
