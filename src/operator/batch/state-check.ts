/** Has a Python file load stored state as a task would, without processing anything. */
import { assert, type Clock, fault } from '../../core/index.ts';
import type { QueryEdit } from '../../job/index.ts';
import { operatorName } from '../command/resolve-operator.ts';
import { REFUSAL_FAULTS, supervisorFault } from '../supervisor-faults.ts';
import type { OperatorCommand } from '../types.ts';
import { FunctionProcess, ProcessEnded } from './function-process.ts';
import { readMessage, refusalOf } from './messages.ts';

/** `upgrade=` converts all states of a task within one answer. */
const ANSWER_MS = 600_000;
/** A slow job logs many small entries, and each frame waits for its answer. */
const FRAME_BYTES = 1024 * 1024;
const FRAME_ENTRIES = 1000;

export class StateCheck {
  readonly #command: OperatorCommand;
  readonly #clock: Clock;
  readonly #process: FunctionProcess;

  constructor(command: OperatorCommand, clock: Clock) {
    this.#command = command;
    this.#clock = clock;
    this.#process = new FunctionProcess({ command, clock, log: null });
  }

  /**
   * Checks one task. The process keeps nothing of the previous one.
   * @param open the members of the task's `open` frame
   * @param reportsEdits whether to return what the queries that were edited from now on would do with this state
   * @throws OPERATOR_STATE_INCOMPATIBLE and the other faults with which the task would fail
   */
  async check(
    open: object,
    state: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
    reportsEdits = false,
  ): Promise<readonly QueryEdit[]> {
    await this.#ask({ open });
    let entries: Uint8Array[] = [];
    let bytes = 0;
    for await (const entry of state) {
      if (entry.length > 0) entries.push(entry);
      bytes += entry.length;
      if (bytes < FRAME_BYTES && entries.length < FRAME_ENTRIES) continue;
      await this.#ask({}, entries);
      entries = [];
      bytes = 0;
    }
    return this.#ask({ last: true, ...(reportsEdits && { reportsEdits }) }, entries);
  }

  close(): Promise<void> {
    return this.#process.kill();
  }

  async #ask(members: object, entries: readonly Uint8Array[] = []): Promise<readonly QueryEdit[]> {
    const command = this.#command;
    const late = this.#clock.timer(ANSWER_MS, () => void this.#process.kill());
    try {
      const frame = { kind: 'check', ...members, sizes: entries.map(({ length }) => length) };
      const { head } = await this.#process.request(frame, Buffer.concat(entries));
      const message = readMessage(head);
      if (message.kind === 'checked') return message.edits ?? [];
      if (message.kind !== 'refused') return [];
      const { cause, ...refusal } = refusalOf(message);
      assert(cause !== 'changed', 'a check reads no range');
      throw supervisorFault(REFUSAL_FAULTS[cause], refusal, { command, stderr: '' });
    } catch (error) {
      if (!(error instanceof ProcessEnded)) throw error;
      const how = `could not load the stored state: ${error.message}`;
      const trace = error.hadLoaded ? this.#process.trace() : '';
      throw fault('OPERATOR_START_FAILED', { operator: operatorName(command), how, trace }, error);
    } finally {
      late.cancel();
    }
  }
}
