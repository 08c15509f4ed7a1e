/**
 * Shows the progress of a transfer.
 *
 * U1. An update is an assignment; the clock decides when something is drawn, also while no bytes pass.
 * U2. On a terminal one line appears after a second, and is removed when the view is finished: the result
 *     takes its place. Otherwise a line is written every few seconds.
 * U3. If more bytes pass than were announced, the source is growing and its end is unknown.
 * U4. Nothing is drawn before the first update: until then the program that makes the bytes may ask for a
 *     password on the screen. While no bytes have passed and the total is unknown, the line shows only the
 *     elapsed time.
 */
import type { Clock, Timer } from '../../core/index.ts';
import { humanBytes, humanDuration, humanPercent } from '../../core/index.ts';
import { EtaEstimate, type Reading } from './eta-estimate.ts';
import { Frame, REDRAW_MS } from './frame.ts';
import { barLine } from './progress-frame.ts';
import type { Output, Terminal } from './terminal.ts';
import { displayWidth, fitText, visible } from './text.ts';

/** Shorter transfers show nothing on a terminal. */
const APPEAR_MS = 1000;
const LINE_MS = 5000;
/** Columns reserved for the title, and for the bar with its margins. */
const TITLE_COLUMNS = 16;
const BAR_COLUMNS = 12;

/** Progress in bytes. */
export interface Passed {
  readonly done: number;
  /** Null while unknown. */
  readonly total: number | null;
}

export interface TransferViewOptions {
  /** Such as `fetching a.txt`. */
  readonly title: string;
  readonly output: Output;
  /** `terminalOf(output, env)`; called for each line, since windows change size. */
  readonly terminal: () => Terminal;
  readonly clock: Clock;
}

export class TransferView {
  readonly #options: TransferViewOptions;
  readonly #frame: Frame;
  readonly #eta = new EtaEstimate();
  readonly #startedAt: number;
  #latest: Passed | null = null;
  #timer: Timer;

  constructor(options: TransferViewOptions) {
    const { clock, terminal, output } = options;
    this.#options = options;
    this.#frame = new Frame(output);
    this.#startedAt = clock.now();
    this.#eta.observe({ elapsedMs: 0, bytes: 0, totalBytes: null });
    this.#timer = clock.timer(terminal().interactive ? APPEAR_MS : LINE_MS, () => this.#tick());
  }

  /** Takes the present progress (U1). */
  update(passed: Passed): void {
    this.#latest = passed;
  }

  /** Removes the line until it is next drawn, so that a message can take its place. */
  clear(): void {
    this.#frame.replace('');
  }

  /** Ends the view (U2). */
  finish(): void {
    this.#timer.cancel();
    this.clear();
  }

  #tick(): void {
    const { clock } = this.#options;
    const terminal = this.#options.terminal();
    if (this.#latest !== null) this.#draw(this.#latest, terminal);
    this.#timer = clock.timer(terminal.interactive ? REDRAW_MS : LINE_MS, () => this.#tick());
  }

  #draw({ done, total }: Passed, terminal: Terminal): void {
    const elapsedMs = this.#options.clock.now() - this.#startedAt;
    // more bytes than announced: the source is growing (U3)
    const totalBytes = total === null || done > total ? null : total;
    const reading = { elapsedMs, bytes: done, totalBytes };
    const eta = this.#eta.observe(reading);
    if (terminal.interactive) this.#frame.draw([this.#line(reading, eta, terminal)]);
    else this.#frame.replace(`${this.#plainLine(reading, eta)}\n`);
  }

  #line(reading: Reading, eta: number | null, terminal: Terminal): string {
    const time = eta === null ? humanDuration(reading.elapsedMs) : `ETA ${humanDuration(eta)}`;
    const facts = [...this.#amounts(reading), time].join('  ');
    const room = (terminal.columns ?? 80) - displayWidth(facts) - BAR_COLUMNS - 1;
    const title = fitText(visible(this.#options.title), Math.max(TITLE_COLUMNS, room));
    return barLine(title, facts, reading, terminal);
  }

  #plainLine(reading: Reading, eta: number | null): string {
    const { elapsedMs, bytes, totalBytes } = reading;
    const texts = [
      ...(totalBytes === null ? [] : [humanPercent(bytes, totalBytes)]),
      ...this.#amounts(reading),
      `elapsed ${humanDuration(elapsedMs)}`,
      ...(eta === null ? [] : [`ETA ${humanDuration(eta)}`]),
    ];
    return `${visible(this.#options.title)}: ${texts.join(', ')}`;
  }

  #amounts({ bytes, totalBytes }: Reading): string[] {
    if (bytes === 0 && totalBytes === null) return []; // show only the elapsed time (U4)
    const of = totalBytes === null ? '' : ` of ${humanBytes(totalBytes)}`;
    return [`${humanBytes(bytes)}${of}`, `${humanBytes(this.#eta.rate)}/s`];
  }
}
