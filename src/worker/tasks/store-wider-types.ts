import type { Fault } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import { type JobPlan, widerTypesFileName } from '../../job/index.ts';
import { appendLines } from './append-lines.ts';

/** Appends the request that a query or its source has failed with, which is the parameter `wider`. */
export async function storeWiderTypes(fs: FileSystem, plan: JobPlan, cause: Fault): Promise<void> {
  const name = widerTypesFileName(plan.id);
  const request = JSON.parse(String(cause.parameters.wider));
  const line = { job: plan.id, code: plan.spec.code?.id, ...request };
  await appendLines(fs, name, [line]);
}
