/**
 * What the leader sends to each member: entries, heartbeats or a snapshot (flow control after Ongaro's
 * dissertation, section 10.2). `replicate.ts` handles the replies.
 *
 * R3 What is in flight to a member is bounded in messages and bytes.
 */
import { assert } from '../../core/index.ts';
import type { Progress } from './progress.ts';
import { sendPiece } from './send-snapshot.ts';
import type { Leading } from './state.ts';
import type { Turn } from './turn.ts';
import type { Entry } from './types.ts';
import { wireType } from './wire-entry.ts';

/** Why something is sent: `data` there may be new entries, `commit` more is decided. */
export type Reason = 'data' | 'commit' | 'heartbeat';

export function leading(t: Turn): Leading {
  const { role } = t.state;
  assert(role.kind === 'leader', 'only a leader sends the log');
  return role;
}

export function broadcast(t: Turn, reason: Reason): void {
  for (const id of [...leading(t).progress.keys()]) sendTo(t, id, reason);
}

/** Sends to member `id` what may be sent now. */
export function sendTo(t: Turn, id: string, reason: Reason): void {
  const progress = leading(t).progress.get(id);
  if (progress === undefined) return;
  const { mode } = progress;
  if (mode.kind === 'snapshot') return whileSnapshot(t, id, progress, reason);
  if (t.state.log.termAt(progress.next - 1) === null) {
    const { snapshot } = t.state.log;
    progress.mode = { kind: 'snapshot', snapshot, offset: 0, idle: 0 };
    return sendPiece(t, id, progress.mode);
  }
  if (mode.kind === 'probe') return probing(t, id, progress, reason);
  if (streaming(t, id, progress) === 0 && reason !== 'data') append(t, id, progress, []);
}

function whileSnapshot(t: Turn, id: string, progress: Progress, reason: Reason): void {
  const { mode } = progress;
  if (mode.kind !== 'snapshot' || reason !== 'heartbeat') return;
  signOfLife(t, id);
  mode.idle += 1;
  const { electionTicks, heartbeatTicks } = t.state.limits;
  if (mode.idle * heartbeatTicks >= electionTicks) sendPiece(t, id, mode);
}

function probing(t: Turn, id: string, progress: Progress, reason: Reason): void {
  const { mode } = progress;
  if (mode.kind !== 'probe') return;
  if (!mode.sent) {
    mode.sent = true;
    append(t, id, progress, t.state.log.slice(progress.next, t.state.limits.appendBytes));
  } else if (reason === 'heartbeat') append(t, id, progress, []);
}

/** Sends entries up to the in-flight limits (R3). Returns how many messages were sent. */
function streaming(t: Turn, id: string, progress: Progress): number {
  const { log, limits } = t.state;
  const { mode } = progress;
  if (mode.kind !== 'stream') return 0;
  const { inflight } = mode;
  let bytes = inflight.reduce((sum, each) => sum + each.bytes, 0);
  let sent = 0;
  while (progress.next <= log.last) {
    if (inflight.length >= limits.inflightAppends || bytes >= limits.inflightBytes) break;
    const entries = log.slice(progress.next, limits.appendBytes);
    append(t, id, progress, entries);
    const size = sizeOf(entries);
    bytes += size;
    progress.next += entries.length;
    inflight.push({ last: progress.next - 1, bytes: size });
    sent += 1;
  }
  return sent;
}

function append(t: Turn, to: string, progress: Progress, entries: readonly Entry[]): void {
  const { log, term } = t.state;
  const prevIndex = progress.next - 1;
  const prevTerm = log.termAt(prevIndex);
  assert(prevTerm !== null, 'what is sent is in the log');
  t.send({
    kind: 'log-append',
    to,
    term,
    prevIndex,
    prevTerm,
    commit: log.commit,
    round: leading(t).round,
    entries: entries.map(({ term: of, type, data }) => [of, wireType(type), data]),
  });
}

/** A heartbeat that fits any log. */
function signOfLife(t: Turn, to: string): void {
  const { term } = t.state;
  const { round } = leading(t);
  const none = { prevIndex: 0, prevTerm: 0, commit: 0, entries: [] };
  t.send({ kind: 'log-append', to, term, ...none, round });
}

/** Bytes of data. */
export function sizeOf(entries: readonly Entry[]): number {
  return entries.reduce((sum, { data }) => sum + data.length, 0);
}
