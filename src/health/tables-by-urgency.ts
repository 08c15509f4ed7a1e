import type { TableView } from '../leader/index.ts';

const URGENCY: readonly TableView['state'][] = ['paused', 'waiting', 'copying', 'following'];

/** The tables of a mirror, beginning with those that need attention. */
export function tablesByUrgency(tables: readonly TableView[]): TableView[] {
  const isBeingRead = ({ copy }: TableView): number => Number(!copy?.isDone && !!copy?.rows);
  return tables.toSorted(
    (a, b) =>
      URGENCY.indexOf(a.state) - URGENCY.indexOf(b.state) ||
      isBeingRead(b) - isBeingRead(a) ||
      (b.lagMs ?? 0) - (a.lagMs ?? 0) ||
      a.name.localeCompare(b.name, 'en', { numeric: true }),
  );
}
