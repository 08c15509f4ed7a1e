/** Checks and adopts the code with which a job retries its dead letters. */

import type { SubmitRequest } from '../../api/index.ts';
import { isFault, randomId } from '../../core/index.ts';
import { type JobPlan, nextCode } from '../../job/index.ts';
import { isResting } from '../../leader/index.ts';
import { checkMended } from '../package/check-operators.ts';
import { adoptPackage } from '../package/job-package.ts';
import type { RetryWish } from '../retry/letter-retry.ts';
import {
  currentVersion,
  editedScripts,
  recordScripts,
  type Version,
} from '../runs/script-versions.ts';
import { checkQueries } from '../update/check-state.ts';
import { planCode } from '../update/code-update.ts';
import { admitCode } from '../update/loaded-code.ts';
import { judgeOldRows } from '../update/old-rows.ts';
import { readWritten } from '../update/written-job.ts';
import { adoptBrought, type ResumeOptions } from './resume-job.ts';

type JudgedRequest = SubmitRequest & { readonly judged: Version };

/** Code that is refused changes nothing: the job neither pauses nor adopts it. */
export function retrySteps(
  options: ResumeOptions,
  plan: JobPlan,
  request: SubmitRequest,
): Pick<RetryWish, 'beforePause' | 'prepare'> & { readonly warnings: readonly string[] } {
  const warnings: string[] = [];
  let judged: Version | undefined;
  const check = async (): Promise<void> => {
    if (judged !== undefined) return;
    const version = await currentVersion(options.fs, plan.id, {
      spec: plan.spec,
      manifest: request.manifest,
    });
    warnings.push(...(await checkCode(options, plan, { ...request, judged: version })));
    judged = version;
  };
  const prepare = async (): Promise<void> => {
    await check();
    await adoptBrought(options, plan.id, request);
    await admitCode(options.fs, plan, judged);
    // Otherwise the next run would rebuild the rows that the user has chosen to keep.
    if (request.keepState) await recordScripts(options.fs, plan.id, { ...request, judged });
  };
  return { beforePause: check, prepare, warnings };
}

/** Uploaded files are staged as those of an update are, under a code id that the job's tasks do not use. */
async function checkCode(
  options: ResumeOptions,
  plan: JobPlan,
  request: JudgedRequest,
): Promise<readonly string[]> {
  const { id: from = plan.id, manifest } = request;
  let staged = plan;
  if (manifest !== undefined) {
    const code = nextCode(plan.spec.code, randomId(options.random));
    await adoptPackage(options.fs, plan.id, { from, manifest, code: code.id });
    staged = { ...plan, spec: { ...plan.spec, code } };
  }
  await checkMended(options.operators, staged);
  await checkQueries(options, staged);
  return plan.spec.queries === undefined ? [] : checkOldRows(options, staged, request);
}

/** @throws EDIT_NEEDS_REBUILD, EDIT_KEEPS_ROWS */
async function checkOldRows(
  options: ResumeOptions,
  plan: JobPlan,
  { manifest, keepState, judged }: JudgedRequest,
): Promise<readonly string[]> {
  const { fs, known } = options;
  const { id, spec } = plan;
  const edited = await editedScripts(fs, id, { spec, manifest, judged });
  if (edited.length === 0) return [];
  const written = await readWritten(fs, known.find(id));
  const now = await planCode(options, plan, {
    code: spec.code,
    written,
    hasSameParsing: true,
  }).catch((error: unknown) => {
    if (!isFault(error, 'UPDATE_UNSUPPORTED')) throw error;
    return plan; // a retry ignores other sources and sinks
  });
  const oldRows = await judgeOldRows(options, plan, {
    specs: [spec, now.spec],
    edited,
    keepState,
    isRunning: !isResting(known.find(id).state),
  });
  if (oldRows.kind === 'rebuild') throw oldRows.need;
  return oldRows.warnings;
}
