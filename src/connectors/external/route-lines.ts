/** Turns messages or rows into what `Source.take` returns. */
import { assert, fault } from '../../core/index.ts';
import { type RoutedBlock, sourceFormat } from '../../kernels/index.ts';
import type { SourceOptions, SourceRecords } from '../source.ts';

const LINE_FEED = Buffer.from('\n');

type Routing = Pick<SourceOptions, 'plan' | 'index' | 'kernels' | 'routes'>;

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

/** The same for `lines` lines that are joined already, each with its line feed. */
export async function routeText(
  { plan, index, kernels, routes }: Routing,
  first: number,
  { text, lines }: { readonly text: Uint8Array; readonly lines: number },
): Promise<SourceRecords> {
  const source = plan.spec.sources[index];
  const { file } = source;
  // The JSON splitter would let a malformed message swallow the next one.
  const format = sourceFormat(plan.spec, index, { ...source, format: 'lines' });
  const blocks: RoutedBlock[] = [];
  let missing: readonly number[] = [];
  let [count, at] = [0, 0];
  do {
    const result = await kernels.run('source', {
      ...{ format, chunk: text.subarray(at), final: true, sourceIndex: index },
      ...{ keyPrefix: Buffer.from(`${file}:`), firstLine: first + count },
      ...{ maxTuples: Math.max(1, lines - count), ...routes },
    });
    if (result.overlong !== null) {
      throw fault('SOURCE_LINE_TOO_LONG', { tuple: `${file}:${result.overlong}` });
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
