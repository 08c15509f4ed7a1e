/**
 * Turns a connector's messages or rows, one on each line, into what `Source.take` returns: numbered
 * records, packed into blocks for the tasks that consume them. The `source` kernel does that work,
 * as it does for files.
 */
import { assert, fault, humanBytes } from '../../core/index.ts';
import type { FieldTypes } from '../../job/index.ts';
import { type RoutedBlock, sourceFormat } from '../../kernels/index.ts';
import { LINE_BYTES_MAX, type RecordLayout } from '../../tuples/index.ts';
import type { SourceOptions, SourceRecords } from '../source.ts';

const LINE_FEED = Buffer.from('\n');
/** How much of an oversized record its dead letter keeps. */
const SHOWN_BYTES = 1024;

type Routing = Pick<SourceOptions, 'plan' | 'index' | 'kernels' | 'routes'> & {
  /** The types of these records' fields, for a source whose types can change after submission. */
  readonly types?: FieldTypes | undefined;
};

/** Text that has `lines` lines, each with its line feed. */
export interface JoinedLines extends Pick<RecordLayout, 'copy'> {
  readonly text: Uint8Array;
  readonly lines: number;
}

/**
 * One record for each of `lines`, numbered from `first` and routed to the consumers. Without lines,
 * the result only advances the source's position.
 * @param lines UTF-8 without line feeds; a final carriage return is dropped
 * @throws SOURCE_LINE_TOO_LONG if a line exceeds `LINE_BYTES_MAX`
 */
export function routeLines(
  task: Routing,
  first: number,
  lines: readonly Uint8Array[],
): Promise<SourceRecords> {
  const text = Buffer.concat(lines.flatMap((line) => [line, LINE_FEED]));
  return routeText(task, first, { text, lines: lines.length });
}

/**
 * Like `routeLines`, but an oversized line becomes a dead letter, which `idOf` names by its index.
 */
export async function routeOrReject(
  task: Routing,
  first: number,
  { lines, idOf }: { readonly lines: readonly Buffer[]; readonly idOf: (index: number) => string },
): Promise<SourceRecords> {
  const fitting = lines.filter(({ length }) => length <= LINE_BYTES_MAX);
  const records = await routeLines(task, first, fitting);
  if (fitting.length === lines.length) return records;
  const rejected = lines.flatMap((line, index) => {
    if (line.length <= LINE_BYTES_MAX) return [];
    const reason = `the record has ${humanBytes(line.length)} as JSON, and the limit is ${humanBytes(LINE_BYTES_MAX)}; only its start is kept`;
    return { id: idOf(index), value: line.toString('utf8', 0, SHOWN_BYTES), reason };
  });
  return { ...records, rejected };
}

/** The same as `routeLines` for lines that are joined already. */
export async function routeText(
  { plan, index, kernels, routes, types }: Routing,
  first: number,
  { text, lines, copy }: JoinedLines,
): Promise<SourceRecords> {
  const source = plan.spec.sources[index];
  const { file } = source;
  // The JSON splitter would let a malformed message swallow the next one.
  const usual = sourceFormat(plan.spec, index, { ...source, format: 'lines' });
  const layout = source.typed && types ? { types } : copy && { copy };
  const format = layout ? { ...usual, layout } : usual;
  const blocks: RoutedBlock[] = [];
  let missing: readonly number[] = []; // for each key field, the number of records that lack it
  let count = 0;
  let at = 0;
  // The kernel may stop before the end of the text.
  do {
    const result = await kernels.run('source', {
      format,
      chunk: text.subarray(at),
      final: true,
      sourceIndex: index,
      keyPrefix: Buffer.from(`${file}:`),
      firstLine: first + count,
      maxTuples: Math.max(1, lines - count),
      ...routes,
    });
    if (result.overlong !== null) {
      throw fault('SOURCE_LINE_TOO_LONG', { place: `record ${result.overlong + 1} of ${file}` });
    }
    blocks.push(...result.blocks);
    missing = result.missing.map((lacking, i) => lacking + (missing[i] ?? 0));
    count += result.lines;
    at += result.consumedBytes;
    assert(result.lines > 0 || lines === 0, 'whole lines yield records');
  } while (count < lines);
  assert(at === text.length, 'a record has no line feed in it');
  return { kind: 'records', count, bytes: text.length, blocks, missing };
}
