/**
 * Faults that are aimed at the ranges of `reader-jobs.ts`: a read fails, a reader forgets the records that it has
 * kept, or something is killed while they are being committed.
 *
 * A `lossy` source is like a compacted topic: a second read lacks some records. Those are the ones that the job drops
 * anyway, so its results must stay the same.
 */
import type { LostRecords, RangeRecords } from '../../src/connectors/index.ts';
import { FileRangeReader } from '../../src/connectors/text/file-ranges.ts';
import { between, type Random, unit } from '../../src/core/index.ts';
import { decodeTextBlock, encodeTextBlock } from '../../src/tuples/index.ts';
import { RangeInputs, type RangeReply } from '../../src/worker/tasks/range-inputs.ts';
import { parseEvent } from './graph-parts.ts';
import { patched } from './patched.ts';
import { hasNoResult } from './reader-jobs.ts';
import type { Site } from './worker-site.ts';

const FAILING = 0.04;
const FORGOTTEN = 0.2;
const KILLING = 0.1;
const KILLS_MAX = 3;

export class RangeFaults {
  readonly counted = { ranges: 0, rereads: 0, continued: 0, lost: 0 };
  readonly #undo: readonly (() => void)[];

  constructor(site: Site, random: Random, source: 'intact' | 'lossy') {
    const { counted } = this;
    const failReads = patched(
      FileRangeReader,
      'read',
      (read) =>
        async function (this: FileRangeReader, wanted) {
          if (unit(random) < FAILING) throw new Error('the source cannot be reached');
          counted.ranges += 1;
          return read.call(this, wanted);
        },
    );
    const loseRecords = patched(
      FileRangeReader,
      'reread',
      (reread) =>
        async function (this: FileRangeReader, range, skip) {
          counted.rereads += 1;
          if (skip > 0) counted.continued += 1;
          const parts = await reread.call(this, range, skip);
          if (source === 'intact') return parts;
          const remains = await withoutDropped(parts[0] as RangeRecords);
          counted.lost += remains.filter(({ kind }) => kind === 'lost').length;
          return remains;
        },
    );
    this.#undo = [failReads, loseRecords, forgetRecords(random), killReaders(site, random)];
  }

  close(): void {
    for (const undo of this.#undo) undo();
  }
}

/** The source sends a range that differs from the kept one in a field without meaning. */
function forgetRecords(random: Random): () => void {
  return patched(
    RangeInputs,
    'fetch',
    (fetch) =>
      async function (this: RangeInputs, source, wanted) {
        const found = await fetch.call(this, source, wanted);
        if (found === null || unit(random) >= FORGOTTEN) return found;
        const reply: RangeReply = JSON.parse(Buffer.from(found).toString());
        return Buffer.from(JSON.stringify({ ...reply, range: { ...reply.range, other: true } }));
      },
  );
}

function killReaders(site: Site, random: Random): () => void {
  let kills = 0;
  const kill = (): void => {
    const nodes = [...site.nodes.keys()];
    if (!site.up || nodes.length === 0) return;
    if (site.alone) site.killServer();
    else site.killNode(nodes[between(random, 0, nodes.length)]);
  };
  return patched(
    RangeInputs,
    'resolve',
    (resolve) =>
      function (this: RangeInputs, item) {
        if (unit(random) < KILLING && kills++ < KILLS_MAX)
          site.time.events.plan(between(random, 1, 60), kill);
        return resolve.call(this, item);
      },
  );
}

async function withoutDropped(records: RangeRecords): Promise<(RangeRecords | LostRecords)[]> {
  const texts = (await records.blocks(0)).map(({ bytes }) => decodeTextBlock(bytes).text);
  const isLost = (line: string): boolean => hasNoResult(Number(parseEvent(line).id));
  const runs: string[][] = [];
  for (const line of Buffer.concat(texts).toString().trimEnd().split('\n')) {
    const run = runs.at(-1);
    if (run !== undefined && isLost(run[0]) === isLost(line)) run.push(line);
    else runs.push([line]);
  }
  return runs.map((lines) => {
    const count = lines.length;
    if (isLost(lines[0])) return { kind: 'lost', count };
    const run = { count, source: 0, keyPrefix: Buffer.of(), text: Buffer.from(lines.join('\n')) };
    const blocks: RangeRecords['blocks'] = async (first) => [
      { consumer: 0, count, bytes: encodeTextBlock({ ...run, first }) },
    ];
    return { kind: 'records', count, blocks };
  });
}
