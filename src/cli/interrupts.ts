/**
 * Ctrl-C while a job of a cluster is followed.
 *
 * I1  The first Ctrl-C asks whether to detach, to stop the job, or to keep watching. A second Ctrl-C, at the
 *     question or after the choice to stop, detaches.
 * I2  Without a terminal, and for SIGTERM, the run detaches at once.
 * I3  If the cluster refuses to stop the job, the reason is printed and the job is watched on.
 */
import { createInterface } from 'node:readline';
import { reasonOf } from '../core/index.ts';
import { type Io, write } from './io.ts';

export interface StopRequests {
  /** The job keeps running, and this run ends. */
  detach(): void;
  /** The job ends after finishing what it has read. */
  stop(): Promise<void>;
  /** A question has appeared on the screen, or is gone; nothing may be drawn over it. */
  asking(isAsking: boolean): void;
}

const QUESTION = '\n[d]etach and leave the job running, [s]top it, or Enter to keep watching? ';

export class Interrupts {
  readonly #io: Io;
  readonly #requests: StopRequests;
  readonly #off: () => void;
  readonly #over = new AbortController();
  #asked = false;

  constructor(io: Io, requests: StopRequests) {
    this.#io = io;
    this.#requests = requests;
    this.#off = io.onInterrupt((signal) => void this.#interrupted(signal));
  }

  close(): void {
    this.#off();
    this.#over.abort();
  }

  async #interrupted(signal: NodeJS.Signals): Promise<void> {
    const { stdin, stderr } = this.#io;
    const isSeen = stdin.isTTY === true && stderr.isTTY === true;
    if (this.#asked || !isSeen || signal !== 'SIGINT') return this.#requests.detach();
    this.#asked = true;
    const answer = await this.#ask();
    if (answer === 'detach') this.#requests.detach();
    else if (answer === 'stop') await this.#stop();
    else this.#asked = false;
  }

  async #stop(): Promise<void> {
    const { stderr } = this.#io;
    try {
      await this.#requests.stop();
      const text = 'Finishing in-flight records; press Ctrl-C again to leave the job running';
      await write(stderr, `${text}\n`);
    } catch (error) {
      this.#asked = false;
      if (!this.#over.signal.aborted) await write(stderr, `${reasonOf(error)}\n`);
    }
  }

  async #ask(): Promise<'detach' | 'stop' | 'watch'> {
    const { stdin: input, stderr: output } = this.#io;
    const { promise, resolve } = Promise.withResolvers<'detach' | 'stop' | 'watch'>();
    this.#requests.asking(true);
    const lines = createInterface({ input, output, signal: this.#over.signal });
    lines.once('SIGINT', () => resolve('detach'));
    // Ctrl-D, the end of the job, or a closed terminal
    lines.once('close', () => resolve('watch'));
    lines.question(QUESTION, (answer) => {
      resolve(/^\s*s/i.test(answer) ? 'stop' : /^\s*d/i.test(answer) ? 'detach' : 'watch');
    });
    const answer = await promise;
    lines.close();
    this.#requests.asking(false);
    return answer;
  }
}
