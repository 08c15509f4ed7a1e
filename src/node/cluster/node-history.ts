/**
 * Records when nodes joined, left, died or became the leader, for the web UI. Each node keeps its
 * own history, as JSON Lines in its data directory.
 *
 * 1. Joins and deaths come from the control log, with their times. A restart replays that log, so
 *    an event that is already in the history is skipped.
 * 2. A week is kept, and no more than `EVENTS_MAX` lines.
 */
import { appendFile, readFile, writeFile } from 'node:fs/promises';
import type { NodeEvent } from '../../api/index.ts';
import type { ControlLog } from '../../control/index.ts';
import { type Clock, type Logger, reasonOf } from '../../core/index.ts';

const KEPT_MS = 7 * 86_400_000;
const EVENTS_MAX = 1000;

export interface NodeHistoryOptions {
  readonly path: string;
  readonly control: ControlLog;
  /** Whether a removed node had announced that it was leaving. Otherwise it died. */
  readonly hasLeft: (node: string) => boolean;
  /** The address of this node. */
  readonly address: string;
  readonly clock: Clock;
  readonly log: Logger;
}

export class NodeHistory {
  readonly #options: NodeHistoryOptions;
  readonly #unsubscribe: readonly (() => void)[];
  #events: readonly NodeEvent[] = [];
  /** The end of a chain of file operations, which keeps them in order. */
  #writing: Promise<void>;

  constructor(options: NodeHistoryOptions) {
    this.#options = options;
    const { control, hasLeft } = options;
    this.#writing = this.#read();
    this.#unsubscribe = [
      control.subscribe(({ command, outcome }) => {
        if (!outcome.ok) return;
        if (command.kind === 'node-admit') {
          const isBack = (outcome.replaced ?? []).length > 0;
          this.#note({ at: command.at, kind: isBack ? 'returned' : 'came', node: command.address });
        } else if (command.kind === 'node-remove') {
          const kind = hasLeft(command.node) ? 'left' : 'died';
          this.#note({ at: command.at, kind, node: command.node.split('#')[0] });
        }
      }),
      control.onRole((role) => {
        if (role.kind === 'leader') this.#noteLeader(options.address);
        else if (role.kind === 'follower' && role.leader !== null) this.#noteLeader(role.leader);
      }),
    ];
  }

  /** Oldest first. */
  async events(): Promise<readonly NodeEvent[]> {
    await this.#writing;
    return this.#events;
  }

  async close(): Promise<void> {
    for (const end of this.#unsubscribe) end();
    await this.#writing;
  }

  #noteLeader(node: string): void {
    const at = this.#options.clock.wall();
    this.#note({ at, kind: 'leads', node }, (events) => {
      return events.findLast(({ kind }) => kind === 'leads')?.node === node;
    });
  }

  #note(
    event: NodeEvent,
    isKnown = (events: readonly NodeEvent[]) => hasEvent(events, event),
  ): void {
    const { path, log } = this.#options;
    this.#writing = this.#writing
      .then(async () => {
        if (isKnown(this.#events)) return;
        this.#events = [...this.#events, event].slice(-EVENTS_MAX);
        await appendFile(path, lineOf(event), { mode: 0o600 });
      })
      .catch((error: unknown) => {
        log.warn('cannot write the node history', { reason: reasonOf(error) });
      });
  }

  /** Loads the history, and trims it to the last week and at most `EVENTS_MAX` lines (2). */
  async #read(): Promise<void> {
    const { path, clock, log } = this.#options;
    try {
      const text = await readFile(path, 'utf8');
      const lines = text.split('\n').slice(0, -1);
      const since = clock.wall() - KEPT_MS;
      const events = lines.map((line) => JSON.parse(line) as NodeEvent);
      this.#events = events.filter(({ at }) => at >= since).slice(-EVENTS_MAX);
      if (this.#events.length === events.length && text.endsWith('\n')) return;
      await writeFile(path, this.#events.map(lineOf).join(''), { mode: 0o600 });
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return;
      log.warn('cannot read the node history', { path, reason: reasonOf(error) });
    }
  }
}

function hasEvent(events: readonly NodeEvent[], { at, kind, node }: NodeEvent): boolean {
  return events.some((known) => known.at === at && known.kind === kind && known.node === node);
}

function lineOf(event: NodeEvent): string {
  return `${JSON.stringify(event)}\n`;
}
