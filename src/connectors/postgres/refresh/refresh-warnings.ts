/** What a running job tells the user about the views that the server computes. */
import { warning } from '../../../core/index.ts';
import { readWiderTypes } from '../../../job/index.ts';
import type { RefreshOptions, ServerView } from '../../../views/index.ts';
import type { SourceOptions } from '../../source.ts';
import type { FencedTable } from './fenced-tables.ts';

/** Warnings are stored for good, and an error that quotes a value may differ at every try. */
const WARNINGS_PER_VIEW_MAX = 20;

/** Warns once of each problem of a view. */
export function staleWarner(task: Pick<SourceOptions, 'warn'>): RefreshOptions['onStatus'] {
  const warned = new Map<ServerView, readonly string[]>();
  return async (target, { problem }) => {
    const known = warned.get(target) ?? [];
    if (problem === null || known.includes(problem) || known.length >= WARNINGS_PER_VIEW_MAX)
      return;
    warned.set(target, [...known, problem]);
    const [view, table] = [target.view, target.table].map((name) => `${name.schema}.${name.table}`);
    const message = warning('VIEW_STALE', { table, view, problem });
    await task.warn?.({ topic: message, message });
  };
}

/** A job that has rebuilt itself has no command that prints the notices of its submission. */
export async function warnOfMovedViews(
  task: SourceOptions,
  tables: readonly FencedTable[],
): Promise<void> {
  if (task.from !== null) return;
  const request = (await readWiderTypes(task.fs, task.plan.id)).at(-1);
  if (request === undefined) return;
  for (const { path, schema, name, server } of new Set(tables.map(({ stored }) => stored))) {
    const isRedefined = request.table === path.split('?')[0];
    const hasFailed = request.columns.some(([name]) => name === path);
    if (!server?.reason || !(isRedefined || hasFailed)) continue;
    const message = warning('VIEW_MOVED_TO_SERVER', { schema, name, reason: server.reason });
    await task.warn?.({ topic: message, message });
  }
}
