/**
 * Routing of keys: key -> slot -> task.
 *
 * 1. A slot is a property of the key's bytes alone: the same in every process, version and language.
 *    The hash below must never change, because logs hold tuples already routed by it.
 * 2. Which task owns a slot is a table with a version, so that a stage can be rescaled by moving
 *    slots. Nothing routes by `hash mod n`.
 *
 * The hash is 32-bit FNV-1a (Fowler, Noll, Vo) followed by the finaliser of MurmurHash3
 * (Appleby, `fmix32`), which spreads FNV's weak low bits: the slot is the low ten.
 */
import { assert } from '../core/index.ts';

/** Slots per stage. */
export const SLOTS = 1024;

const FNV_OFFSET = 0x811c9dc5 | 0;
const FNV_PRIME = 0x01000193;

/** Which task of a stage owns each slot. */
export interface SlotTable {
  readonly version: number;
  /** slot -> task index, `SLOTS` entries. */
  readonly tasks: Uint16Array;
}

/** The table that deals the slots out to `tasks` tasks in turn. */
export function evenSlots(tasks: number, version: number): SlotTable {
  assert(Number.isInteger(tasks) && tasks >= 1 && tasks <= SLOTS, 'a stage has 1 to 1024 tasks');
  return { version, tasks: Uint16Array.from({ length: SLOTS }, (_, slot) => slot % tasks) };
}

/**
 * `table` for another number of tasks: the first `tasks` of the stage share the slots evenly, and as few slots as
 * possible change their task.
 */
export function movedSlots(table: Uint16Array, tasks: number): Uint16Array {
  assert(Number.isInteger(tasks) && tasks >= 1 && tasks <= SLOTS, 'a stage has 1 to 1024 tasks');
  const share = (task: number): number => Math.floor((SLOTS + tasks - 1 - task) / tasks);
  const owned = new Uint16Array(tasks);
  const moved = Uint16Array.from(table);
  const free: number[] = [];
  table.forEach((task, slot) => {
    if (task < tasks && owned[task] < share(task)) owned[task] += 1;
    else free.push(slot);
  });
  for (let task = 0; task < tasks; task++) {
    for (const slot of free.splice(0, share(task) - owned[task])) moved[slot] = task;
  }
  return moved;
}

/** For each task that has slots by `table`, a number whose text is a key of that task. */
export function numbersOfTasks(table: Uint16Array): readonly string[] {
  const numbers = new Map<number, string>();
  const tasks = new Set(table).size;
  for (let number = 0; numbers.size < tasks; number++) {
    const text = String(number);
    const task = table[slotOf(Buffer.from(text), 0, text.length)];
    if (!numbers.has(task)) numbers.set(task, text);
  }
  return [...numbers.values()];
}

/** A slot table as it is stored and sent: two bytes a slot, low byte first. */
export function encodeSlots(tasks: Uint16Array): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(tasks.length * 2);
  const view = new DataView(bytes.buffer);
  for (let slot = 0; slot < tasks.length; slot++) view.setUint16(slot * 2, tasks[slot], true);
  return bytes;
}

/** The table that `encodeSlots` wrote. */
export function decodeSlots(bytes: Uint8Array): Uint16Array {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  return Uint16Array.from({ length: bytes.length / 2 }, (_, i) => view.getUint16(i * 2, true));
}

/** The slot of the key `bytes[start, end)`. */
export function slotOf(bytes: Uint8Array, start: number, end: number): number {
  return slotOfHash(hashBytes(bytes, start, end));
}

/** An unfinished hash of `bytes[start, end)`; `before` continues one of the bytes in front. */
export function hashBytes(
  bytes: Uint8Array,
  start: number,
  end: number,
  before = FNV_OFFSET,
): number {
  let h = before;
  for (let i = start; i < end; i++) h = Math.imul(h ^ bytes[i], FNV_PRIME);
  return h;
}

/** The slot that belongs to an unfinished hash from `hashBytes`. */
export function slotOfHash(hash: number): number {
  let h = hash;
  h = Math.imul(h ^ (h >>> 16), 0x85ebca6b);
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35);
  return (h ^ (h >>> 16)) & (SLOTS - 1);
}
