/**
 * Protects the results of the previous run of a job's name from being lost or duplicated by a new run. The
 * verdict has obstacles (reasons to refuse the run), warnings, and files to back up.
 *
 * 1. Results whose input is gone cannot be recomputed. A local file that has such results is copied before the new run
 *    replaces it.
 * 2. A run that reads the same input again and appends adds the same results again. Nothing can be taken back from a
 *    URL, so `--restart` alone does not start such a run there.
 * 3. `again: new-files` never adds a file to a table or an archive twice. A run is refused if it would read a file that
 *    is loaded, or that a discarded run may have loaded in part.
 * 4. Without a previous run, the rows of a table may be another job's or those of a lost history, so that only warns.
 */
import { type Fault, fault } from '../../core/index.ts';
import {
  isPipe,
  isTable,
  isUpsert,
  type JobSpec,
  ownsRows,
  readsNewFiles,
  type SinkSpec,
  sinkSpecs,
} from '../../job/index.ts';
import { hadOnlyFailed } from '../../leader/index.ts';
import { isListener } from '../runs/consumed-input.ts';
import { findingsOf, isAppendedTo, isReloadable } from '../runs/row-holders.ts';
import type { Permissions } from './command.ts';
import { judgeCorrectedFiles } from './corrected-files.ts';
import type { PreviousRun } from './facts.ts';
import type { StartPlan } from './plan.ts';

interface Verdict {
  readonly obstacles: Fault[];
  readonly warnings: string[];
  readonly backups: StartPlan['backups'][number][];
}

export function judgePreviousRun(
  { spec, role, destinations }: StartPlan,
  previous: PreviousRun | null,
  { overwrite, delivered }: Permissions & { readonly delivered: readonly string[] },
): Verdict {
  const verdict: Verdict = { obstacles: [], warnings: [], backups: [] };
  if (role.kind === 'version') return verdict;
  // Without a previous run, the origin of existing rows is unknown, so only warn (4).
  if (previous === null) return { ...verdict, warnings: warningsWithoutHistory(spec) };
  const hasFoundAllInput = Boolean(role.rebuilt?.sources.length); // a rebuild checks that first
  const gone = hasFoundAllInput ? null : previous.gone;
  const reread = rereadSource(previous, spec, role.discardsWork);
  const reloaded = role.rebuilt === null ? previous.reloaded : null;
  const wasInterrupted = !hasEnded(previous) && previous.view.state !== 'cancelled';

  if (role.rebuilt === null) {
    const corrected = judgeCorrectedFiles(spec, previous, delivered);
    verdict.obstacles.push(...corrected.obstacles);
    verdict.warnings.push(...corrected.warnings);
  }
  for (const [index, sink] of sinkSpecs(spec).entries()) {
    const { file, connector } = sink;
    const isAddedTo = delivered.includes(file) && !isUpsert(sink) && !ownsRows(sink);
    if (reloaded !== null && isAddedTo) {
      // `again: new-files` never adds a file to a table twice (3).
      if (findingsOf(sink).hasRows) {
        verdict.obstacles.push(refusedReload(spec, previous, { file: reloaded, sink }));
        continue;
      }
      if (!isTable(sink)) verdict.warnings.push(warningOfReload(reloaded, sink));
    } else if (isAddedTo && previous.loaded === 'unknown' && role.rebuilt === null) {
      verdict.warnings.push(
        `warning: the previous run was not completed, and the results that it has sent stay in ${file}`,
      );
    }

    const before = previous.sinks[index];
    if (before === null || sink.replacesRows !== undefined) continue;
    const keepsOldResults = connector
      ? delivered.includes(file)
      : hasEnded(previous) && destinations[index].earlier.kind === 'append';
    const appends = !connector || isAppendedTo(sink);
    if (!keepsOldResults) {
      if (connector || gone === null) continue;
      // Results whose input is gone are copied before they are replaced (1).
      const warning = `warning: ${gone}, so this run replaces results in ${before.sink.file} that it may not recompute`;
      verdict.backups.push({ output: before, warning });
    } else if (isUpsert(sink)) {
      if (gone !== null) verdict.warnings.push(warningOfLostRecords(gone, sink));
    } else if (appends && reread !== null) {
      // Results at a URL cannot be taken back, so `--restart` alone must not repeat them (2).
      const hasConsent = overwrite || before.sink.again !== sink.again;
      if (wasInterrupted && !hasConsent) verdict.obstacles.push(refusedRestart(previous, file));
      verdict.warnings.push(warningOfDuplicates(reread, sink));
    }
  }
  return verdict;
}

function hasEnded({ view }: PreviousRun): boolean {
  return view.state === 'finished' || view.state === 'stopped';
}

function warningOfReload(reloaded: string, { file }: SinkSpec): string {
  return `warning: this run reads ${reloaded} again, so its results are sent to ${file} a second time`;
}

function warningOfLostRecords(gone: string, { file }: SinkSpec): string {
  return `warning: ${gone}, so this run overwrites the results in ${file} with ones that lack those records`;
}

function warningOfDuplicates(reread: string, { file, connector }: SinkSpec): string {
  const remedy = connector ? '' : '; --overwrite replaces them instead';
  return `warning: this run reads ${reread} again, so results that the previous run wrote to ${file} are added a second time${remedy}`;
}

function warningsWithoutHistory(spec: JobSpec): string[] {
  if (!readsNewFiles(spec)) return [];
  const warnings: string[] = [];
  for (const sink of sinkSpecs(spec)) {
    const addsRows = !isUpsert(sink) && sink.replacesRows === undefined;
    if (!addsRows || !findingsOf(sink).hasRows) continue;
    warnings.push(
      `warning: ${sink.file} has rows, but no earlier run of ${spec.name} is known here, so all files count as new and may be loaded a second time; see \`rainstorm help nightly-loads\``,
    );
  }
  return warnings;
}

function canResume(previous: PreviousRun): boolean {
  const { view } = previous;
  return !hasEnded(previous) && view.state !== 'cancelled' && !hadOnlyFailed(view);
}

function refusedRestart(previous: PreviousRun, url: string): Fault {
  const { name } = previous.view;
  if (canResume(previous)) return fault('RESTART_SENDS_AGAIN', { name, url });
  const problem = `the last run of ${name} failed after it had sent results to ${url}, and they stay there; pass --overwrite if the input is new, or to send them a second time`;
  return fault('USAGE', { problem });
}

function refusedReload(
  spec: JobSpec,
  previous: PreviousRun,
  { file, sink }: { readonly file: string; readonly sink: SinkSpec },
): Fault {
  const url = sink.file;
  let option = isReloadable(spec)
    ? '--replace-rows once, which first deletes the rows of the table, and keep again=new-files'
    : `--overwrite after emptying the ${isTable(sink) ? 'table' : 'folder'}`;
  if (canResume(previous))
    option += '; to resume the unfinished run instead, repeat its command without --restart';
  return fault('FILE_LOADED_TWICE', { name: spec.name, file, url, option });
}

/** A source whose records the new run processes a second time. */
function rereadSource(previous: PreviousRun, spec: JobSpec, restart: boolean): string | null {
  const { view, plan } = previous;
  if (readsNewFiles(spec) && hasEnded(previous)) return null;
  if (readsNewFiles(spec) && previous.loaded !== null) {
    const repeatsDeliveredFile = previous.loaded === 'unknown' && previous.reloaded !== null;
    if (!repeatsDeliveredFile) return null;
  }
  // After a finished run, `again: append` is the user's statement that the files have new content.
  const reread = plan.spec.sources.filter(
    ({ file, follow }) =>
      (view.state !== 'finished' || restart || follow) && !previous.continued?.includes(file),
  );
  const same = spec.sources.find(({ file }) => reread.some((source) => source.file === file));
  return same === undefined || isPipe(same.file) || isListener(same.file) ? null : same.file;
}
