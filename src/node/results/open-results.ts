/** Which way the results of a job get to where they are wanted. */

import { locateSink, type OutputWarning } from '../../connectors/index.ts';
import type { Clock } from '../../core/index.ts';
import type { WritableFiles } from '../../hydfs/index.ts';
import { type JobPlan, type JobSink, sinksOf } from '../../job/index.ts';
import { Exporter, isExported, type ResultWriter } from './export.ts';
import { readOutputWarnings } from './output-warnings.ts';
import { publishedName, publishResults } from './publish.ts';
import { TableExport } from './table-export.ts';

/**
 * Opens what writes the results of a job to those of its output files that its tasks do not write.
 * @param printer writes the sink on stdout, if there is one
 * @throws DESTINATION_UNWRITABLE, DESTINATION_CUT
 */
export async function openResults(
  fs: WritableFiles,
  plan: JobPlan,
  clock: Clock,
  printer: ResultWriter | null = null,
): Promise<ResultWriter> {
  // The printer comes before any marker: a job whose files are all complete is not printed again.
  const writers = printer === null ? [] : [printer];
  const all: ResultWriter = {
    start: (broken) => {
      for (const writer of writers) writer.start(broken);
    },
    // One after the other, because they append to one list of what the job has left.
    finish: async (complete) => {
      for (const writer of writers) await writer.finish(complete);
    },
    warnings: () => writers.flatMap((writer) => writer.warnings()),
    close: async () => {
      await Promise.all(writers.map((writer) => writer.close()));
    },
  };
  try {
    for (const output of sinksOf(plan)) {
      const location = locateSink(output);
      // A complete file is the user's, even if a crash has left the other sinks incomplete.
      if (location.kind !== 'local' || (await isExported(fs, output))) continue;
      const { path } = location;
      const writer = await (output.sink.keep === 'last' || output.sink.format === 'parquet'
        ? TableExport.open({ fs, output, path, clock })
        : Exporter.open(fs, output, path));
      writers.push(writer);
    }
  } catch (error) {
    await all.close();
    throw error;
  }
  // Last, because an append to a HyDFS file cannot be undone if another sink fails.
  writers.push(publisher(fs, plan));
  return all;
}

function publisher(fs: WritableFiles, plan: JobPlan): ResultWriter {
  let warnings: readonly OutputWarning[] = [];
  return {
    start: () => undefined,
    finish: async (complete) => {
      if (!complete) return;
      await publishResults(fs, plan, 1);
      warnings = await publishedWarnings(fs, plan);
    },
    warnings: () => warnings,
    close: async () => undefined,
  };
}

/** The warnings about the HyDFS files that were written after the job ended. */
export async function publishedWarnings(
  fs: Pick<WritableFiles, 'read'>,
  plan: JobPlan,
): Promise<OutputWarning[]> {
  const published = sinksOf(plan).filter((output) => publishedName(output) !== null);
  return (await Promise.all(published.map((output) => readOutputWarnings(fs, output)))).flat();
}

/** The sinks of an ended job whose files are not complete yet. */
export async function incompleteSinks(fs: WritableFiles, plan: JobPlan): Promise<JobSink[]> {
  const incomplete: JobSink[] = [];
  for (const output of sinksOf(plan).filter(isMadeFromOutput)) {
    if (!(await isExported(fs, output))) incomplete.push(output);
  }
  return incomplete;
}

/** True when the destination of `output` is completed after its tasks have ended, and a marker says so. */
export function isMadeFromOutput(output: JobSink): boolean {
  const { kind } = locateSink(output);
  return kind === 'local' || publishedName(output) !== null;
}
