/**
 * raft: several voters agree on one log, and tolerate the failure of any minority.
 *
 *   const store = await RaftStore.open({ disk, dir, sync: 'group', log, random,
 *     begin: (id) => [{ id, address, votes: true }] });
 *   const runner = new Runner({ store, owner, random });
 *   runner.take({ kind: 'tick' });                           // and again, some twenty times a second
 *   runner.take({ kind: 'message', message });               // whatever `owner.send` sent elsewhere
 *   runner.take({ kind: 'propose', id: 1, data });           // owner.answer, then owner.apply
 *
 * The whole protocol is in `step`, a function of a state and an input that the simulator runs
 * unchanged. `RaftStore` keeps the persistent state, and `Runner` performs the effects of a step in
 * order. The owner provides time and the network, and interprets the log's entries.
 */
export { defaultLimits, ENTRY_BYTES_MAX, limitsWith, type RaftLimits } from './limits.ts';
export {
  agree,
  changed,
  decodeMembers,
  isVoter,
  MEMBERS_MAX,
  memberOf,
  quorumOf,
  votersOf,
} from './members.ts';
export { peekImage } from './peek-image.ts';
export type { Progress } from './progress.ts';
export type { Image } from './record.ts';
export { type Rules, soundRules } from './rules.ts';
export { type DurableLog, type Owner, Runner, type RunnerOptions } from './runner.ts';
export {
  emptySnapshot,
  initialState,
  type RaftOptions,
  type RaftState,
  type Role as RaftRole,
} from './state.ts';
export { step } from './step.ts';
export { RaftStore, type StoreOptions } from './store.ts';
export type {
  Answer,
  Change,
  Effects,
  Entry,
  EntryType,
  Grace,
  HardState,
  Held,
  Input,
  Member,
  Members,
  Persist,
  RaftMessage,
  Refused,
  Snapshot,
} from './types.ts';
