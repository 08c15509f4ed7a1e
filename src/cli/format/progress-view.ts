/**
 * Shows a running job.
 *
 * V1. On a terminal the lines are redrawn up to ten times a second; otherwise one line is written every two
 *     seconds. A new snapshot replaces one that was not drawn yet, so the view never delays the job.
 * V2. The cursor is never hidden and no terminal mode is changed, so nothing has to be restored, not even
 *     after SIGKILL.
 * V3. A frame is one `write` and leaves the cursor at the start of the line below it.
 * V4. Nothing is drawn while something else is on the screen (`hold`); the next frame begins below it.
 * V5. `finish` draws the last snapshot, which stays on the screen; afterwards nothing is drawn.
 */
import type { Clock, Timer } from '../../core/index.ts';
import { EtaEstimate } from './eta-estimate.ts';
import { Frame, REDRAW_MS } from './frame.ts';
import { type ProgressSnapshot, progressLine, progressLines } from './progress-frame.ts';
import type { Output, Terminal } from './terminal.ts';
import { visible } from './text.ts';

const LINE_MS = 2000;

export interface ProgressViewOptions {
  readonly title: string;
  readonly output: Output;
  /** `terminalOf(output, env)`; called for each frame, since windows change size. */
  readonly terminal: () => Terminal;
  readonly clock: Clock;
}

export class ProgressView {
  readonly #options: ProgressViewOptions;
  readonly #eta = new EtaEstimate();
  readonly #frame: Frame;
  #latest: ProgressSnapshot | null = null;
  #fresh = false;
  #timer: Timer | null = null;
  #finished = false;
  #held = false;

  constructor(options: ProgressViewOptions) {
    this.#options = options;
    this.#frame = new Frame(options.output);
  }

  /** Takes the present progress; may be called at any rate. */
  update(snapshot: ProgressSnapshot): void {
    if (this.#finished) return;
    this.#latest = snapshot;
    this.#fresh = true;
    if (this.#timer === null && !this.#held) this.#tick();
  }

  /** Draws nothing while `isHeld` (V4). */
  hold(isHeld: boolean): void {
    if (this.#finished || this.#held === isHeld) return;
    this.#held = isHeld;
    this.#frame.leave();
    if (isHeld) this.#timer?.cancel();
    this.#timer = null;
    if (!isHeld) this.#tick();
  }

  /** Writes a line that stays above the redrawn ones. */
  note(text: string): void {
    this.#frame.replace(`${visible(text)}\n`);
    if (!this.#finished && this.#latest !== null && this.#options.terminal().interactive) {
      this.#draw(this.#latest);
    }
  }

  /** Ends the view (V5); `snapshot` replaces the last one. Idempotent. */
  finish(snapshot?: ProgressSnapshot): void {
    if (this.#finished) return;
    this.#finished = true;
    this.#timer?.cancel();
    this.#timer = null;
    if (this.#held) this.#frame.replace('\n'); // start below the other output (V4)
    this.#held = false;
    const last = snapshot ?? (this.#fresh ? this.#latest : null);
    if (last !== null) this.#draw(last);
  }

  #tick(): void {
    const { clock, terminal } = this.#options;
    this.#timer = null;
    if (!this.#fresh || this.#latest === null) return;
    this.#draw(this.#latest);
    const delay = terminal().interactive ? REDRAW_MS : LINE_MS;
    this.#timer = clock.timer(delay, () => this.#tick());
  }

  #draw(snapshot: ProgressSnapshot): void {
    const { title } = this.#options;
    const terminal = this.#options.terminal();
    const { begun, resting, elapsedMs, source } = snapshot;
    const eta = begun && !resting ? this.#eta.observe({ elapsedMs, ...source }) : null;
    this.#fresh = false;
    if (terminal.interactive) this.#frame.draw(progressLines(title, snapshot, eta, terminal));
    else this.#frame.replace(`${progressLine(title, snapshot, eta)}\n`);
  }
}
