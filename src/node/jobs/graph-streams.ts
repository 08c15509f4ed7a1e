/** What Python streams need of the graph around them. What would give wrong or varying results is refused. */
import { fault } from '../../core/index.ts';
import {
  canonicalJson,
  inputsOf,
  type JobSpec,
  sourceReaders,
  upstreamOf,
} from '../../job/index.ts';
import type { StreamDescription } from '../../operator/index.ts';

/** By stage, counted from 0; null where the operator is no stream. */
export type Streams = readonly (StreamDescription | null)[];

/**
 * The streams that read source number `source`. It is parsed once for all stages, so they must agree on how.
 * @throws GRAPH_UNSUPPORTED
 */
export function readingStreams(
  spec: JobSpec,
  streams: Streams,
  source: number,
): StreamDescription[] {
  const readers = sourceReaders(spec.stages, source).map((stage) => {
    return { name: spec.stages[stage - 1].name, stream: streams[stage - 1] };
  });
  const reading = readers.flatMap(({ name, stream }) => (stream === null ? [] : { name, stream }));
  const [first] = reading;
  if (first === undefined) return [];
  const { file, format } = spec.sources[source];
  const wanted = canonicalJson(first.stream.source);
  const differing = reading.find(({ stream }) => canonicalJson(stream.source) !== wanted);
  if (differing !== undefined) {
    throw unsupported(
      spec,
      `${first.name} and ${differing.name} both read ${file}, but their Python files open it differently; use the same call and options in both`,
    );
  }
  const other = readers.find(({ stream }) => stream === null);
  if (other !== undefined && format === 'lines' && first.stream.source.format === 'csv') {
    throw unsupported(
      spec,
      `${first.name} reads ${file} as CSV, but ${other.name} reads it as lines; set \`format: csv\` on the source, which gives both stages its rows`,
    );
  }
  return reading.map(({ stream }) => stream);
}

/**
 * The name of the last stage with windows that gets the output of stage `stage`; null if there is none.
 * @throws GRAPH_UNSUPPORTED when merged records reach windows: their order, and so which are late, would vary
 */
export function windowsAfter(spec: JobSpec, streams: Streams, stage: number): string | null {
  const { stages } = spec;
  const hasWindows = (i: number): boolean =>
    streams[i]?.steps.some(({ window }) => window) === true;
  const after = stages.findLast(
    (_, i) => hasWindows(i) && upstreamOf(stages, i + 1).includes(stage),
  );
  const windows = hasWindows(stage - 1) ? stages[stage - 1] : after;
  if (windows !== undefined && inputsOf(stages, stage).length > 1) {
    throw unsupported(
      spec,
      `the windows of ${windows.name} need their records in order, but ${stages[stage - 1].name} merges several inputs in no fixed order; compute the windows before the merge, or in one branch`,
    );
  }
  return after?.name ?? null;
}

export function unsupported({ name }: JobSpec, problem: string): Error {
  return fault('GRAPH_UNSUPPORTED', { name, problem });
}
