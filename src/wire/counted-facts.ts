/**
 * Converts between `task-status` and `task-report`, which peers before protocol version 7 exchange.
 * That message has no field for facts, so four of them are among its counts. No other may be added.
 *
 *   "@watermark [AT, HELD_BY]": 0, "@waitingMs": 40, "@passedMs": 9, "@freshnessMs": 1000,
 *   "@movable": 1, "@view {JSON}": N, "@view.lagMs N": 1200, ...
 */
import type { TaskReport } from './messages/task-report.ts';
import type { TaskStatus } from './messages/task-status.ts';
import { readFacts, type TaskFacts } from './task-facts.ts';

type Counts = TaskReport['counts'];

/** A report from a node of any release. */
export type AnyReport = TaskReport | TaskStatus;

const FIRST_VERSION_WITH_FACTS = 7;
const WATERMARK = '@watermark ';
const VIEW = '@view ';
const LAG_FIGURES = ['waitingMs', 'passedMs', 'freshnessMs'] as const;
const VIEW_FIGURES = ['lagMs', 'costMs', 'refreshes', 'writtenRows'] as const;

export function isReport(message: { readonly kind: string }): message is AnyReport {
  return message.kind === 'task-status' || message.kind === 'task-report';
}

/** The form of `status` that a peer with this protocol version can read. */
export function reportForVersion(status: TaskStatus, version: number): AnyReport {
  if (version >= FIRST_VERSION_WITH_FACTS) return status;
  const { facts, counts, ...others } = status;
  return { ...others, kind: 'task-report', counts: { ...counts, ...asCounts(readFacts(facts)) } };
}

export function contentsOf(report: AnyReport): { counts: Counts; facts: TaskFacts } {
  if (report.kind === 'task-status')
    return { counts: report.counts, facts: readFacts(report.facts) };
  const counts = Object.entries(report.counts).filter(([name]) => !name.startsWith('@'));
  return { counts: Object.fromEntries(counts), facts: readFacts(factsAmong(report.counts)) };
}

function asCounts({ watermark, lag, isMovable, views = [] }: TaskFacts): Counts {
  const counts: Counts = {};
  if (watermark) counts[WATERMARK + JSON.stringify([watermark.at, watermark.heldBy])] = 0;
  if (isMovable) counts['@movable'] = 1;
  for (const figure of LAG_FIGURES) {
    if (lag?.[figure] !== undefined) counts[`@${figure}`] = lag[figure];
  }
  for (const [i, refresh] of views.entries()) {
    const { lagMs, costMs, refreshes, writtenRows, ...texts } = refresh;
    counts[VIEW + JSON.stringify(texts)] = i;
    for (const figure of VIEW_FIGURES) counts[`@view.${figure} ${i}`] = refresh[figure];
  }
  return counts;
}

function factsAmong(counts: Counts): Record<string, unknown> {
  const facts: Record<string, unknown> = {};
  const views: object[] = [];
  for (const [name, value] of Object.entries(counts)) {
    if (name.startsWith(WATERMARK)) {
      const [at, heldBy] = JSON.parse(name.slice(WATERMARK.length));
      facts.watermark = { at, heldBy };
    } else if (name.startsWith(VIEW)) {
      const figures = VIEW_FIGURES.map((each) => [each, counts[`@view.${each} ${value}`] ?? 0]);
      views.push({ ...JSON.parse(name.slice(VIEW.length)), ...Object.fromEntries(figures) });
    }
  }
  const lag = LAG_FIGURES.filter((figure) => `@${figure}` in counts);
  if (lag.length > 0) facts.lag = Object.fromEntries(lag.map((each) => [each, counts[`@${each}`]]));
  if (counts['@movable'] === 1) facts.isMovable = true;
  if (views.length > 0) facts.views = views;
  return facts;
}
