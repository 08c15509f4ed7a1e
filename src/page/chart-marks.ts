/** Turns a job's events into the marks on its charts: restarts, moves, rescales and updates. */
import { HISTORY_STEP_MS } from '../job-manager/index.ts';
import type { JobEvent } from '../leader/index.ts';
import type { ChartMark } from './view.ts';

/** An event that is marked, and what follows the names of its tasks. */
interface Marked {
  readonly event: JobEvent;
  readonly kind: ChartMark['kind'];
  readonly cause: string;
}

/** Events that follow each other closely for one cause are one mark: a lost node restarts many tasks. */
export function marksOf(events: readonly JobEvent[]): ChartMark[] {
  const groups: Marked[][] = [];
  for (const marked of markedEvents(events)) {
    const { event, kind, cause } = marked;
    const group = groups.findLast(([first]) => first.kind === kind && first.cause === cause);
    const isNear = group !== undefined && event.at - group[0].event.at < HISTORY_STEP_MS;
    if (event.task !== undefined && isNear) group.push(marked);
    else groups.push([marked]);
  }
  return groups.map((group) => {
    const [{ event, kind, cause }] = group;
    return { at: event.at, kind, text: subjectOf(group.map((each) => each.event)) + cause };
  });
}

/** A task's first start after an update or a move is planned, and so is no restart. */
function* markedEvents(events: readonly JobEvent[]): Generator<Marked> {
  let startedSinceUpdate: Set<string | undefined> | null = null;
  /** By task, the event that ended its latest attempt. */
  const endings = new Map<string | undefined, JobEvent>();
  for (const event of events) {
    const { kind, task, move, text } = event;
    if (kind === 'task-lost' || kind === 'task-moved') endings.set(task, event);
    if (move !== undefined) yield { event, kind: 'move', cause: ` to ${move.to} ${move.why}` };
    if (kind === 'operator-restarted') yield { event, kind: 'restart', cause: '' };
    // Other events of this kind are advice, or the end of a rescale.
    if (kind === 'stage-scaled' && text.includes(' is scaling from '))
      yield { event, kind: 'rescale', cause: '' };
    if (kind === 'job-updated') {
      startedSinceUpdate = new Set();
      yield { event, kind: 'update', cause: '' };
    }
    if (kind !== 'task-started' && kind !== 'task-restarted') continue;
    const ending = endings.get(task);
    const isPlanned = startedSinceUpdate?.has(task) === false || ending?.kind === 'task-moved';
    endings.delete(task);
    startedSinceUpdate?.add(task);
    if (kind === 'task-restarted' && !isPlanned)
      yield { event, kind: 'restart', cause: ending === undefined ? '' : `, lost on ${ending.vm}` };
  }
}

function subjectOf(group: readonly JobEvent[]): string {
  const shortNames = group.flatMap(({ task }) => task?.replace(/^.*\//, '') ?? []);
  const tasks = [...new Set(shortNames)];
  // "job NAME (ID) ..." becomes "NAME ...".
  if (tasks.length === 0) return group[0].text.replace(/^job (\S+) \(\w+\)/, '$1');
  const names = tasks.length > 3 ? `${tasks.length} tasks` : tasks.join(', ');
  const isOperator = group.every(({ kind }) => kind === 'operator-restarted');
  return isOperator ? `the operator process of ${names}` : names;
}
