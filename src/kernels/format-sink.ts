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
 * `tsv` as a single field. A CSV sink logs them as they are, too (`objectsOnly`; see `csv-rows.ts` and
 * `logged-rows.ts`), except with `columns`, whose rows it logs.
 *
 * In a `keyed` log, each line follows its key (escaped as for tsv) and a TAB. The control lines of a Python process
 * (`control-lines.ts`) get the form that the log has for them, and a plain log drops them.
 *
 * One line per output, in the order of the answers; keys and values hold no newline, because answers
 * cannot. The json line is what `JSON.stringify` gives for the decoded strings.
 */
import { assert, present, unsetBytes } from '../core/index.ts';
import type { FieldRef, LogFormat, ResultEncoding, SinkFormat } from '../job/index.ts';
import { RecordRow } from '../upgrade/kernels/record-row.ts';
import { columns, type GivenAnswers, parseAnswers } from './answers.ts';
import { type AnswerFault, answerFault } from './commit.ts';
import { CONTROL, controlAt, isResult, KEYED_MARK, MARK, markOf, PUT } from './control-lines.ts';
import { unescapedLines } from './csv-cell.ts';
import { appendCsv } from './csv-field.ts';
import {
  APPEND_BYTES,
  countLines,
  cutIntoAppends,
  type EncodedAppend,
  encodingIn,
  resultsIn,
} from './encodings.ts';
import { mayHaveFormula, RecordFormulas, runsAsFormula } from './formulas.ts';
import { ByteSink, type Bytes, bytesOf } from './growable.ts';
import { withInputKeys } from './input-keys.ts';
import { findMember } from './json-member.ts';
import { appendJsonString } from './json-string.ts';
import { KeyFields } from './key-fields.ts';
import { compressedCopy } from './logged-copy.ts';
import { firstRowIn } from './logged-rows.ts';
import { absentColumns, UntypedValues } from './result-columns.ts';
import type { TupleSelection } from './tuple-selection.ts';

export interface FormatSinkArgs extends GivenAnswers, TupleSelection {
  /** The input block, if the outputs keep the keys of their inputs. */
  readonly block?: Uint8Array;
  readonly format: SinkFormat;
  /** of records, which are JSON objects; none: they stay as they are */
  readonly columns?: readonly string[];
  /** every record must be a JSON object, or a row that a query has spelled */
  readonly objectsOnly?: boolean;
  /** For CSV: results with a formula in these columns, or in any if there are none, are rejected (`formulas.ts`). */
  readonly formulaColumns?: readonly string[];
  /** The fields to look for in the results. */
  readonly expectedColumns?: readonly string[];
  /** A value in one of these fields is a fault, unless it has a reported type. */
  readonly undecidedColumns?: readonly string[];
  /** Default: plain. */
  readonly log?: LogFormat;
  /** The answers are records that may have control lines. */
  readonly controls?: boolean;
  /** See `logged-copy.ts`. */
  readonly compressesCopy?: boolean;
  /** In a keyed log: the fields of a value that are its key; none: the key of the answer. */
  readonly keyBy?: readonly FieldRef[];
  /** A value that lacks one of these fields is a fault. */
  readonly requiresKey?: boolean;
  /** Equal numbers and equal instants in these fields are one key. */
  readonly keysByValue?: boolean;
  /** Every key of a keyed log is empty, because its reader takes the key from the row. */
  readonly omitsKeys?: boolean;
}

type SinkSettings = Omit<FormatSinkArgs, 'answers' | 'count' | keyof TupleSelection>;

export interface SinkLines {
  readonly kind: 'ok';
  readonly bytes: Uint8Array<ArrayBuffer>;
  /** with `compressesCopy`: the same bytes for the task's log, if compressing them pays */
  readonly compressed?: Uint8Array;
  /** results, including deletions and truncations */
  readonly lines: number;
  /** inputs without an output */
  readonly filtered: number;
  /** for each field of `keyBy`, how many values lacked it */
  readonly missing: readonly number[];
  /** those of `expectedColumns` that no result has */
  readonly absent?: readonly string[];
  /** with `formulaColumns`: the values that were left out */
  readonly rejected?: readonly Uint8Array[];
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
const LF = 10;
const CR = 13;
const BACKSLASH = 92;
const OPEN_OBJECT = 123;
const NO_MEMBER = { name: null, index: -1 };
const INSTANT = 'timestamptz';
const NO_TYPES: Buffer = Buffer.alloc(0);

const out = new ByteSink(64 * 1024);

/** The lines for the destination file. */
export function formatSink(args: FormatSinkArgs): SinkLines | AnswerFault {
  const result = formatAnswers(args);
  if (result.kind !== 'ok') return result;
  const absent = absentColumns(bytesOf(args.answers).bytes, args.expectedColumns ?? []);
  const compressed = args.compressesCopy === true ? compressedCopy(result.bytes) : null;
  return { ...result, ...(absent.length > 0 && { absent }), ...(compressed && { compressed }) };
}

function formatAnswers(args: FormatSinkArgs): SinkLines | AnswerFault {
  const bad = parseAnswers(args);
  if (bad !== null) return answerFault(args, bad.answer, bad.line);
  const answers =
    args.origins?.keepsKeys === true && readsKeys(args)
      ? withInputKeys(args, present(args.block, 'the block with the keys'))
      : bytesOf(args.answers);
  const { log = 'plain', controls = false } = args;
  const hasMarks = (controls || log === 'controlled') && answers.bytes.includes(MARK);
  const hasFields = fieldsTest(args, answers);
  const hasFormula = formulaTest(args, answers);
  const untyped = args.undecidedColumns?.length ? new UntypedValues(args.undecidedColumns) : null;
  if (hasFormula !== null || untyped !== null || hasMarks || !keepsLines(args)) {
    return formatEach(args, answers, new LogWriter(log), {
      hasControls: hasMarks && controls,
      hasFields,
      hasFormula,
      untyped,
    });
  }
  const { count, filtered } = columns;
  for (let i = 0; hasFields !== null && i < count; i++) {
    if (!hasFields(i)) return withoutFields(args, answers, i);
  }
  const bytes = unsetBytes(args.answers.length);
  bytes.set(args.answers);
  return { kind: 'ok', bytes, lines: count, filtered, missing: [] };
}

/**
 * Like `encodedAppends`, for a large answer whose lines the log takes as they are, without any check. Empty for any
 * other answer.
 */
export function verbatimAppends(answers: Uint8Array, settings: SinkSettings): EncodedAppend[] {
  const { objectsOnly, formulaColumns, expectedColumns = [], undecidedColumns = [] } = settings;
  const checksFields = objectsOnly || expectedColumns.length > 0 || undecidedColumns.length > 0;
  const hasChecks = checksFields || formulaColumns !== undefined;
  const isVerbatim = settings.form === 'records' && keepsLines(settings) && !hasChecks;
  const { bytes } = bytesOf(answers);
  if (!isVerbatim || bytes.length <= APPEND_BYTES || bytes.includes(MARK)) return [];
  assert(bytes.at(-1) === LF, 'an output ends with a LF');
  return Array.from(cutIntoAppends(bytes), (lines) => ({
    count: countLines(lines),
    bytes: Buffer.from(lines),
  }));
}

/** Whether the log gets each result as it is. */
function keepsLines({ form, log, format }: SinkSettings): boolean {
  if (log === 'keyed') return false;
  return form === 'records' ? PLAIN.has(format) : form === 'values' && !layouts[format].hasKey;
}

/** Whether the key of a result is written, or checked for a formula. */
function readsKeys({ format, log, formulaColumns }: FormatSinkArgs): boolean {
  return layouts[format].hasKey || log === 'keyed' || formulaColumns !== undefined;
}

/** Whether answer `i` has the fields that a row needs; null if none are needed. */
function fieldsTest(args: FormatSinkArgs, { bytes }: Bytes): ((i: number) => boolean) | null {
  if (args.objectsOnly !== true) return null;
  const mayHaveRows = args.form === 'records' && args.log !== 'keyed';
  const firstRow = mayHaveRows ? firstRowIn(bytes) : bytes.length;
  const { valueAt, valueEnd } = columns;
  return (i) =>
    bytes[valueAt[i]] === OPEN_OBJECT
      ? findMember(bytes, valueAt[i], valueEnd[i], NO_MEMBER)
      : valueAt[i] >= firstRow;
}

/** Whether answer `i` has a formula; null if none can have one. */
function formulaTest(args: FormatSinkArgs, { bytes }: Bytes): ((i: number) => boolean) | null {
  if (args.formulaColumns === undefined) return null;
  const c = columns;
  if (args.objectsOnly === true || args.columns?.length) {
    if (!mayHaveFormula(bytes)) return null;
    const formulas = new RecordFormulas(args.formulaColumns);
    return (i) =>
      bytes[c.valueAt[i]] === OPEN_OBJECT && formulas.has(bytes, c.valueAt[i], c.valueEnd[i]);
  }
  const isFormula = (at: number, end: number): boolean =>
    runsAsFormula(unescapedLines(bytes.subarray(at, end)).toString('latin1'));
  return (i) => isFormula(c.keyAt[i], c.keyEnd[i]) || isFormula(c.valueAt[i], c.valueEnd[i]);
}

interface Checks {
  readonly hasControls: boolean;
  readonly hasFields: ((i: number) => boolean) | null;
  readonly hasFormula: ((i: number) => boolean) | null;
  readonly untyped: UntypedValues | null;
}

function formatEach(
  args: FormatSinkArgs,
  answers: Bytes,
  writer: LogWriter,
  { hasControls, hasFields, hasFormula, untyped }: Checks,
): SinkLines | AnswerFault {
  const isRecord = args.form === 'records';
  const { field, hasKey, ...layout } = isRecord ? bare(args.format) : layouts[args.format];
  const texts = [layout.before, layout.between, layout.after];
  const [before, between, after] = texts.map((text) => bytesOf(Buffer.from(text)));
  const c = columns;
  const fields = args.keyBy?.length ? new KeyFields(args.keyBy) : null;
  const row = isRecord && args.columns?.length ? new RecordRow(args.columns) : null;
  let lines = 0;
  const rejected: Uint8Array[] = [];
  const isVerbatim = row === null && !hasFormula && !untyped && keepsLines(args);
  out.reset(SCRATCH_BYTES_KEPT);
  out.reserve(answers.bytes.length);
  for (let i = 0; i < c.count; i++) {
    const isUnmarked = answers.bytes[c.valueAt[i]] !== MARK;
    const code = hasControls ? writer.takeControl(answers.bytes, i) : PUT;
    if (code !== PUT && isResult(code)) lines += 1;
    if (code !== PUT && code !== CONTROL.delete && code !== CONTROL.move) continue;
    const [at, end] = [c.valueAt[i], c.valueEnd[i]];
    if (code === PUT && hasFormula?.(i)) {
      rejected.push(Uint8Array.from(answers.bytes.subarray(at, end)));
      continue;
    }
    const column = untyped?.find(answers.bytes, at, end, writer.types);
    if (column !== undefined) return { ...answerFault(args, 0, ''), untypedColumn: column };
    if (args.log === 'keyed' && args.omitsKeys) appendByte(TAB);
    else if (args.log === 'keyed') {
      if (fields !== null && args.keysByValue) fields.byValue = writer.instantsIn(args.keyBy);
      fields?.take(answers, at, end);
      if (args.requiresKey && fields?.missing.some(Boolean))
        return withoutKey(args, answers, i, fields);
      if (fields === null) appendTsv(out, answers, c.keyAt[i], c.keyEnd[i]);
      else appendTsv(out, fields.from, fields.at, fields.end);
      appendByte(TAB);
    }
    if (code !== PUT || writer.encoding !== undefined) {
      out.append(answers, at, end + 1 - at);
      if (code === PUT) lines += resultsIn(answers.bytes, at, writer.encoding);
      continue;
    }
    if (hasFields?.(i) === false) return withoutFields(args, answers, i);
    const start = out.length;
    out.append(before, 0, before.bytes.length);
    if (hasKey) field(out, answers, c.keyAt[i], c.keyEnd[i]);
    out.append(between, 0, between.bytes.length);
    if (row === null) field(out, answers, at, end);
    else if (!row.append(out, answers, at, end)) return withoutFields(args, answers, i);
    out.append(after, 0, after.bytes.length);
    if (args.log === 'controlled' && out.bytes[start] === MARK) {
      appendByte(LF);
      out.bytes.copyWithin(start + 1, start, out.length - 1);
    }
    const copied = isVerbatim && isUnmarked ? copyUnmarked(answers, i + 1, hasFields) : 0;
    lines += 1 + copied;
    i += copied;
  }
  writer.declare(NO_TYPES);
  const filtered = hasControls ? Math.max(0, args.count - lines - rejected.length) : c.filtered;
  const counts = { lines, filtered, missing: fields?.missing ?? [] };
  return { kind: 'ok', bytes: out.take(), ...counts, ...(rejected.length > 0 && { rejected }) };
}

/** Copies the records from `first` on that need neither a control line nor an error. Returns their number. */
function copyUnmarked(answers: Bytes, first: number, hasFields: Checks['hasFields']): number {
  const { count, valueAt, valueEnd } = columns;
  let i = first;
  for (; i < count && answers.bytes[valueAt[i]] !== MARK; i++) {
    if (hasFields?.(i) === false) break;
  }
  if (i > first) out.append(answers, valueAt[first], valueEnd[i - 1] + 1 - valueAt[first]);
  return i - first;
}

/** Writes the control lines of a log. It declares types only before a result, and only if they change. */
class LogWriter {
  /** Of the puts that follow in the log. */
  encoding: ResultEncoding | undefined;
  /** Negative if the log has no control lines. */
  readonly #mark: number;
  /** The types that the answers have in force, and those that the log has. */
  #given = NO_TYPES;
  #declared = NO_TYPES;
  #instants: readonly boolean[] | null = null;

  constructor(log: LogFormat) {
    this.#mark = markOf(log);
  }

  /** Those of the current result. */
  get types(): Buffer {
    return this.#declared;
  }

  /**
   * Writes what precedes the key of answer `i`, or all of it if it has no record, and moves the start of its value to
   * that record. Returns `PUT` or its `CONTROL` code.
   */
  takeControl(bytes: Buffer, i: number): number {
    const end = columns.valueEnd[i];
    let at = columns.valueAt[i];
    let types = this.#given;
    if (controlAt(bytes, at, MARK) === CONTROL.types) {
      const tab = bytes.subarray(at, end).indexOf(TAB);
      types = bytes.subarray(at + 2, tab < 0 ? end : at + tab);
      if (tab < 0) {
        this.#given = types;
        return CONTROL.types;
      }
      at += tab + 1;
    }
    const code = controlAt(bytes, at, MARK);
    const hasRecord = code === PUT || code === CONTROL.delete || code === CONTROL.move;
    if (hasRecord) this.declare(types);
    if (code === CONTROL.commit) this.declare(NO_TYPES); // so that a log can end with its mark
    if (code !== PUT) this.#begin(code);
    if ((code === CONTROL.commit || code === CONTROL.truncate) && this.#mark >= 0)
      out.append(bytesOf(bytes), at + 2, end - at - 2);
    if (!hasRecord && this.#mark >= 0) appendByte(LF);
    columns.keyAt[i] = columns.valueAt[i] =
      code !== PUT ? at + 2 : bytes[at] === MARK ? at + 1 : at;
    return code;
  }

  /** For each of these fields, whether the types in force give it instants. */
  instantsIn(fields: readonly FieldRef[] = []): readonly boolean[] {
    if (this.#instants !== null) return this.#instants;
    const types = this.#declared.includes(INSTANT) ? JSON.parse(this.#declared.toString()) : {};
    this.#instants = fields.map((field) =>
      String(types[field] ?? types[String(field).split('.')[0]]).includes(INSTANT),
    );
    return this.#instants;
  }

  declare(types: Buffer): void {
    if (types === this.#declared || this.#mark < 0) return;
    const isSame = types.equals(this.#declared);
    this.#declared = types;
    if (isSame) return;
    this.#instants = null;
    this.encoding = encodingIn(types);
    this.#begin(CONTROL.types);
    out.append(bytesOf(types), 0, types.length);
    appendByte(LF);
  }

  #begin(code: number): void {
    assert(this.#mark === KEYED_MARK || !isResult(code), 'only an upsert sink gets deletions');
    if (this.#mark < 0) return;
    appendByte(this.#mark);
    appendByte(code);
  }
}

function appendByte(byte: number): void {
  out.reserve(1);
  out.bytes[out.length++] = byte;
}

/** The fault for answer `i`, which has no fields for the columns of a table. */
function withoutFields(args: FormatSinkArgs, { bytes }: Bytes, i: number): AnswerFault {
  const line = bytes.toString('utf8', columns.valueAt[i], columns.valueEnd[i]);
  return { ...answerFault(args, 0, line), lacksFields: true };
}

/** The fault for answer `i`, which is the first to lack one of `fields`. */
function withoutKey(
  args: FormatSinkArgs,
  { bytes }: Bytes,
  i: number,
  fields: KeyFields,
): AnswerFault {
  const line = bytes.toString('utf8', columns.valueAt[i], columns.valueEnd[i]);
  const lacksKey = present(args.keyBy, 'the fields are its own')[fields.missing.findIndex(Boolean)];
  return { ...answerFault(args, 0, line), lacksKey };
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
