/**
 * Sink kernel: what the last operator answered -> the lines of the destination file.
 *
 *   kv     key: value
 *   value  value
 *   tsv    key TAB value                    ; TAB, CR and backslash as \t, \r, \\
 *   csv    key,value                        ; RFC 4180 quoting, lines end with LF
 *   json   {"key":"...","value":"..."}      ; bytes that are not UTF-8 as \udc80 to \udcff
 *
 * Answers of the form `records` have no key but their line: `kv`, `value` and `json` give the line as it is,
 * `tsv` as a single field. A CSV sink logs them as they are, too (`objectsOnly`; see `csv-rows.ts`), except
 * for a job of data format 2, which logs rows of its `columns`.
 *
 * With `keyed`, each line stands behind its key (escaped as for tsv) and a TAB, so that the key of a line
 * can be told in every format.
 *
 * One line per output, in the order of the answers; keys and values hold no newline, because answers
 * cannot. The json line is what `JSON.stringify` gives for the decoded strings.
 */
import { unsetBytes } from '../core/index.ts';
import type { FieldRef, SinkFormat } from '../job/index.ts';
import { columns, type GivenAnswers, parseAnswers } from './answers.ts';
import { type AnswerFault, answerFault } from './commit.ts';
import { appendCsv } from './csv-field.ts';
import { ByteSink, type Bytes, bytesOf } from './growable.ts';
import { findMember } from './json-member.ts';
import { appendJsonString } from './json-string.ts';
import { KeyFields } from './key-fields.ts';
import { RecordRow } from './record-row.ts';
import type { TupleSelection } from './tuple-selection.ts';

export interface FormatSinkArgs extends GivenAnswers, TupleSelection {
  readonly format: SinkFormat;
  /** of records, which are JSON objects; none: they stay as they are */
  readonly columns?: readonly string[];
  /** every record must be a JSON object */
  readonly objectsOnly?: boolean;
  readonly keyed?: boolean;
  /** With `keyed`: the fields of a value that are its key; none: the key of the answer. */
  readonly keyBy?: readonly FieldRef[];
}

export interface SinkLines {
  readonly kind: 'ok';
  readonly bytes: Uint8Array<ArrayBuffer>;
  readonly lines: number;
  /** inputs without an output */
  readonly filtered: number;
  /** for each field of `keyBy`, how many values lacked it */
  readonly missing: readonly number[];
}

type Field = (out: ByteSink, from: Bytes, at: number, end: number) => void;

interface Layout {
  readonly before: string;
  readonly between: string;
  readonly after: string;
  readonly field: Field;
  readonly hasKey: boolean;
}

const layouts: Readonly<Record<SinkFormat, Layout>> = {
  kv: { before: '', between: ': ', after: '\n', field: appendRaw, hasKey: true },
  value: { before: '', between: '', after: '\n', field: appendRaw, hasKey: false },
  parquet: { before: '', between: '', after: '\n', field: appendRaw, hasKey: false },
  tsv: { before: '', between: '\t', after: '\n', field: appendTsv, hasKey: true },
  csv: { before: '', between: ',', after: '\n', field: appendCsv, hasKey: true },
  json: {
    before: '{"key":',
    between: ',"value":',
    after: '}\n',
    field: appendJsonString,
    hasKey: true,
  },
};

/** Formats that give a record as it is. */
const PLAIN: ReadonlySet<SinkFormat> = new Set(['kv', 'value', 'json']);

const SCRATCH_BYTES_KEPT = 1024 * 1024;
const TAB = 9;
const CR = 13;
const BACKSLASH = 92;
const OPEN_OBJECT = 123;
const NO_MEMBER = { name: null, index: -1 };
const TAB_BYTES = bytesOf(Uint8Array.of(TAB));

const out = new ByteSink(64 * 1024);

/** The lines for the destination file. */
export function formatSink(args: FormatSinkArgs): SinkLines | AnswerFault {
  const answers = bytesOf(args.answers);
  const bad = parseAnswers(args);
  if (bad !== null) return answerFault(args, bad.answer, bad.line);
  const isRecord = args.form === 'records';
  const other = args.objectsOnly === true ? firstNonObject(answers.bytes) : null;
  if (other !== null) return { ...answerFault(args, 0, other), lacksFields: true };
  if (isRecord && args.keyed !== true && PLAIN.has(args.format)) {
    const bytes = unsetBytes(args.answers.length);
    bytes.set(args.answers);
    return { kind: 'ok', bytes, lines: columns.count, filtered: columns.filtered, missing: [] };
  }
  const { field, hasKey, ...layout } = isRecord ? bare(args.format) : layouts[args.format];
  const before = bytesOf(Buffer.from(layout.before));
  const between = bytesOf(Buffer.from(layout.between));
  const after = bytesOf(Buffer.from(layout.after));
  const c = columns;
  const fields = args.keyBy?.length ? new KeyFields(args.keyBy) : null;
  const row = isRecord && args.columns?.length ? new RecordRow(args.columns) : null;
  out.reset(SCRATCH_BYTES_KEPT);
  for (let i = 0; i < c.count; i++) {
    if (args.keyed === true) {
      fields?.take(answers, c.valueAt[i], c.valueEnd[i]);
      if (fields === null) appendTsv(out, answers, c.keyAt[i], c.keyEnd[i]);
      else appendTsv(out, fields.from, fields.at, fields.end);
      out.append(TAB_BYTES, 0, 1);
    }
    out.append(before, 0, before.bytes.length);
    if (hasKey) field(out, answers, c.keyAt[i], c.keyEnd[i]);
    out.append(between, 0, between.bytes.length);
    if (row === null) field(out, answers, c.valueAt[i], c.valueEnd[i]);
    else if (!row.append(out, answers, c.valueAt[i], c.valueEnd[i])) {
      const line = answers.bytes.toString('utf8', c.valueAt[i], c.valueEnd[i]);
      return { ...answerFault(args, 0, line), lacksFields: true };
    }
    out.append(after, 0, after.bytes.length);
  }
  const missing = fields?.missing ?? [];
  return { kind: 'ok', bytes: out.take(), lines: c.count, filtered: c.filtered, missing };
}

/** The first of the parsed answers that is not a JSON object. */
function firstNonObject(bytes: Buffer): string | null {
  const { count, valueAt, valueEnd } = columns;
  for (let i = 0; i < count; i++) {
    const [at, end] = [valueAt[i], valueEnd[i]];
    const isObject = bytes[at] === OPEN_OBJECT && findMember(bytes, at, end, NO_MEMBER);
    if (!isObject) return bytes.toString('utf8', at, end);
  }
  return null;
}

/** A layout without a key. */
function bare(format: SinkFormat): Layout {
  const field = PLAIN.has(format) ? appendRaw : layouts[format].field;
  return { ...layouts.value, field };
}

function appendRaw(to: ByteSink, from: Bytes, at: number, end: number): void {
  to.append(from, at, end - at);
}

function appendTsv(to: ByteSink, from: Bytes, at: number, end: number): void {
  to.reserve(2 * (end - at));
  const { bytes } = to;
  let length = to.length;
  for (let i = at; i < end; i++) {
    const byte = from.bytes[i];
    if (byte === TAB || byte === CR || byte === BACKSLASH) bytes[length++] = BACKSLASH;
    bytes[length++] = byte === TAB ? 0x74 : byte === CR ? 0x72 : byte;
  }
  to.length = length;
}
