/** What a running job tells the user about the views that the server computes. */
import { readWiderTypes } from '../../../job/index.ts';
import type { ServerView, ViewStatus } from '../../../views/index.ts';
import type { SourceOptions } from '../../source.ts';
import type { FencedTable } from './fenced-tables.ts';

export async function warnIfStale(
  task: SourceOptions,
  { view, table }: ServerView,
  { problem }: ViewStatus,
): Promise<void> {
  if (problem === null) return;
  const message = `${table.schema}.${table.table} is stale, and keeps its last rows until the view ${view.schema}.${view.table} can be refreshed again: ${problem}`;
  await task.warn?.({ topic: message, message });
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
    const hasFailed = request.failedViews?.[path] !== undefined;
    if (!server?.reason || !(isRedefined || hasFailed)) continue;
    const message = `the view ${schema}.${name} is now refreshed by the server, because the engine cannot maintain it: ${server.reason}`;
    await task.warn?.({ topic: message, message });
  }
}
