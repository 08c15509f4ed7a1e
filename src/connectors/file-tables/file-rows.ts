/** The options of a table of files, its columns, and the JSON of its rows. */
import * as z from 'zod';
import { humanBytes } from '../../core/index.ts';
import type { FieldTypes } from '../../job/index.ts';
import { LINE_BYTES_MAX } from '../../tuples/index.ts';
import { duration } from '../parts/part-options.ts';
import { type FileStore, type StoredFile, UnreadableFile } from './file-store.ts';

/** In Base64, a file of this size still fits into one record. */
const FILE_BYTES_DEFAULT = 10 * 1024 * 1024;
/** Room for the members of a change around its row. */
const ENVELOPE_BYTES = 64;

export const rowOptions = {
  envelope: z.boolean().optional(),
  bytes: z.boolean().default(false),
  charset: z.string().refine(isEncoding).default('utf-8').describe('an encoding such as latin1'),
  maxBytes: z.int().min(0).max(LINE_BYTES_MAX).default(FILE_BYTES_DEFAULT),
  poll: duration.optional().describe('a duration such as 30s'),
};

export type RowOptions = z.output<z.ZodObject<typeof rowOptions>>;

export function columnsOf({ bytes }: RowOptions): FieldTypes {
  const content: FieldTypes = bytes ? { bytes: 'binary' } : { text: 'string' };
  return { path: 'string', size: 'int64', modified: 'timestamptz', ...content };
}

/** Null if the file has changed meanwhile. @throws UnreadableFile */
export async function readRow(
  store: FileStore,
  file: StoredFile,
  { bytes, charset, maxBytes }: RowOptions,
): Promise<string | null> {
  const { path, size } = file;
  if (size > maxBytes) {
    const problem = `it has ${humanBytes(size)}, and the limit is ${humanBytes(maxBytes)}`;
    throw new UnreadableFile(`${problem}; raise max_bytes of files(), or move the file away`);
  }
  const data = await store.read(file);
  if (data === null) return null;
  const content = bytes ? { bytes: data.toString('base64') } : { text: decoded(data, charset) };
  const modified = new Date(file.modifiedMs).toISOString().replace('Z', '+00:00');
  const row = JSON.stringify({ path, size, modified, ...content });
  if (Buffer.byteLength(row) + ENVELOPE_BYTES <= LINE_BYTES_MAX) return row;
  throw new UnreadableFile(`as JSON it exceeds ${humanBytes(LINE_BYTES_MAX)}; split the file`);
}

function decoded(data: Buffer, charset: string): string {
  try {
    return new TextDecoder(charset, { fatal: true }).decode(data);
  } catch (cause) {
    const remedy = 'set the encoding of files(), or read its bytes';
    throw new UnreadableFile(`it is not valid ${charset}; ${remedy}`, { cause });
  }
}

function isEncoding(label: string): boolean {
  try {
    return new TextDecoder(label).encoding !== '';
  } catch {
    return false;
  }
}
