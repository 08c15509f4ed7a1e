/**
 * cli/format: terminal output. Pure formatting functions, and views that redraw themselves.
 *
 *   const terminal = terminalOf(process.stderr, process.env);
 *   process.stdout.write(`${renderTable([{ title: 'job' }], [['signs']], terminal)}\n`);
 *
 *   const view = new ProgressView({
 *     title: 'signs', output: process.stderr, clock: systemClock,
 *     terminal: () => terminalOf(process.stderr, process.env),
 *   });
 *   view.update(snapshot);
 *   view.finish();
 *   process.stderr.write(`${renderSummary(summary, terminal)}\n`);
 */

export {
  humanBytes,
  humanCount,
  humanDuration,
  humanPercent,
  humanRate,
} from '../../core/index.ts';
export { renderError, renderObstacle } from './error-view.ts';
export { type HostStep, HostsView, type HostsViewOptions } from './hosts-view.ts';
export { markdownCell, markdownRow } from './markdown.ts';
export type { ProgressSnapshot, StageProgress } from './progress-frame.ts';
export { ProgressView, type ProgressViewOptions } from './progress-view.ts';
export { ResultTable } from './result-table.ts';
export {
  FIRST_LINES_MAX,
  failureLines,
  type JobSummary,
  renderSummary,
  silentSummary,
} from './summary.ts';
export {
  type Cell,
  type Column,
  renderTable,
  TABLE_COLUMNS_MAX,
  TABLE_COLUMNS_MIN,
} from './table.ts';
export {
  type Output,
  plainTerminal,
  type Style,
  type Terminal,
  type TerminalEnvironment,
  terminalOf,
} from './terminal.ts';
export { displayWidth, fitText, visible, visibleLines } from './text.ts';
export { type Passed, TransferView, type TransferViewOptions } from './transfer-view.ts';
