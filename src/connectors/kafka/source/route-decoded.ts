/** Turns decoded messages into the blocks of a step, with their types and offsets. */
import { type OffsetRun, runsOfBlock, withNotice } from '../../../tuples/index.ts';
import { routeText } from '../../external/route-lines.ts';
import { joinRecords, type SourceOptions, type SourceRecords } from '../../source.ts';
import type { Decoded } from './message-decoder.ts';

type Routing = Pick<SourceOptions, 'plan' | 'index' | 'kernels' | 'routes'>;

export interface DecodedLines extends Pick<Decoded, 'count' | 'runs' | 'offsets'> {
  readonly text: Uint8Array;
}

/** @param first the number of the first record */
export async function routeDecoded(
  task: Routing,
  first: number,
  decoded: DecodedLines,
): Promise<SourceRecords> {
  return withOffsets(await routeByTypes(task, first, decoded), first, decoded);
}

/** The records of one block have the same types. */
async function routeByTypes(
  task: Routing,
  first: number,
  { text, count, runs }: DecodedLines,
): Promise<SourceRecords> {
  if (runs.length === 0) return routeText(task, first, { text, lines: count });
  const steps: SourceRecords[] = [];
  for (const [i, { offset, record, types }] of runs.entries()) {
    const next = runs.at(i + 1) ?? { offset: text.length, record: count };
    const run = { text: text.subarray(offset, next.offset), lines: next.record - record };
    steps.push(await routeText({ ...task, types }, first + record, run));
  }
  return joinRecords(steps);
}

/** Attaches the offsets of a step, whose first record has the number `first`, to its blocks. */
function withOffsets(step: SourceRecords, first: number, decoded: DecodedLines): SourceRecords {
  if (decoded.offsets === undefined) return step;
  const runs = decoded.offsets.map(([record, ...at]): OffsetRun => [first + record, ...at]);
  const blocks = step.blocks.map((block) => {
    return {
      ...block,
      bytes: withNotice(block.bytes, { offsets: runsOfBlock(runs, block.bytes) }),
    };
  });
  return { ...step, blocks };
}
