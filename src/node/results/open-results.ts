/** Which way the results of a job get to where they are wanted. */

import { locate, type OutputWarning } from '../../connectors/index.ts';
import type { Clock } from '../../core/index.ts';
import type { WritableFiles } from '../../hydfs/index.ts';
import type { JobPlan } from '../../job/index.ts';
import { Exporter, type ResultWriter } from './export.ts';
import { readOutputWarnings } from './output-warnings.ts';
import { publishedName, publishResults } from './publish.ts';
import { TableExport } from './table-export.ts';

/**
 * Opens what writes the results of a job to its destination; null when its tasks do.
 * @throws DESTINATION_UNWRITABLE, DESTINATION_CUT
 */
export async function openResults(
  fs: WritableFiles,
  plan: JobPlan,
  clock: Clock,
): Promise<ResultWriter | null> {
  const { sink } = plan.spec;
  const location = locate(plan.spec, sink.file);
  if (publishedName(plan) !== null) {
    let warnings: readonly OutputWarning[] = [];
    return {
      start: () => undefined,
      finish: async (complete) => {
        if (!complete) return;
        await publishResults(fs, plan, 1);
        warnings = await readOutputWarnings(fs, plan.id);
      },
      warnings: () => warnings,
      close: async () => undefined,
    };
  }
  if (location.kind !== 'local') return null;
  const { path } = location;
  return sink.keep === 'last'
    ? TableExport.open({ fs, plan, path, clock })
    : Exporter.open(fs, plan, path);
}

/** True when the destination of `plan` is completed after its tasks have ended, and a marker says so. */
export function isMadeFromOutput(plan: JobPlan): boolean {
  const { kind } = locate(plan.spec, plan.spec.sink.file);
  return kind === 'local' || publishedName(plan) !== null;
}
