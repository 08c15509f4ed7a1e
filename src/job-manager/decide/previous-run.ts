/**
 * What a new run does to the results of the previous run of its name, where that is more than computing them again.
 *
 * 1. Results whose input is gone cannot be recomputed. A local file that has such results is copied before the new run
 *    replaces it.
 * 2. A run that reads the same input again and appends adds the same results again. Nothing can be taken back from a
 *    URL, so `--restart` alone does not start such a run there.
 * 3. `again: new-files` never adds a file to a table twice. A run that has no record of a loaded file is refused.
 * 4. Without a previous run, the rows of a table may be another job's or those of a lost history, so that only warns.
 */
import { type Fault, fault } from '../../core/index.ts';
import {
  isPipe,
  isUpsert,
  type JobSpec,
  namesTable,
  ownsRows,
  readsNewFiles,
  sinkSpecs,
} from '../../job/index.ts';
import { isListener } from '../runs/consumed-input.ts';
import { findingsOf, isAppendedTo, isReloadable } from '../runs/row-holders.ts';
import type { Permissions } from './command.ts';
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
  const { state } = previous.view;
  const hasEnded = state === 'finished' || state === 'stopped';
  const gone = role.rebuilt?.sources.length ? null : previous.gone; // a rebuild has found it all
  const reread = rereadSource(previous, spec, role.discardsWork);
  for (const [index, sink] of sinkSpecs(spec).entries()) {
    const { file, connector, again } = sink;
    const isAddedTo = delivered.includes(file) && !isUpsert(sink) && !ownsRows(sink);
    if (previous.reloaded !== null && isAddedTo && role.rebuilt === null) {
      if (findingsOf(sink).hasRows) {
        // `again: new-files` never adds a file to a table twice (3).
        verdict.obstacles.push(refusedReload(spec, previous.reloaded, file));
        continue;
      }
      if (!namesTable(file)) {
        verdict.warnings.push(
          `warning: this run reads ${previous.reloaded} again, so its results are sent to ${file} a second time`,
        );
      }
    }
    const before = previous.sinks[index];
    if (before === null || sink.replacesRows !== undefined) continue;
    const stays = connector
      ? delivered.includes(file)
      : hasEnded && destinations[index].earlier.kind === 'append';
    if (!stays && !connector && gone !== null) {
      const warning = `warning: ${gone}, so this run replaces results in ${before.sink.file} that it may not recompute`;
      // Results whose input is gone are copied before they are replaced (1).
      verdict.backups.push({ output: before, warning });
    }
    if (stays && isUpsert(sink) && gone !== null) {
      verdict.warnings.push(
        `warning: ${gone}, so this run overwrites the results in ${file} with ones that lack those records`,
      );
    }
    if (!stays || isUpsert(sink) || reread === null || (connector && !isAppendedTo(sink))) continue;
    const isUnasked = !hasEnded && state !== 'cancelled' && before.sink.again === again;
    // Results at a URL cannot be taken back, so `--restart` alone must not repeat them (2).
    if (isUnasked && !overwrite)
      verdict.obstacles.push(fault('RESTART_SENDS_AGAIN', { name: spec.name, url: file }));
    const remedy = connector ? '' : '; --overwrite replaces them instead';
    verdict.warnings.push(
      `warning: this run reads ${reread} again, so results that the previous run wrote to ${file} are added a second time${remedy}`,
    );
  }
  return verdict;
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

function refusedReload(spec: JobSpec, file: string, url: string): Fault {
  const option = isReloadable(spec)
    ? '--replace-rows once, which first deletes the rows of the table, and keep again=new-files'
    : '--overwrite after emptying the table';
  return fault('FILE_LOADED_TWICE', { name: spec.name, file, url, option });
}

/** A source whose records the new run processes a second time. */
function rereadSource({ view, plan }: PreviousRun, spec: JobSpec, restart: boolean): string | null {
  const hasEnded = view.state === 'finished' || view.state === 'stopped';
  if (readsNewFiles(spec) && hasEnded) return null;
  // After a finished run, `again: append` is the user's statement that the files have new content.
  const reread = plan.spec.sources.filter(
    ({ follow }) => view.state !== 'finished' || restart || follow,
  );
  const same = spec.sources.find(({ file }) => reread.some((source) => source.file === file));
  return same === undefined || isPipe(same.file) || isListener(same.file) ? null : same.file;
}
