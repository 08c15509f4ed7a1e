/** What has become of every message that a soak has sent, as seen by one consumer. */
import { ok, strictEqual } from 'node:assert';

export interface Message {
  readonly id: number;
  /** It is not JSON, so it must become a dead letter. */
  readonly isPoison: boolean;
  readonly topic: string;
  /** Differs between topics that have had the same name. */
  readonly incarnation: number;
  /** The round in which an administrator deleted it; null if the broker still has it. */
  deletedIn: number | null;
}

export interface Consumed {
  readonly name: string;
  readonly rows: readonly number[];
  readonly letters: readonly number[];
  /** By round, the gaps that it has reported. */
  readonly gaps: readonly (readonly string[])[];
}

/**
 * Each message is one row or one dead letter, or it was deleted and the consumer has reported a gap in its topic since. A
 * consumer cannot report a topic that came and went unseen.
 * @throws AssertionError
 */
export function account(sent: readonly Message[], consumed: Consumed): string {
  const { name, rows, letters, gaps } = consumed;
  const arrived = new Set([...rows, ...letters]);
  strictEqual(arrived.size, rows.length + letters.length, `${name} has repeated a message`);
  for (const id of rows) ok(sent[id]?.isPoison === false, `${name} has invented the row ${id}`);
  for (const id of letters) ok(sent[id]?.isPoison, `${name} has rejected the message ${id}`);
  const seen = new Set([...arrived].map((id) => sent[id].incarnation));
  const counts = { reported: 0, unseen: 0 };
  for (const { id, topic, incarnation, deletedIn } of sent) {
    if (arrived.has(id)) continue;
    ok(deletedIn !== null, `${name} has lost the message ${id}, which ${topic} still has`);
    const reports = gaps.slice(deletedIn).flat();
    const isReported = reports.some((gap) => gap.includes(`${topic} `));
    ok(isReported || !seen.has(incarnation), `${name} has silently missed ${id} of ${topic}`);
    counts[isReported ? 'reported' : 'unseen'] += 1;
  }
  return `${name}: ${rows.length} rows, ${letters.length} dead letters, ${counts.reported} in reported gaps, ${counts.unseen} in topics that it never saw`;
}
