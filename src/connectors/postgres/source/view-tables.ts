/**
 * Refuses a followed view that reads a generated column, or whose tables would be read through
 * different replication slots. Both show only once the job is compiled.
 */
import { type JobPlan, viewsOf } from '../../../job/index.ts';
import { failed } from '../../external/errors.ts';
import { downstreamOf } from './downstream.ts';
import type { FoundTable } from './table-state.ts';

/** @throws CONNECTOR_FAILED */
export function checkViewTables(
  { url, checked }: { readonly url: string; readonly checked: FoundTable },
  job: Pick<JobPlan, 'id' | 'spec'>,
  index: number,
): void {
  const { sources, queries } = job.spec;
  const views = viewsOf(queries).filter(({ tables }) =>
    tables.some(({ path }) => urlOf(path) === url),
  );
  if (views.length === 0) return;
  const table = `${checked.schema}.${checked.table}`;
  const read = Object.keys(downstreamOf(job, index).queriedColumns ?? {});
  const generated = checked.mirror?.omitted.find((name) => read.includes(name));
  if (generated !== undefined) {
    // The job does not know which of them reads the column.
    const names = views.map(({ schema, name }) => `${schema}.${name}`).join(' or ');
    const problem = `cannot follow the view ${names}: it reads the generated column ${generated} of ${table}, which PostgreSQL does not replicate`;
    throw failed({ url }, `${problem}; repeat the column's expression in the view`);
  }
  // A partition is read on another slot than its own table (`table-groups.ts`), and so at other
  // commits.
  for (const view of checked.parents === undefined ? [] : views) {
    const urls = view.tables.map(({ path }) => urlOf(path));
    const slots = new Set<number>();
    for (const [number, { file, readBy, follow }] of sources.entries())
      if (follow && urls.includes(urlOf(file))) slots.add(readBy ?? number);
    if (slots.size <= 1) continue;
    const problem = `cannot follow the view ${view.schema}.${view.name}: it joins the partition ${table} with other tables, while the job also follows that partition's own table`;
    throw failed({ url }, `${problem}; follow this view in a job of its own`);
  }
}

function urlOf(path: string): string {
  return path.split('?')[0];
}
